"""doc/start/TOUR.md, walked: each command of its console blocks is run in one shell, in order, and must print what the page shows.

The tour needs the default lab and its ports; where they are in use it is skipped.
"""
import glob
import os
import re
import signal
import subprocess
import threading
import uuid

import pytest

import transcript
from rack import ROOT, need_root

TOUR = "doc/start/TOUR.md"
LONGEST = 90  # seconds for one command


class Shell:
    """One bash that remembers variables and background jobs."""

    def __init__(self):
        env = {k: v for k, v in os.environ.items() if not k.startswith(("SLIPRING_", "MAKE", "MFLAGS"))}
        if "SLIPRING_BUILD" in os.environ:
            env["SLIPRING_BUILD"] = os.environ["SLIPRING_BUILD"]
        self.process = subprocess.Popen(["bash", "--noprofile", "--norc"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT, text=True, cwd=ROOT, env=env, start_new_session=True)

    def run(self, command):
        """What it prints, and its status."""
        mark = uuid.uuid4().hex
        late = threading.Timer(LONGEST, os.killpg, (self.process.pid, signal.SIGKILL))
        late.start()
        try:
            return self.converse(command, mark)
        finally:
            late.cancel()

    def converse(self, command, mark):
        self.process.stdin.write(f"{command}\nprintf '\\n{mark} %d\\n' $?\n")
        self.process.stdin.flush()
        said = []
        for line in self.process.stdout:
            if line.startswith(mark):
                text = "".join(said)
                return text[:-1] if text.endswith("\n") else text, int(line.split()[1])
            said.append(line)
        raise AssertionError(f"the shell ended, or {LONGEST} s were over, during: {command}\n{''.join(said)}")

    def end(self):
        self.process.stdin.close()
        self.process.wait(20)


def wipe():
    subprocess.run([os.path.join(ROOT, "scripts/lab"), "down", "--wipe"], capture_output=True)


@pytest.fixture
def shell():
    need_root()
    if any(n.startswith("slipring-") for n in (os.listdir("/run/netns") if os.path.isdir("/run/netns") else [])):
        pytest.skip("the default lab is in use")
    wipe()  # the tour shows a first start; after an earlier one, status reports the keys lost since
    shell = Shell()
    try:
        yield shell
    finally:
        shell.end()
        wipe()


def test_the_tour_holds(shell):
    steps = transcript.steps(TOUR)
    assert len(steps) > 20
    for step in steps:
        transcript.check(step, shell.run(step.command)[0])
    # Nodes that were started by hand keep their things where an installed one does.
    assert not [path for path in glob.glob("/run/slipring/**", recursive=True) if re.search(r"/node-[ab]\b", path)]
