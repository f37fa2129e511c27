"""Checks the history of one key for linearizability, without a search.

Every write stores a unique value, so a read names its write. The write and its reads form a *version*. A version was
stored no later than the earliest end of these operations (`stored_by`), and was still current at or after their latest
start (`current_at`). A history is linearizable if no read ends before its write starts, and no two versions each have
to precede the other (Gibbons and Korach, "Testing Shared Memories", 1997). For example:

    SET a [0, 1]    SET b [2, 3]    GET -> a [4, 5]

Version a is current from 1 to 4, and b must fit in between: a stale read. A write with an unknown outcome never ends,
so it constrains nothing until somebody reads its value.

Misses are not unique. A miss needs some removal that can be the last change before it, and a reply that only says "the
key exists" needs such a write. These conditions are necessary but not sufficient, so they raise no false alarm.

In a cache that evicts, a miss needs no removal. Nodes evict independently, so after a read has missed, the latest value
may return from a replica. After a *write* has found the key missing, it must not.
"""
import bisect
import itertools
import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from history import REMOVALS, Kind, Op, Outcome, Violation

EXPIRY_SLACK_S = 10  # an expiry time is shifted by the time that the write waited between nodes


@dataclass
class Version:
    write: Op
    first: Op  # the operation that ended first
    last: Op  # the operation that started last

    @property
    def stored_by(self) -> float:
        return self.first.end

    @property
    def current_at(self) -> float:
        return self.last.start


class Latest:
    """Finds the greatest value among the (time, value) pairs before a given time."""

    def __init__(self, entries: Iterable[tuple[float, float, Op]]) -> None:
        ordered = sorted(entries, key=lambda entry: entry[0])
        self.times = [entry[0] for entry in ordered]
        self.best: list[tuple[float, Op]] = []
        for _, value, op in ordered:
            self.best.append(self.best[-1] if self.best and self.best[-1][0] >= value else (value, op))

    def before(self, time: float) -> tuple[float, list[Op]]:
        count = bisect.bisect_left(self.times, time)
        return (self.best[count - 1][0], [self.best[count - 1][1]]) if count else (-math.inf, [])


def check_register(ops: list[Op], evicting: bool) -> Violation | None:
    """Returns the first violation in the history of a key that was missing at the beginning."""
    versions = {op.serial: Version(op, op, op) for op in ops if op.may_have_stored()}
    reads = [op for op in ops if op.kind is Kind.GET and op.hit]
    for read in reads:
        version = versions.get(read.result or 0)
        if not version or read.end < version.write.start:
            return Violation("a read returned a value that was refused, or not yet written",
                             [op for op in ops if op.serial == read.result] + [read])
        version.first = min(version.first, read, key=lambda op: op.end)
        version.last = max(version.last, read, key=lambda op: op.start)
    absences = [op for op in ops if proves_absence(op, evicting)]
    checks = [stale_values(list(versions.values()), absences), unexplained_hits(ops, versions.values(), absences),
              late_expiries(ops, versions.values())]
    if not evicting:
        checks.append(unexplained_misses(ops, versions.values()))
    return next(itertools.chain(*checks), None)


def proves_absence(op: Op, evicting: bool) -> bool:
    """Whether no earlier value may be seen after this operation."""
    if op.outcome is not Outcome.DONE or op.kind is Kind.ADD:
        return False
    return op.kind in REMOVALS or (op.hit is False and not (evicting and op.kind is Kind.GET))


def stale_values(versions: list[Version], absences: list[Op]) -> Iterator[Violation]:
    spans = sorted((v for v in versions if v.stored_by < v.current_at), key=lambda v: v.stored_by)
    for a, b in itertools.pairwise(spans):
        if b.stored_by < a.current_at:
            yield Violation("an overwritten value returned", [a.write, a.first, b.write, b.first, a.last, b.last])
    starts = [span.stored_by for span in spans]
    others = [v for v in versions if v.stored_by >= v.current_at] + [Version(op, op, op) for op in absences]
    for other in others:
        count = bisect.bisect_left(starts, other.current_at)
        if not count or other.stored_by >= spans[count - 1].current_at:
            continue
        span = spans[count - 1]
        evidence = [span.write, span.first, other.write, other.first, other.last, span.last]
        if other.write.may_have_stored():
            yield Violation("an overwritten value returned", evidence)
        elif not (span.write.ttl_s and other.write.kind is Kind.GET):  # replicas expire at slightly different times
            yield Violation("a value returned after its key was deleted or missing", evidence)


def unexplained_misses(ops: list[Op], versions: Iterable[Version]) -> Iterator[Violation]:
    versions = list(versions)
    present = Latest((v.stored_by, v.current_at, v.write) for v in versions)
    removals = [(op.start, op.end, op) for op in ops if op.outcome is Outcome.NO_MEMORY or
                (op.kind in REMOVALS and op.outcome is not Outcome.REFUSED and op.hit is not False)]
    expiries = [(v.write.start, max(v.stored_by, v.current_at), v.write) for v in versions if v.write.ttl_s]
    removed = Latest(removals + expiries)
    for miss in (op for op in ops if op.hit is False):
        present_at, write = present.before(miss.start)
        if removed.before(miss.end)[0] < present_at:
            yield Violation("a key vanished although nothing was evicted", write + [miss])


def unexplained_hits(ops: list[Op], versions: Iterable[Version], absences: list[Op]) -> Iterator[Violation]:
    absent = Latest((op.end, op.start, op) for op in absences if op.kind is not Kind.GET)
    stored = Latest((v.write.start, v.stored_by, v.write) for v in versions)
    for hit in (op for op in ops if op.hit and op.kind is not Kind.GET):
        absent_at, absence = absent.before(hit.start)
        stored_by, write = stored.before(hit.end)
        if not write or stored_by < absent_at:
            yield Violation("a key existed after it was deleted or missing", absence + [hit])


def late_expiries(ops: list[Op], versions: Iterable[Version]) -> Iterator[Violation]:
    touches = [op for op in ops if op.kind is Kind.TOUCH and op.outcome is not Outcome.REFUSED]
    for version in (v for v in versions if v.write.ttl_s):
        deadline = version.stored_by + version.write.ttl_s + EXPIRY_SLACK_S
        extended = any(op.end > version.write.start and op.start < deadline for op in touches)
        if version.current_at > deadline and not extended:
            yield Violation("a value outlived its TTL", [version.write, version.last])
