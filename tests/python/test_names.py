"""A Cache whose host is a name: with several addresses, and with a name server that is silent.

Each program runs in a process of its own, whose resolver is tests/system/cluster/host_names.c.
"""
import os
import signal
import subprocess
import sys
import textwrap

import pytest
from conftest import ROOT, Nodes

from local import preloading

START = """
import asyncio, os, pathlib, sys, time
from concurrent.futures import ThreadPoolExecutor
import pytest, slipring, slipring.asyncio
PORT, SILENCE = int(sys.argv[1]), pathlib.Path(os.environ["HOST_SILENCE"])
"""


@pytest.fixture(scope="module")
def resolver(tmp_path_factory):
    folder = tmp_path_factory.mktemp("resolver")
    (folder / "cluster").mkdir()
    return preloading("cluster/host_names", folder)


@pytest.fixture
def run(resolver, tmp_path):
    def run_program(port, addresses, program, before=""):
        (tmp_path / "names").write_text("".join(f"{address} cache.test\n" for address in addresses))
        done = subprocess.run([sys.executable, "-B", "-c", before + START + textwrap.dedent(program), str(port)],
                              env={**os.environ, **resolver, "PYTHONPATH": f"{ROOT}/lib/client/python",
                                   "HOST_NAMES": f"{tmp_path}/names", "HOST_SILENCE": f"{tmp_path}/silence"},
                              text=True, capture_output=True, timeout=60)
        assert (done.returncode, done.stderr) == (0, ""), done.stderr
    return run_program


def test_every_address_of_a_name_is_tried(run, start):
    """The first has no route, the second refuses, and the third is silent."""
    live = start("--host", 4)
    silent = start("--host", 3, "--port", live.port)
    silent.process.send_signal(signal.SIGSTOP)
    try:
        run(live.port, ["255.255.255.255", "127.0.0.2", "127.0.0.3", "127.0.0.4"], """
            cache = slipring.Cache("cache.test", PORT, timeout=20)
            cache.set("key", "value")
            assert [node.host for node in cache.nodes()] == ["127.0.0.4"]
            assert asyncio.run(slipring.asyncio.Cache("cache.test", PORT, timeout=20).get("key")) == b"value"
            cache.topology()  # forgets the others
            if (child := os.fork()) == 0:  # its new handle goes straight to the node that works
                os._exit((cache.get("key"), cache.cluster().failovers) != (b"value", 0))
            assert os.waitpid(child, 0)[1] == 0
            """)
    finally:
        silent.process.send_signal(signal.SIGCONT)


def test_a_silent_node_is_not_sought_by_its_other_family(run, start):
    """A write that took such a detour could not tell whether a restart came before it, and would end in doubt."""
    node = start()
    try:
        run(node.port, ["::1", "127.0.0.1"], f"""
            cache = slipring.Cache("cache.test", PORT, timeout=2.5)  # the name is looked up again after 2 s
            cache.set("key", "value")
            os.kill({node.process.pid}, {signal.SIGSTOP:d})
            time.sleep(0.05)
            with pytest.raises(slipring.Timeout):
                cache.get("key")
            assert [node.host for node in cache.nodes()] == ["cache.test"]
            """)
    finally:
        node.process.send_signal(signal.SIGCONT)


def test_a_name_is_followed_before_each_former_node_was_found_silent(run, start):
    """As after all pods were replaced. A handle needs over half a second to find a node silent that it has not met."""
    former = Nodes(16)
    start("--host", 2, "--port", former.ports[0])
    try:
        run(former.ports[0], ["127.0.0.1"], f"""
            cache = slipring.Cache("cache.test", PORT, timeout=6)
            cache.topology()
            pathlib.Path(os.environ["HOST_NAMES"]).write_text("127.0.0.2 cache.test")
            os.kill({former.process.pid}, {signal.SIGSTOP:d})
            cache.set("key", "value")
            assert cache.cluster().member_count == 0
            """)
    finally:
        former.process.send_signal(signal.SIGCONT)
        former.stop()


def test_threads_loops_and_children_need_no_name_server(run, start):
    run(start().port, ["127.0.0.1"], """
        cache, later = (kind("cache.test", PORT, timeout=20) for kind in (slipring.Cache, slipring.asyncio.Cache))
        asyncio.run(later.set("key", "value"))
        SILENCE.touch()
        if (child := os.fork()) == 0:
            os._exit((cache.get("key"), asyncio.run(later.get("key"))) != (b"value", b"value"))
        assert os.waitpid(child, 0)[1] == 0
        with ThreadPoolExecutor(4) as pool:
            assert set(pool.map(cache.get, ["key"] * 400)) == {b"value"}
            assert set(pool.map(asyncio.run, map(later.get, ["key"] * 40))) == {b"value"}
        """)


@pytest.mark.parametrize("kind", ["asyncio", "django", "gevent"])
def test_a_silent_name_server_costs_a_call_its_timeout(run, start, kind):
    pytest.importorskip(kind)
    make = {"asyncio": 'cache = slipring.asyncio.Cache("cache.test", PORT, timeout=0.3)\n'
                       'calls = [lambda: asyncio.run(cache.get("key")), lambda: asyncio.run(cache.delete_prefix("k"))]',
            "django": 'from slipring.django import SlipringCache\n'
                      'cache = SlipringCache(f"cache.test:{PORT}", {"OPTIONS": {"timeout": 0.3}})\n'
                      'calls = [lambda: cache.get("key"), cache.clear]',
            "gevent": 'cache = slipring.Cache("cache.test", PORT, timeout=0.3)\n'
                      'calls = [lambda: cache.get("key"), cache.topology]'}[kind]
    run(start().port, ["127.0.0.1"], f"SILENCE.touch()\n{make}" + textwrap.dedent("""
        for call in calls:
            began = time.monotonic(), time.process_time()
            with pytest.raises(slipring.NoHost, match='"cache.test": no name server has answered yet, so nothing was'):
                call()
            assert time.monotonic() - began[0] >= 0.3 and time.process_time() - began[1] < 0.15
        SILENCE.unlink()
        for call in calls:
            while True:
                try:
                    call()
                    break
                except (slipring.NoHost, slipring.Timeout):
                    time.sleep(0.02)
        """), before="from gevent import monkey; monkey.patch_all()" * (kind == "gevent"))


def test_one_silent_name_does_not_hold_up_a_list(run, start):
    run(start().port, [], """
        SILENCE.touch()
        assert asyncio.run(slipring.asyncio.Cache("cache.test,127.0.0.1", PORT, timeout=20).get("key")) is None
        """)
