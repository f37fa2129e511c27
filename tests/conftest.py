"""Makes pytest a suite of scripts/run-all: fixed seeds, timed tests, the tally, and the names of skipped tests."""
import collections
import os
import random
import signal

import pytest

os.environ["TEST_SEED"] = os.environ.get("TEST_SEED") or "1"


def pytest_configure(config):
    config.addinivalue_line("markers", "timed: fails if the machine stalls, so `make test` leaves it out")
    config.addinivalue_line("markers", "long: takes much CPU time, so `make test` leaves it out")
    config.addinivalue_line("markers", "alone: needs the CPUs, so no other test runs beside it")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # fixtures take away what they made, as after Ctrl-C


def pytest_collection_modifyitems(config, items):
    for marker in "timed", "long":
        if os.environ.get(f"TEST_{marker.upper()}") == "no":
            config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker(marker)])
            items[:] = [item for item in items if not item.get_closest_marker(marker)]


@pytest.fixture(autouse=True)
def seeded_random(request):
    """A test draws the same numbers whether it runs alone or after others."""
    random.seed(f"{os.environ['TEST_SEED']} {request.node.name}")


def report_skips(terminalreporter):
    """Prints one line for each file and reason, in the form that scripts/run-all repeats at its end."""
    groups = collections.defaultdict(list)
    for report in terminalreporter.stats.get("skipped", []):
        file, _, test = report.nodeid.partition("::")
        groups[file, " ".join(report.longrepr[2].removeprefix("Skipped: ").split())].append(test)
    for (file, reason), tests in groups.items():
        which = ", ".join(tests) if len(tests) <= 2 else f"{len(tests)} tests"
        terminalreporter.write_line(f"  skip  {file} ({which or 'all tests'}): {reason}")


def pytest_terminal_summary(terminalreporter):
    report_skips(terminalreporter)
    path = os.environ.get("SLIPRING_COUNTS")
    if not path or hasattr(terminalreporter.config, "workerinput"):  # the main process counts the tests of its workers
        return
    stats = terminalreporter.stats
    failed = len(stats.get("failed", [])) + len(stats.get("error", []))
    with open(path, "a") as f:
        f.write(f"{len(stats.get('passed', []))} {failed} {len(stats.get('skipped', []))} "
                f"{os.environ.get('SUITE', 'pytest')}\n")
