"""A pytest plugin: after every run of system tests, the machine must be as it was. This counts as one more test.

The check is in the main process, after all workers of a parallel run have taken their fixtures down.
"""
import os
import re
import subprocess
import time
from pathlib import Path

import pytest

LABS = Path("/run/slipring-lab")
PATIENCE_S = 3  # the kernel removes interfaces asynchronously
pids = [os.getpid()]  # of this run; the names of its labs begin with "t" and one of them


def is_ours(name):
    match = re.match(r"t(\d+)", name)
    return bool(match) and int(match[1]) in pids


def names_in(folder):
    return [name for name in os.listdir(folder) if name[0] != "."] if os.path.isdir(folder) else []


def text_of(path):
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""


def daemons():
    lines = {folder.name: text_of(folder / "cmdline") for folder in Path("/proc").glob("[0-9]*")}
    return [f"{pid}: {line}" for pid, line in lines.items() if any(map(is_ours, line.split("/slipring-lab/")[1:]))]


def snapshot():
    """What a lab makes and must take away again."""
    links = subprocess.run(["ip", "-o", "link"], text=True, capture_output=True).stdout
    found = {"interfaces": sorted(re.findall(r"^\d+: ([^:@]+)", links, re.M)),
             "namespaces": list(filter(is_ours, names_in("/run/netns"))),
             "run directories": list(filter(is_ours, names_in(LABS))),
             "daemons": daemons(),
             "labs with huge pages": list(filter(is_ours, re.findall(r'"(\w+)"', text_of(LABS / ".huge"))))}
    if all(map(is_ours, names_in(LABS))):  # other labs may add huge pages at any time
        found["huge pages"] = text_of(Path("/proc/sys/vm/nr_hugepages"))
    return found


def changes_since(before):
    now = snapshot()
    return [f"{what}: {before[what]} before, {now[what]} now" for what in before
            if now.get(what, before[what]) != before[what]]


def pytest_sessionfinish(session):
    if hasattr(session.config, "workeroutput"):
        session.config.workeroutput["pid"] = os.getpid()


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node):
    pids.append(getattr(node, "workeroutput", {}).get("pid"))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtestloop(session):
    before = snapshot()
    outcome = yield
    if outcome.excinfo or hasattr(session.config, "workeroutput") or session.config.option.collectonly or \
            not session.testscollected:
        return
    deadline = time.monotonic() + PATIENCE_S
    while (changes := changes_since(before)) and time.monotonic() < deadline:
        time.sleep(0.1)
    file, name = "tests/system/leftovers.py", "nothing_is_left"
    report = pytest.TestReport(f"{file}::{name}", (file, 0, name), {}, "failed" if changes else "passed",
                               "\n".join(changes) or None, "call")
    session.config.hook.pytest_runtest_logreport(report=report)
