"""The check of a stream's history of additions, deliveries and acknowledgments."""
from collections import Counter
from collections.abc import Iterator

from history import Kind, Op, Outcome, Violation


def done(ops: list[Op], kind: Kind) -> list[Op]:
    return [op for op in ops if op.kind is kind and op.outcome is Outcome.DONE]


def check_order(appends: list[Op]) -> Iterator[Violation]:
    """An id is above all that were acknowledged before its XADD was sent."""
    ended = sorted(appends, key=lambda op: op.end, reverse=True)
    highest: Op | None = None
    for op in sorted(appends, key=lambda op: op.start):
        while ended and ended[-1].end < op.start:
            earlier = ended.pop()
            highest = highest if highest and highest.entries > earlier.entries else earlier
        if highest and op.entries[0].id <= highest.entries[0].id:
            yield Violation(f"id {op.entries[0].id} was given out after {highest.entries[0].id}", [highest, op])


def check_group(ops: list[Op], audit: Op) -> Iterator[Violation]:
    acks = [op for op in ops if op.kind is Kind.ACK and op.outcome is not Outcome.REFUSED]
    tried = {entry.serial for op in acks for entry in op.entries}
    acknowledged = {entry.serial for op in done(acks, Kind.ACK) for entry in op.entries}
    for entry in audit.entries:
        if entry.serial in acknowledged if entry.is_open else entry.serial not in tried:
            yield Violation(f"entry {entry} is pending after its XACK, or neither pending nor acknowledged",
                            [op for op in ops if any(other.id == entry.id for other in op.entries)])


def check_feed(ops: list[Op], evicting: bool) -> Iterator[Violation]:
    """An evicted stream begins again, so only the checks for duplicates hold then."""
    appends = {op.serial: op for op in ops if op.kind is Kind.APPEND and op.outcome is not Outcome.REFUSED}
    audit = done(ops, Kind.AUDIT)[-1]
    for kind, found in ((Kind.CONSUME, done(ops, Kind.CONSUME)), (Kind.AUDIT, [audit])):
        for serial, count in Counter(entry.serial for op in found for entry in op.entries).items():
            if count > 1 or serial not in appends:
                yield Violation(f"{kind.name} found entry {serial} {count} times, or it was never added", found[-1:])
    if [entry.id for entry in audit.entries] != sorted({entry.id for entry in audit.entries}):
        yield Violation("the ids of a stream do not ascend", [audit])
    if evicting:
        return
    stored = {(entry.id, entry.serial) for entry in audit.entries}
    for op in done(ops, Kind.APPEND) + done(ops, Kind.CONSUME):
        if op.hit is False or not stored >= {(entry.id, entry.serial) for entry in op.entries}:
            yield Violation("an acknowledged entry is lost, or its group", [op, audit])
    yield from check_order(done(ops, Kind.APPEND))
    yield from check_group(ops, audit)
