"""memcached clients: the text and the binary protocol."""
import struct

from connection import Stream
from history import LONG_TTL_S, READS, STORES, BadReply, Kind, Op, Outcome

PORT = 11211


class Text(Stream):
    name = "memcached-text"
    port = PORT
    LINES = {
        Kind.GET: b"get %s\r\n",
        Kind.COUNT: b"get %s\r\n",
        Kind.INCR: b"incr %s 1\r\n",
        Kind.DELETE: b"delete %s\r\n",
        Kind.EXPIRE_NOW: b"touch %s -1\r\n",
        Kind.TOUCH: b"touch %%s %d\r\n" % LONG_TTL_S,
    }
    HITS = {Kind.DELETE: b"DELETED", Kind.EXPIRE_NOW: b"TOUCHED", Kind.TOUCH: b"TOUCHED"}
    ERRORS = {
        **dict.fromkeys((b"busy", b"owner_dead", b"stale_epoch", b"no_quorum", b"not_all_in_sync"), Outcome.REFUSED),
        b"owner_timeout": Outcome.UNKNOWN,
        b"outcome_unknown": Outcome.UNKNOWN,
        b"out of memory storing object": Outcome.NO_MEMORY,
        b"out of memory writing response": Outcome.UNKNOWN,
    }

    def compose(self, op: Op) -> bytes:
        if op.kind in self.LINES:
            return self.LINES[op.kind] % op.key
        value, command = op.value(), {Kind.ADD: b"add", Kind.REPLACE: b"replace"}.get(op.kind, b"set")
        return b"%s %s 0 %d %d\r\n%s\r\n" % (command, op.key, op.ttl_s, len(value), value)

    def read_reply(self, op: Op) -> None:
        line = self.take_line()
        error = line.partition(b":")[0].removeprefix(b"SERVER_ERROR ")
        if error in self.ERRORS:
            op.fail(self.ERRORS[error], line.decode())
        elif op.kind in READS and line == b"END":
            op.complete_value(None)
        elif op.kind in READS and line.startswith(b"VALUE %s " % op.key):
            value = self.take_body(int(line.split()[3]))
            if self.take_line() != b"END":
                raise BadReply(f"no END after the value of {op.key!r}")
            op.complete_value(value)
        elif (op.kind in STORES or op.kind is Kind.RESET) and line in (b"STORED", b"NOT_STORED"):
            op.complete_store(line == b"STORED")
        elif op.kind is Kind.INCR and (line.isdigit() or line == b"NOT_FOUND"):
            op.complete_value(line if line.isdigit() else None)
        elif op.kind in self.HITS and line in (self.HITS[op.kind], b"NOT_FOUND"):
            op.complete(line != b"NOT_FOUND")
        else:
            raise BadReply(f"{op.kind.name} {op.key!r} was answered {line[:200]!r}")


class Binary(Stream):
    name = "memcached-binary"
    port = PORT
    kinds = frozenset(Kind) - {Kind.EXPIRE_NOW}
    HEADER = struct.Struct(">BBHBBHIIQ")
    OPCODES = {Kind.GET: 0, Kind.COUNT: 0, Kind.SET: 1, Kind.RESET: 1, Kind.ADD: 2, Kind.REPLACE: 3, Kind.DELETE: 4,
               Kind.INCR: 5, Kind.TOUCH: 0x1c}
    EXTRAS = {Kind.INCR: struct.pack(">QQI", 1, 0, 0xffffffff), Kind.TOUCH: struct.pack(">I", LONG_TTL_S)}
    OK, NOT_FOUND, EXISTS = 0, 1, 2
    ERRORS = {0x82: Outcome.NO_MEMORY, 0x85: Outcome.REFUSED, 0x86: Outcome.UNKNOWN}

    def compose(self, op: Op) -> bytes:
        extras, value = self.EXTRAS.get(op.kind, b""), b""
        if op.kind in STORES or op.kind is Kind.RESET:
            extras, value = struct.pack(">II", 0, op.ttl_s), op.value()
        body = extras + op.key + value
        return self.HEADER.pack(0x80, self.OPCODES[op.kind], len(op.key), len(extras), 0, 0, len(body),
                                op.serial & 0xffffffff, 0) + body

    def read_reply(self, op: Op) -> None:
        magic, opcode, _, extras_len, _, status, length, opaque, _ = self.HEADER.unpack(self.take(self.HEADER.size))
        if (magic, opcode, opaque) != (0x81, self.OPCODES[op.kind], op.serial & 0xffffffff):
            raise BadReply(f"{op.kind.name} {op.key!r} got the reply to another request")
        value, ok = self.take(length)[extras_len:], status == self.OK
        if status in self.ERRORS:
            op.fail(self.ERRORS[status], value.decode())
        elif not ok and status != (self.EXISTS if op.kind is Kind.ADD else self.NOT_FOUND):
            raise BadReply(f"{op.kind.name} {op.key!r} was answered with status {status:#x}: {value[:200]!r}")
        elif op.kind in READS:
            op.complete_value(value if ok else None)
        elif op.kind is Kind.INCR:
            op.complete_value(b"%d" % int.from_bytes(value, "big") if ok else None)
        elif op.kind in STORES or op.kind is Kind.RESET:
            op.complete_store(ok)
        else:
            op.complete(ok)
