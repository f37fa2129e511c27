"""Adds what pytest counted to the tally of `make test` (scripts/run-all), and names what it skipped."""
import collections
import os
import signal


def pytest_configure():
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # fixtures take away what they made, as after Ctrl-C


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
    if not path:
        return
    stats = terminalreporter.stats
    failed = len(stats.get("failed", [])) + len(stats.get("error", []))
    with open(path, "a") as f:
        f.write(f"{len(stats.get('passed', []))} {failed} {len(stats.get('skipped', []))} "
                f"{os.environ.get('SUITE', 'pytest')}\n")
