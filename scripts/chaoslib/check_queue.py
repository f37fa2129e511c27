"""The check of a list's history of pushes and pops."""
from collections import Counter

from history import Kind, Op, Outcome, Violation


def check_queue(ops: list[Op], evicting: bool) -> Violation | None:
    """Each element is delivered once or is left at the end. A pop without a known outcome excuses one."""
    pushes = {op.serial: op for op in ops if op.kind is Kind.PUSH}
    found = Counter(element for op in ops for element in op.elements)
    for element, count in found.items():
        if count > 1 or element not in pushes or pushes[element].outcome is Outcome.REFUSED:
            return Violation(f"element {element} was found {count} times, or was never pushed",
                             [op for op in ops if element in op.elements or op.serial == element])
    lost = [op for op in pushes.values() if op.outcome is Outcome.DONE and op.serial not in found]
    in_doubt = [op for op in ops if op.kind is Kind.POP and op.outcome not in (Outcome.DONE, Outcome.REFUSED)]
    if len(lost) > len(in_doubt) and not evicting:
        return Violation(f"{len(lost)} elements are lost, and only {len(in_doubt)} pops are in doubt", lost[:5])
    return None
