"""A Redis client that pushes to lists and waits in blocking pops, and the check of such a list's history."""
from collections import Counter

from history import BadReply, Kind, Op, Outcome, Violation
from proto_resp import Resp, encode, record_error


class Queueing(Resp):
    """An element is the serial of the operation that pushed it."""

    name = "resp-queue"
    kinds = frozenset({Kind.PUSH, Kind.POP, Kind.LIST})

    def compose(self, op: Op) -> bytes:
        if op.kind is Kind.PUSH:
            return encode(b"RPUSH", op.key, b"%d" % op.serial)
        return encode(b"BLPOP", op.key, b"0.4") if op.kind is Kind.POP else encode(b"LRANGE", op.key, b"0", b"-1")

    def read_reply(self, op: Op) -> None:
        line = self.take_line()
        if record_error(op, line):
            return
        if not line.startswith(b":" if op.kind is Kind.PUSH else b"*"):
            raise BadReply(f"{op.kind.name} was answered {line[:200]!r}")
        if op.kind is not Kind.PUSH and line != b"*-1":
            op.elements = tuple(map(int, self.take_strings(line)[op.kind is Kind.POP:]))
        op.complete()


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
