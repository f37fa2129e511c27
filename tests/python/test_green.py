"""slipring.Cache under gevent and eventlet. Each program runs in a process of its own, because they patch Python."""
import os
import signal
import subprocess
import sys
import textwrap

import pytest
from conftest import ROOT

# The Cache is made and used before the patch, as with `gunicorn --preload`.
START = """
import os, signal, sys, time, slipring
PORT, PID = map(int, sys.argv[1:])
cache = slipring.Cache("127.0.0.1", PORT, timeout=20)
cache.set("key", "value")
def descriptors():
    return len(os.listdir("/proc/self/fd"))
"""
PATCHES = {"gevent": "from gevent import Timeout, monkey, sleep, spawn\nmonkey.patch_all()\n"
                     "def join(greenlet): return greenlet.get()\n",
           "eventlet": "from eventlet import Timeout, monkey_patch, sleep, spawn\nmonkey_patch()\n"
                       "def join(greenlet): return greenlet.wait()\n"}


@pytest.fixture(params=PATCHES)
def run(request, start):
    def run_program(program):
        node = start("--workers", 2)
        source = START + PATCHES[request.param] + textwrap.dedent(program)
        try:
            done = subprocess.run([sys.executable, "-B", "-c", source, str(node.port), str(node.process.pid)],
                                  env={**os.environ, "PYTHONPATH": f"{ROOT}/lib/client/python"}, text=True,
                                  capture_output=True, timeout=60)
        finally:
            node.process.send_signal(signal.SIGCONT)
        assert done.returncode == 0 and "Traceback" not in done.stderr, done.stderr

    pytest.importorskip(request.param)
    return run_program


def test_other_greenlets_go_on_and_share_the_sockets(run):
    """Only a greenlet wakes the node, so a call that blocked them would time out."""
    run("""
        cache.mset({"other:1": "", "other:2": "", "count": "0"})
        sleep(0)
        before = descriptors()
        os.kill(PID, signal.SIGSTOP)
        calls = [spawn(cache.incr, "count") for _ in range(1000)]
        rare = [spawn(cache.delete_prefix, "other:"), spawn(cache.stats), spawn(cache.topology), spawn(cache.ping, 1)]
        sleep(0.2)
        assert descriptors() <= before + 4
        os.kill(PID, signal.SIGCONT)
        assert sorted(map(join, calls)) == list(range(1, 1001))
        deleted, stats, topology, seconds = map(join, rare)
        assert (deleted, stats["workers"], topology.ports) == (2, 2, (PORT, PORT + 1)) and seconds > 0
        cache.close()
        assert descriptors() < before
        """)


def test_a_timeout_cancels_a_call_and_guarantees_hold_for_their_greenlet(run):
    run("""
        os.kill(PID, signal.SIGSTOP)
        try:
            with Timeout(0.05):
                cache.set("key", bytes(100_000))
            sys.exit("the call has not been interrupted")
        except Timeout:
            os.kill(PID, signal.SIGCONT)
        sleep(0.2)  # the upload would go on now
        assert cache.get("key") == b"value"
        with cache.durable():
            assert join(spawn(cache.set, "key", "plain"))
            try:
                cache.set("key", "durable")
            except slipring.NoDurability:
                pass
        assert cache.get("key") == b"plain"
        """)


def test_a_child_neither_repeats_nor_waits_for_its_parents_calls(run):
    run("""
        def count():
            try:
                return cache.incr("count")
            except slipring.Error as error:
                return error.status

        cache.set("count", "0")
        os.kill(PID, signal.SIGSTOP)
        running = spawn(count)
        sleep(0.02)
        if (child := os.fork()) == 0:
            os._exit((cache.get("key"), join(running)) != (b"value", slipring.Status.CANCELLED))
        os.kill(PID, signal.SIGCONT)
        assert join(running) == 1 and os.waitpid(child, 0)[1] == 0 and cache.get("count") == b"1"
        """)
