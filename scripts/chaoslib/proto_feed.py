"""A Redis client that adds to streams, and consumes them in a group."""
from typing import Any

from history import BadReply, Entry, Kind, Op
from proto_resp import Resp, encode, record_error
from testbed import Testbed

GROUP = b"workers"
# One step, so that the entries, the group's position and its pending entries agree.
AUDIT = b"""local groups = redis.pcall('XINFO', 'GROUPS', KEYS[1])
if groups.err or #groups == 0 then return {redis.call('XRANGE', KEYS[1], '-', '+'), '0-0', {}} end
return {redis.call('XRANGE', KEYS[1], '-', '+'), groups[1][8],
  redis.call('XPENDING', KEYS[1], ARGV[1], '-', '+', 1e9)}"""
CREATE = b"return type(redis.pcall('XGROUP', 'CREATE', KEYS[1], ARGV[1], 0, 'MKSTREAM'))"


def id_of(text: bytes) -> tuple[int, int]:
    ms, sequence = text.split(b"-")
    return int(ms), int(sequence)


def text_of(serial: int) -> bytes:
    """A few entries need overflow pages."""
    return (b"%d " % serial * 40_000)[:100_000 if serial % 211 == 0 else serial % 700]


def entries_of(listed: Any) -> tuple[Entry, ...]:
    if any(fields[3] != text_of(int(fields[1])) for _, fields in listed):
        raise BadReply("an entry of a stream is damaged")
    return tuple(Entry(id_of(name), int(fields[1])) for name, fields in listed)


class Feeding(Resp):
    """An entry has the serial of the operation that added it. An ACK takes what this connection was delivered."""

    name = "resp-stream"
    kinds = frozenset({Kind.JOIN, Kind.APPEND, Kind.CONSUME, Kind.ACK, Kind.CLAIM, Kind.AUDIT})

    def __init__(self, bed: Testbed, node: str) -> None:
        super().__init__(bed, node)
        self.delivered: dict[bytes, tuple[Entry, ...]] = {}

    def compose(self, op: Op) -> bytes:
        consumer = b"c%d" % (op.serial % 3)
        if op.kind is Kind.APPEND:
            return encode(b"XADD", op.key, b"*", b"serial", b"%d" % op.serial, b"text", text_of(op.serial))
        if op.kind is Kind.CONSUME:
            return encode(b"XREADGROUP", b"GROUP", GROUP, consumer, b"COUNT", b"4", b"BLOCK",
                          b"%d" % (1 + op.serial % 300), b"STREAMS", op.key, b">")
        if op.kind is Kind.ACK:
            op.entries = self.delivered.pop(op.key, ())
            return encode(b"XACK", op.key, GROUP, b"0-1", *[b"%d-%d" % entry.id for entry in op.entries])
        if op.kind is Kind.CLAIM:
            return encode(b"XAUTOCLAIM", op.key, GROUP, consumer, b"500", b"0", b"COUNT", b"20")
        return encode(b"EVAL", CREATE if op.kind is Kind.JOIN else AUDIT, b"1", op.key, GROUP)

    def read_reply(self, op: Op) -> None:
        line = self.take_line()
        if record_error(op, line):
            return
        if line.startswith(b"-NOGROUP"):  # the stream was evicted, which the check has to allow
            op.complete(False)
            return
        if line.startswith(b"-"):
            raise BadReply(f"{op.kind.name} was answered {line[:200]!r}")
        reply: Any = None if line == b"*-1" else self.take_tree(line)
        if op.kind is Kind.APPEND:
            op.entries = (Entry(id_of(reply), op.serial),)
        elif op.kind in (Kind.CONSUME, Kind.CLAIM) and reply:
            op.entries = entries_of(reply[0][1] if op.kind is Kind.CONSUME else reply[1])
            self.delivered[op.key] = self.delivered.get(op.key, ()) + op.entries
        elif op.kind is Kind.AUDIT:
            pending = {id_of(name) for name, *_ in reply[2]}
            op.entries = tuple(entry._replace(is_open=entry.id in pending or entry.id > id_of(reply[1]))
                               for entry in entries_of(reply[0]))
        op.complete()
