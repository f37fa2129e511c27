"""Gives a measured server its CPU, and fails the run when anything else used that CPU.

Foreign time is the part of an interval in which the CPU was not idle and ran neither the server nor ksoftirqd, which
handles the server's packets. Because it is computed as a remainder, it includes processes that have exited or moved to
another CPU. For example, 1000 ms - 100 ms idle - 450 ms of Redis - 10 ms of ksoftirqd leave 440 ms of foreign time.

Steal time, in which a hypervisor withheld the CPU, is recorded but is not foreign time: the guest cannot prevent it.
"""
from __future__ import annotations

import contextlib
import glob
import os
import resource
import signal
import sys
import time
from collections.abc import Callable, Collection, Iterator
from typing import Any, NamedTuple, TypeVar

from harness import BenchError, read

TOLERANCE = 0.03     # share of an interval that kernel threads and interrupts may take; see doc/reference/BENCHMARKS.md
RESOLUTION_S = 0.02  # /proc/stat rounds its columns down to 10 ms
ATTEMPTS = 5
SMOKE_HELP = "only check that the benchmark works: allow other work on the server's CPU, and keep no history"

Result = TypeVar("Result")

enforced = True                       # false in smoke runs, whose figures are never kept
intervals: list[dict[str, Any]] = []  # one for each use of watched()


class Disturbed(BenchError):
    """Something else used the CPU of a measured server. The argument says what happened."""

    def __str__(self) -> str:
        return (f"{self.args[0]}.\n  Stop the other work or move it to another CPU (taskset). "
                "To check only that the benchmark works, use --smoke.")


class Thread(NamedTuple):
    pid: int
    parent: int
    name: str
    last_cpu: int
    run_s: float


class Sample(NamedTuple):
    at_s: float
    idle_s: float
    steal_s: float
    own_s: float


def disable() -> None:
    global enforced
    enforced = False
    print("smoke run: other work may share the server's CPU, so do not quote these figures")


def run_seconds(task: str) -> float:
    """CPU time of the thread whose folder in /proc is `task`, or 0 if it has exited."""
    return int(read(f"{task}/schedstat", "0").split()[0]) / 1e9


def all_threads() -> dict[str, Thread]:
    """The machine's threads, by their folders in /proc."""
    threads = {}
    for task in glob.glob("/proc/[0-9]*/task/[0-9]*"):
        head, _, tail = read(f"{task}/stat").rpartition(")")
        if fields := tail.split():  # proc(5): fields[0] is field 3
            threads[task] = Thread(int(task.split("/")[2]), int(fields[1]), head.partition("(")[2], int(fields[36]),
                                   run_seconds(task))
    return threads


def own_threads(threads: dict[str, Thread], pids: Collection[int], cpus: set[int]) -> list[str]:
    """ksoftirqd of `cpus`, and the threads of `pids` and of their children that can run on no other CPU."""
    softirq = {f"ksoftirqd/{cpu}" for cpu in cpus}
    own = []
    for task, thread in threads.items():
        if thread.pid in pids or thread.parent in pids or thread.name in softirq:
            with contextlib.suppress(ProcessLookupError):
                if os.sched_getaffinity(int(os.path.basename(task))) <= cpus:
                    own.append(task)
    return own


def sample(own: list[str], cpus: set[int]) -> Sample:
    own_s = sum(map(run_seconds, own))
    if os.sched_getaffinity(0) <= cpus:  # we and the clients have no separate CPU, so our time is expected
        usages = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
        own_s += sum(usage.ru_utime + usage.ru_stime for usage in usages)
    names = {f"cpu{cpu}" for cpu in cpus}
    rows = [row for row in map(str.split, read("/proc/stat").splitlines()) if row[0] in names]
    idle, iowait, steal = (sum(int(row[column]) for row in rows) / os.sysconf("SC_CLK_TCK") for column in (4, 5, 8))
    return Sample(time.monotonic(), idle + iowait, steal, own_s)


def suspects(before: dict[str, Thread], own: list[str], cpus: set[int]) -> str:
    """Names the threads that ran most since `before`, among those that last ran on `cpus`."""
    used = [(thread.run_s - (before[task].run_s if task in before else 0), thread)
            for task, thread in all_threads().items()
            if task not in own and thread.last_cpu in cpus and thread.pid != os.getpid()]
    names = [f"{thread.name} (pid {thread.pid})" for seconds, thread in sorted(used, reverse=True)[:3]
             if seconds >= RESOLUTION_S / 2]
    return ", ".join(names) or "processes that have exited or moved to another CPU"


@contextlib.contextmanager
def avoiding(cpus: set[int]) -> Iterator[None]:
    """Keeps this process, and those that it starts meanwhile, off `cpus` if there are other CPUs."""
    allowed = os.sched_getaffinity(0)
    os.sched_setaffinity(0, allowed - cpus or allowed)
    try:
        yield
    finally:
        os.sched_setaffinity(0, allowed)


@contextlib.contextmanager
def stopped(pids: Collection[int]) -> Iterator[None]:
    """Stops the servers that are not being measured. An idle node that polls would take half of a shared CPU."""
    with contextlib.ExitStack() as stack:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
            stack.callback(os.kill, pid, signal.SIGCONT)
        yield


@contextlib.contextmanager
def watched(server: str, pids: Collection[int], cpus: set[int]) -> Iterator[None]:
    """Raises Disturbed after the block if anything but the processes `pids` and their children used `cpus`."""
    with avoiding(cpus):
        threads = all_threads()
        own = own_threads(threads, pids, cpus)
        before = sample(own, cpus)
        yield
        seconds, idle_s, steal_s, own_s = (b - a for a, b in zip(before, sample(own, cpus)))
        available_s = seconds * len(cpus)
        foreign_s = max(0.0, available_s - idle_s - steal_s - own_s)
        disturbed = foreign_s > TOLERANCE * available_s + RESOLUTION_S * len(cpus)
        intervals.append({"server": server, "seconds": round(seconds, 2), "foreign": round(foreign_s / available_s, 3),
                          "steal": round(steal_s / available_s, 3), "disturbed": disturbed})
        if disturbed and enforced:
            raise Disturbed(f"other work took {foreign_s / available_s:.0%} of CPU {','.join(map(str, sorted(cpus)))} "
                            f"while {server} was measured there (at most {TOLERANCE:.0%} is tolerated): "
                            f"{suspects(threads, own, cpus)}")


def retried(measure: Callable[[], Result]) -> Result:
    """Discards a disturbed measurement and repeats it, so that one short-lived process does not end a long run."""
    for _ in range(ATTEMPTS - 1):
        try:
            return measure()
        except Disturbed as error:
            print(f"  measuring again: {error.args[0]}", file=sys.stderr)
    return measure()


def undisturbed(server: str, pids: Collection[int], cpus: set[int], measure: Callable[[], Result]) -> Result:
    """The result of a call of `measure` during which the server had its CPUs to itself."""
    def attempt() -> Result:
        with watched(server, pids, cpus):
            return measure()

    return retried(attempt)


def summary() -> dict[str, Any]:
    """Prints how much foreign time is in the figures, and returns the fields that the history keeps."""
    used = [interval for interval in intervals if not (enforced and interval["disturbed"])]
    if not used:
        return {}
    print(f"  other work took at most {max(interval['foreign'] for interval in used):.1%} of the server's CPU, "
          f"and the hypervisor {max(interval['steal'] for interval in used):.1%}; "
          f"{len(intervals) - len(used)} of {len(intervals)} intervals were discarded")
    return {"cpu_guard": {"tolerance": TOLERANCE, "intervals": intervals.copy()}}
