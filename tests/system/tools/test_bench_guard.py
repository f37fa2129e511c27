"""A benchmark fails if other work uses the measured server's CPU. Other servers are paused during a measurement."""
import contextlib
import os
import subprocess
import sys

import pytest

from rack import ROOT, need_root

SPIN = ["taskset", "-c", "0", "timeout", "120", "sh", "-c", "while :; do :; done"]

pytestmark = pytest.mark.skipif(not {0, 1} <= os.sched_getaffinity(0), reason="needs CPUs 0 and 1")


@contextlib.contextmanager
def spinner():
    process = subprocess.Popen(SPIN)
    try:
        yield process
    finally:
        process.terminate()
        process.wait()


def python(code):
    """Runs in a process of its own, because importing the harness installs signal handlers."""
    return subprocess.run([sys.executable, "-B", "-c", code], cwd=f"{ROOT}/bench", text=True, capture_output=True,
                          timeout=120)


def test_a_process_that_has_exited_counts_as_other_work():
    done = python("import cpu_guard, subprocess\n"
                  "with cpu_guard.watched('the server', [], {0}):\n"
                  "    subprocess.run(['taskset', '-c', '0', 'timeout', '0.3', 'sh', '-c', 'while :; do :; done'])\n")
    assert done.returncode == 1 and "of CPU 0 while the server was measured there" in done.stderr, done.stderr


def test_the_servers_own_time_is_not_other_work():
    """The spinner acts as a polling server. Other tests may add the same foreign time to both intervals."""
    with spinner() as server:
        done = python("import cpu_guard, time\n"
                      "cpu_guard.enforced = False\n"
                      f"for pids in [{server.pid}], []:\n"
                      "    with cpu_guard.watched('the server', pids, {0}):\n"
                      "        time.sleep(0.4)\n"
                      "print(*(interval['foreign'] for interval in cpu_guard.intervals))\n")
    assert done.returncode == 0, done.stderr
    known, unknown = map(float, done.stdout.split())
    assert unknown - known > 0.1


def test_only_the_measured_server_runs():
    need_root()
    done = python("import cpu_guard, harness, places, time\n"
                  "cpu_guard.enforced = False\n"
                  "def stopped():\n"
                  "    time.sleep(0.3)\n"
                  "    return [name for name, pid in lab.pids.items()\n"
                  "            if 'T (stopped)' in harness.read(f'/proc/{pid}/status')]\n"
                  "with places.Lab('huge_pages=no') as lab:\n"
                  "    lab.serve('memcached', '-u', 'nobody', '-l', '10.19.0.2', port=11211)\n"
                  "    print(lab.measure('memcached', stopped), lab.measure('slipring', stopped), stopped())\n")
    assert done.stdout.strip() == "['slipring'] ['memcached'] []", done.stderr


def test_a_run_beside_other_work_fails_and_keeps_no_figures(tmp_path):
    need_root()

    def run(*arguments):
        return subprocess.run([f"{ROOT}/bench/run", "pingpong", "--seconds", "0.1", "--repeat", "1", *arguments],
                              env={**os.environ, "SLIPRING_BENCH_HISTORY": str(tmp_path)}, text=True,
                              capture_output=True, timeout=120)

    with spinner():
        failed, smoke = run(), run("--smoke")
    assert failed.returncode == 1 and "round trip" not in failed.stdout
    assert "not measured: other work took" in failed.stderr and " sh (pid " in failed.stderr, failed.stderr
    assert smoke.returncode == 0 and "round trip" in smoke.stdout, smoke.stderr
    assert not os.listdir(tmp_path)
