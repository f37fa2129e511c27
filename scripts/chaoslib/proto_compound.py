"""Redis clients whose commands cover more than one value: hashes, MGET and MSET, SCAN, FLUSHALL and RENAME."""
import contextlib
import itertools
import time

from connection import Connection, Refusal, stamp_end
from history import BadReply, Kind, Op, parse_value
from proto_resp import Resp, encode
from testbed import Testbed


def prefix_of(key: bytes) -> bytes:
    """All keys of a load have the same prefix."""
    return key[:key.rindex(b":") + 1]


class Fields(Resp):
    """Keeps all keys of a load as the fields of one hash."""

    name = "resp-hash"
    is_collection = True
    COMMANDS = {Kind.GET: b"HGET", Kind.COUNT: b"HGET", Kind.DELETE: b"HDEL", Kind.INCR: b"HINCRBY",
                Kind.SET: b"HSET", Kind.RESET: b"HSET"}
    kinds = frozenset(COMMANDS)

    def compose(self, op: Op) -> bytes:
        command = self.COMMANDS[op.kind]
        arguments = [op.value()] if command == b"HSET" else [b"1"] if op.kind is Kind.INCR else []
        return encode(command, prefix_of(op.key), op.key, *arguments)

    def record(self, op: Op, line: bytes) -> None:
        if self.COMMANDS[op.kind] == b"HSET" and line in (b":0", b":1"):
            op.complete()
        else:
            super().record(op, line)


class DatedFields(Fields):
    """Its fields expire after the round. Each batch adds one that expires at once, so that purges meet the faults."""

    name = "resp-hash-dated"
    CONDITIONS: dict[Kind, list[bytes]] = {Kind.SET: [], Kind.ADD: [b"FNX"], Kind.REPLACE: [b"FXX"]}
    kinds = frozenset({Kind.GET, Kind.DELETE, *CONDITIONS})

    def execute(self, ops: list[Op]) -> None:
        for op in ops[:1]:
            with contextlib.suppress(Refusal):
                self.call(b"HSETEX", prefix_of(op.key), b"PX", b"30", b"FIELDS", b"1", op.key + b" brief", b"")
        super().execute(ops)

    def compose(self, op: Op) -> bytes:
        if op.kind not in self.CONDITIONS:
            return super().compose(op)
        return encode(b"HSETEX", prefix_of(op.key), *self.CONDITIONS[op.kind], b"EX", b"3600", b"FIELDS", b"1", op.key,
                      op.value())

    def record(self, op: Op, line: bytes) -> None:
        if op.kind in self.CONDITIONS and line in (b":0", b":1"):
            op.complete_store(line == b":1")
        else:
            Resp.record(self, op, line)


def parse_fields(words: list[bytes]) -> dict[bytes, bytes]:
    fields = dict(zip(words[::2], words[1::2]))
    if 2 * len(fields) != len(words):
        raise BadReply(f"{len(words) // 2} fields have only {len(fields)} names")
    for name, value in fields.items():
        parse_value(name, value)
    return fields


class FieldScan(Resp):
    """Reads a field by an HSCAN of all fields whose names differ from it only in the last character."""

    name = "resp-hash-scan"
    kinds = frozenset({Kind.GET})

    def execute(self, ops: list[Op]) -> None:
        for op in ops:
            cursor, words = b"", []
            while cursor != b"0":
                cursor, more = self.call(b"HSCAN", prefix_of(op.key), cursor or b"0", b"MATCH", op.key[:-1] + b"?",
                                         b"COUNT", b"40")
                words += more
            if any(name[:-1] != op.key[:-1] for name in words[::2]):
                raise BadReply(f"HSCAN for {op.key!r} returned the fields {words[::2]}")
            op.complete_value(dict(zip(words[::2], words[1::2])).get(op.key))
            stamp_end(op)


class AllFields(Resp):
    """Reads the fields of a batch by one HGETALL."""

    name = "resp-hash-all"
    kinds = frozenset({Kind.GET})
    needs_healthy_cluster = True

    def execute(self, ops: list[Op]) -> None:
        fields = parse_fields(self.call(b"HGETALL", prefix_of(ops[0].key))) if ops else {}
        for op in ops:
            op.complete_value(fields.get(op.key))
            stamp_end(op)


class MultiKey(Resp):
    """Sends neighbouring reads as one MGET, and neighbouring writes as one MSET."""

    name = "resp-multi-key"
    kinds = frozenset({Kind.GET, Kind.SET})

    def execute(self, ops: list[Op]) -> None:
        for kind, neighbours in itertools.groupby(ops, lambda op: op.kind):
            group = list(neighbours)
            if kind is Kind.GET:
                self.send(encode(b"MGET", *(op.key for op in group)))
            else:
                self.send(encode(b"MSET", *(word for op in group for word in (op.key, op.value()))))
            line = self.take_line()
            for op in group:
                self.record(op, self.take_line() if line == b"*%d" % len(group) else line)
                stamp_end(op)


class Scan(Resp):
    """Finds out by one whole SCAN whether the keys exist. It learns no values."""

    name = "resp-scan"
    kinds = frozenset({Kind.GET})

    def execute(self, ops: list[Op]) -> None:
        listed = set(self.scan(prefix_of(ops[0].key) + b"*"))
        for op in ops:
            op.complete(op.key in listed)
            stamp_end(op)


class Flushing(Resp):
    name = "resp-flush"
    kinds = frozenset({Kind.FLUSH})
    needs_all_keys = True
    needs_healthy_cluster = True

    def compose(self, op: Op) -> bytes:
        return encode(b"FLUSHALL")

    def record(self, op: Op, line: bytes) -> None:
        if line == b"+OK":
            op.complete()
        else:
            super().record(op, line)


class Renaming(Resp):
    """One connection of Racing."""

    def compose(self, op: Op) -> bytes:
        return encode(b"RENAME", op.key, op.target) if op.kind is Kind.RENAME else super().compose(op)

    def record(self, op: Op, line: bytes) -> None:
        if op.kind is Kind.RENAME and line in (b"+OK", b"-ERR no such key"):
            op.complete(line == b"+OK")
        else:
            super().record(op, line)


class Racing(Connection):
    """Sends the first operation alone, and then all others at once, each on a connection of its own."""

    name = "resp-rename"
    kinds = frozenset({Kind.SET, Kind.RENAME})

    def __init__(self, bed: Testbed, node: str) -> None:
        self.bed, self.first = bed, bed.nodes.index(node)
        self.connections: list[Renaming] = []

    def execute(self, ops: list[Op]) -> None:
        while len(self.connections) < len(ops) - 1:
            node = self.bed.nodes[(self.first + len(self.connections)) % len(self.bed.nodes)]
            self.connections.append(Renaming(self.bed, node))
        self.connections[0].execute(ops[:1])
        racers = list(zip(self.connections, ops[1:]))
        for connection, op in racers:
            op.start = time.monotonic()
            connection.send(connection.compose(op))
        for connection, op in racers:
            connection.read_reply(op)
            stamp_end(op)

    def close(self) -> None:
        for connection in self.connections:
            connection.close()
