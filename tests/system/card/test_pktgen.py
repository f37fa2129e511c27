"""bench/pktgen/run against a node on a vhost port: with Pktgen if it is installed, and interrupted with a stub."""
import os
import shutil
import signal
import subprocess
import tempfile

import pytest

import rack

RUN = f"{rack.ROOT}/bench/pktgen/run"
STAND_IN_SECONDS = "61.75"  # an unusual value, to find the stub in the process list


def huge_page_count():
    with open("/proc/sys/vm/nr_hugepages") as f:
        return int(f.read())


def stand_ins():
    return subprocess.run(["pgrep", "-f", f"^sleep {STAND_IN_SECONDS}"], text=True, capture_output=True).stdout.split()


def skip_without_pages(output):
    if "more huge pages" in output or "free huge pages" in output:
        pytest.skip(output.strip())


@pytest.fixture
def short_path():
    """A folder for a Unix socket. The paths of pytest's own folders are too long."""
    with tempfile.TemporaryDirectory(prefix="pg", dir="/tmp") as folder:
        yield folder


def test_ctrl_c_ends_node_and_generator_and_gives_huge_pages_back(short_path):
    program, before = f"{short_path}/pktgen", huge_page_count()
    with open(program, "w", opener=lambda path, flags: os.open(path, flags, 0o755)) as f:
        f.write(f"#!/bin/sh\nexec sleep {STAND_IN_SECONDS}\n")
    process = subprocess.Popen([RUN, "--no-history", "--pktgen", program], text=True, stdout=subprocess.PIPE,
                               stderr=subprocess.PIPE, env={**os.environ, "TMPDIR": short_path},
                               preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
    rack.wait_for(lambda: stand_ins() or process.poll() is not None, 60, "the generator")
    process.send_signal(signal.SIGINT)
    output = process.communicate(timeout=30)[1]
    skip_without_pages(output)
    assert process.returncode == 130 and "Traceback" not in output, output
    assert not stand_ins()
    assert os.listdir(short_path) == ["pktgen"]
    assert subprocess.run(["pgrep", "-f", f"slipringd.*{short_path}"], capture_output=True).returncode == 1
    assert huge_page_count() <= before


def test_pktgen_and_the_node_count_the_same_frames(tmp_path):
    program = os.environ.get("PKTGEN") or shutil.which("pktgen")
    if not program:
        pytest.skip("needs Pktgen, which Debian does not have: $PKTGEN or $PATH")
    done = subprocess.run([RUN, "--smoke", "--pktgen", program, "--trial-seconds", "0.5", "--resolution", "50",
                           "--keys", "1000", "--plot", tmp_path / "plot.svg"],
                          text=True, capture_output=True, timeout=400)
    skip_without_pages(done.stderr)
    assert done.returncode == 0, done.stdout + done.stderr
    rows = [line.split() for line in done.stdout.splitlines() if line.startswith(("  trial ", "  latency "))]
    assert rows and all(row[-1] == "agree" for row in rows)
    assert (tmp_path / "plot.svg").read_text().startswith("<?xml")
