"""Redis clients that keep all keys of a load as the members of one set or sorted set, and one of another database."""
from history import BadReply, Kind, Op
from proto_compound import prefix_of
from proto_resp import CONDITIONS, Resp, encode, record_error
from testbed import Testbed


def member_of(op: Op) -> bytes:
    """Some members differ only behind a prefix that is longer than a page."""
    return b"_" * 20_000 + op.key if op.key.endswith(b"17") else op.key


class OtherDatabase(Resp):
    name = "resp-database"
    database = 5

    def __init__(self, bed: Testbed, node: str) -> None:
        super().__init__(bed, node)
        try:
            self.send(encode(b"SELECT", b"%d" % self.database))
            line = self.take_line()
            if line != b"+OK":  # a node that has not joined yet may not know that all members have databases
                raise ConnectionError(f"SELECT was answered {line[:200]!r}")
        except OSError:
            self.close()
            raise


class Members(Resp):
    """A member has no value, so TOUCH stands for the question whether it is there."""

    name = "resp-set"
    is_collection = True
    COMMANDS = {Kind.ADD: b"SADD", Kind.DELETE: b"SREM", Kind.TOUCH: b"SISMEMBER"}
    kinds = frozenset(COMMANDS)

    def compose(self, op: Op) -> bytes:
        return encode(self.COMMANDS[op.kind], prefix_of(op.key), member_of(op))

    def record(self, op: Op, line: bytes) -> None:
        if op.kind is Kind.ADD and line in (b":0", b":1"):
            op.complete_store(line == b":1")
        else:
            super().record(op, line)


class Scores(OtherDatabase):
    """A member's score is the serial of its write, or its count."""

    name = "resp-sorted-set"
    is_collection = True
    database = 9
    kinds = frozenset({Kind.GET, Kind.SET, Kind.ADD, Kind.REPLACE, Kind.DELETE, Kind.RESET, Kind.INCR, Kind.COUNT})

    def compose(self, op: Op) -> bytes:
        key, member = prefix_of(op.key), member_of(op)
        if op.kind in (Kind.GET, Kind.COUNT, Kind.DELETE):
            return encode(b"ZREM" if op.kind is Kind.DELETE else b"ZSCORE", key, member)
        if op.kind is Kind.INCR:
            return encode(b"ZINCRBY", key, b"1", member)
        score = 0 if op.kind is Kind.RESET else op.serial
        return encode(b"ZADD", key, *CONDITIONS.get(op.kind, []), b"CH", b"%d" % score, member)

    def record(self, op: Op, line: bytes) -> None:
        if record_error(op, line):
            return
        if op.kind in (Kind.GET, Kind.COUNT, Kind.INCR) and line.startswith(b"$"):
            op.result = None if line == b"$-1" else int(self.take_body(int(line[1:])))
            op.complete(op.result is not None)
        elif line not in (b":0", b":1"):
            raise BadReply(f"{op.kind.name} {op.key!r} was answered {line[:200]!r}")
        elif op.kind is Kind.DELETE:
            op.complete(line == b":1")
        else:
            op.complete_store(line == b":1" or op.kind is Kind.RESET)
