"""scripts/chaos fails when the cluster is sabotaged, keeps the evidence, and removes its lab."""
import os
import re
import shutil
import signal
import subprocess

import pytest

from rack import ROOT, need_root, wait_for

LAB = f"t{os.getpid()}chaos"


def start(*arguments):
    need_root()
    command = [f"{ROOT}/scripts/chaos", "--seed", "0", "--nodes", "3", *arguments]
    # These runs are meant to fail, so they must not add to the tally of `make test-long`.
    environment = {**os.environ, "SLIPRING_LAB": LAB, "SLIPRING_COUNTS": ""}
    return subprocess.Popen(command, cwd=ROOT, env=environment, text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True)


def remains():
    folders = [folder for folder in ("/run/netns", "/run/slipring-lab") if os.path.isdir(folder)]
    return [name for folder in folders for name in os.listdir(folder) if name.startswith(LAB)]


@pytest.mark.parametrize("sabotage, complaint", [
    ("lose", "a key vanished although nothing was evicted"),
    ("revive", "an overwritten value returned"),
    ("crash", "n1 ended unexpectedly"),
])
def test_sabotage_fails_the_run(sabotage, complaint):
    run = start("--seconds", "2.5", "--sabotage", sabotage, "--faults")
    output = run.communicate(timeout=300)[0]
    assert run.returncode == 1 and complaint in output and output.endswith("0 passed, 1 failed, 0 skipped\n"), output
    evidence = os.path.join(ROOT, re.search(r"histories are in (\S+)", output)[1])
    assert {"n1.log", "faults.txt", "histories.txt"} <= set(os.listdir(evidence))
    shutil.rmtree(evidence)
    assert not remains()


def test_ctrl_c_while_the_lab_is_built_removes_it():
    run = start()
    wait_for(remains, 60, "a lab")
    os.killpg(run.pid, signal.SIGINT)
    output = run.communicate(timeout=300)[0]
    assert run.returncode == 130 and "passed" not in output, output
    assert not remains()
