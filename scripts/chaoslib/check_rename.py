"""Checks a race of RENAMEs for one key by their replies, and by what all names hold afterwards.

RENAME between slots is not atomic, so this is no check for linearizability. It checks what doc/use/TRANSACTIONS.md
promises: a value is moved by at most one RENAME, it is not lost, and a RENAME that fails changes nothing.
"""
from collections.abc import Iterator

from history import Kind, Op, Outcome, Violation

IN_DOUBT = (Outcome.UNKNOWN, Outcome.NO_MEMORY)


def check_rename(ops: list[Op], evicting: bool) -> Violation | None:
    """`ops` are a SET of a new key, the racing operations, and a read of each name after the race."""
    text = next(complaints(ops, evicting or any(op.outcome is Outcome.NO_MEMORY for op in ops)), None)
    return Violation(text, ops) if text else None


def complaints(ops: list[Op], may_vanish: bool) -> Iterator[str]:
    # The old name is the empty target.
    holds = {op.target: op.result for op in ops if op.kind is Kind.GET and op.outcome is Outcome.DONE}
    writes = [op for op in ops if op.may_have_stored()]
    sources = [op for op in writes if not op.target]
    renames = [op for op in ops if op.kind is Kind.RENAME]
    winners = [op for op in renames if op.hit]
    movers = winners + [op for op in renames if op.outcome in IN_DOUBT]
    if len(winners) > len(sources):
        yield "more RENAMEs succeeded than the key had values"
    if holds[b""] and len(winners) == len(sources):
        yield "a key still exists after it was renamed"
    for name, serial in holds.items():
        moved = sources if any(op.target == name for op in movers) else []
        if serial and serial not in [op.serial for op in moved + [op for op in writes if op.target == name]]:
            yield "a failed RENAME has changed the new key, or a refused value was stored"
    if may_vanish:
        return
    if any(op.hit is False for op in renames) and not movers and sources[:1] == [ops[0]] and is_acknowledged(ops[0]):
        yield "RENAME did not find a key that nobody had moved"
    if any(not holds[op.target] for op in winners):
        yield "the new key is missing after a RENAME succeeded"
    for write in filter(is_acknowledged, writes):
        if write.serial not in holds.values() and not may_be_replaced(write, writes, movers):
            yield "an acknowledged write was lost in a race with RENAME"


def is_acknowledged(op: Op) -> bool:
    return op.outcome is Outcome.DONE


def may_be_replaced(write: Op, writes: list[Op], movers: list[Op]) -> bool:
    """Whether another value may have taken the place of this one, under any name that it may have had."""
    if write.target:
        return any(op.target == write.target for op in movers)
    names = {b"", *(op.target for op in movers)}
    return any(op is not write and op.target in names and op.end > write.start for op in writes)
