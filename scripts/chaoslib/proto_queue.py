"""A Redis client that pushes to lists and waits in blocking pops."""
from history import VALUE_MAX, BadReply, Kind, Op, compose_value, parse_value
from proto_resp import Resp, encode, record_error


class Queueing(Resp):
    """An element names the operation that pushed it. Some are long enough for overflow pages."""

    name = "resp-queue"
    kinds = frozenset({Kind.PUSH, Kind.POP, Kind.LIST})

    def compose(self, op: Op) -> bytes:
        if op.kind is Kind.PUSH:
            size = VALUE_MAX + 1 if op.serial % 499 == 0 else 600 if op.serial % 5 == 0 else 0
            return encode(b"RPUSH", op.key, compose_value(op.key, op.serial, size))
        if op.kind is Kind.LIST:
            return encode(b"LRANGE", op.key, b"0", b"-1")
        empty_keys = (b"idle:a", b"idle:b") if op.serial % 2 else ()  # of other slots
        return encode(b"BLPOP", *empty_keys, op.key, b"0.4" if op.serial % 3 else b"1")

    def read_reply(self, op: Op) -> None:
        line = self.take_line()
        if record_error(op, line):
            return
        if not line.startswith(b":" if op.kind is Kind.PUSH else b"*"):
            raise BadReply(f"{op.kind.name} was answered {line[:200]!r}")
        if op.kind is not Kind.PUSH and line != b"*-1":
            op.elements = tuple(parse_value(op.key, value) for value in self.take_strings(line)[op.kind is Kind.POP:])
        op.complete()
