"""Checks the history of a counter that starts at 0 and is incremented by 1."""
import bisect

from check_register import Latest
from history import Kind, Op, Outcome, Violation


def check_counter(ops: list[Op], evicting: bool) -> Violation | None:
    """Every result lies between the increments acknowledged before it and those attempted, and results never fall.

    An evicted counter starts again, so only the upper bound holds in a cache that evicts.
    """
    increments = [op for op in ops if op.kind is Kind.INCR and op.outcome is not Outcome.REFUSED]
    attempted = sorted(op.start for op in increments)
    acknowledged = sorted(op.end for op in increments)
    results = [op for op in ops if op.outcome is Outcome.DONE and op.kind is not Kind.RESET]
    highest = Latest((op.end, op.result or 0, op) for op in results)
    returned_by: dict[int, Op] = {}
    for op in results:
        most = bisect.bisect_right(attempted, op.end)
        if (op.result or 0) > most:
            return Violation(f"a counter is above the {most} increments that were attempted", [op])
        if evicting:
            continue
        if op.result is None:
            return Violation("a counter vanished although nothing was evicted", [op])
        own = op.kind is Kind.INCR
        least = bisect.bisect_left(acknowledged, op.start) + own
        if op.result < least:
            return Violation(f"a counter is below the {least} increments that were acknowledged", [op])
        seen, earlier = highest.before(op.start)
        if op.result < seen + own:
            return Violation("a counter went back", earlier + [op])
        if own and returned_by.setdefault(op.result, op) is not op:
            return Violation("two increments returned the same number", [returned_by[op.result], op])
    return None
