"""A Redis client."""
from typing import Any

import users
from connection import Refusal, Stream
from history import LONG_TTL_S, READS, STORES, BadReply, Kind, Op, Outcome
from testbed import Testbed

ERRORS = {
    b"-TRYAGAIN ": Outcome.REFUSED,
    b"-ERR unavailable: ": Outcome.REFUSED,
    b"-CLUSTERDOWN ": Outcome.REFUSED,
    b"-NOREPLICAS ": Outcome.REFUSED,
    b"-OOM ": Outcome.NO_MEMORY,
    b"-ERR the key's owner did not answer in time": Outcome.UNKNOWN,
    b"-ERR partly executed ": Outcome.UNKNOWN,
    b"-ERR some nodes did not take part": Outcome.UNKNOWN,
    b"-ERR slots have changed their node during this scan": Outcome.REFUSED,
}
COMMANDS = {
    Kind.GET: (b"GET",),
    Kind.COUNT: (b"GET",),
    Kind.INCR: (b"INCR",),
    Kind.DELETE: (b"DEL",),
    Kind.EXPIRE_NOW: (b"EXPIRE", b"0"),
    Kind.TOUCH: (b"EXPIRE", b"%d" % LONG_TTL_S),
}
CONDITIONS = {Kind.ADD: [b"NX"], Kind.REPLACE: [b"XX"]}
SCAN_CALLS_MAX = 1000  # a listing starts again after each change of leaders


def encode(*words: bytes) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def record_error(op: Op, line: bytes) -> bool:
    """Returns whether the line is an error that a client has to expect under faults."""
    outcome = next((outcome for prefix, outcome in ERRORS.items() if line.startswith(prefix)), None)
    if outcome:
        op.fail(outcome, line.decode())
    return outcome is not None


class Resp(Stream):
    name = "resp"
    port = 6379
    needs_all_keys = False  # such a client stays `default`

    def __init__(self, bed: Testbed, node: str) -> None:
        super().__init__(bed, node)
        self.is_restricted = bed.shape.has_users and not self.needs_all_keys
        try:
            if self.is_restricted:
                self.log_in()
        except OSError:
            self.close()
            raise

    def log_in(self) -> None:
        self.send(encode(b"AUTH", users.NAME, users.PASSWORD))
        if (line := self.take_line()) != b"+OK":
            raise BadReply(f"AUTH was answered {line[:200]!r}")

    def compose(self, op: Op) -> bytes:
        if op.kind in COMMANDS:
            command, *arguments = COMMANDS[op.kind]
            return encode(command, op.target or op.key, *arguments)
        expiry = [b"EX", b"%d" % op.ttl_s] if op.ttl_s else []
        return encode(b"SET", op.target or op.key, op.value(), *CONDITIONS.get(op.kind, []), *expiry)

    def take_reply_line(self) -> bytes:
        return self.take_line()

    def read_reply(self, op: Op) -> None:
        self.record(op, self.take_reply_line())

    def record(self, op: Op, line: bytes) -> None:
        """Reads the rest of the reply that starts with this line."""
        is_null = line in (b"$-1", b"_")
        if record_error(op, line):
            return
        if op.kind in READS and (is_null or line.startswith(b"$")):
            op.complete_value(None if is_null else self.take_body(int(line[1:])))
        elif (op.kind in STORES or op.kind is Kind.RESET) and (is_null or line == b"+OK"):
            op.complete_store(not is_null)
        elif op.kind is Kind.INCR and line.startswith(b":"):
            op.complete_value(line[1:])
        elif op.kind in (Kind.DELETE, Kind.EXPIRE_NOW, Kind.TOUCH) and line in (b":0", b":1"):
            op.complete(line == b":1")
        else:
            raise BadReply(f"{op.kind.name} {op.key!r} was answered {line[:200]!r}")

    def call(self, *words: bytes) -> Any:
        """Returns the reply to one command."""
        self.send(encode(*words))
        line = self.take_line()
        if line.startswith(tuple(ERRORS)):
            raise Refusal(line.decode())
        return self.take_tree(line)

    def scan(self, pattern: bytes) -> list[bytes]:
        cursor, listed = b"0", []
        for _ in range(SCAN_CALLS_MAX):
            cursor, keys = self.call(b"SCAN", cursor, b"MATCH", pattern, b"COUNT", b"1000")
            listed += keys
            if cursor == b"0":
                return listed
        raise BadReply(f"SCAN has not ended after {SCAN_CALLS_MAX} calls")

    def take_tree(self, line: bytes) -> Any:
        """Reads the rest of the reply that starts with this line, which consists of numbers, strings and arrays."""
        if line.startswith(b":"):
            return int(line[1:])
        if line.startswith(b"$") and line != b"$-1":
            return self.take_body(int(line[1:]))
        if line.startswith(b"*") and line != b"*-1":
            return [self.take_tree(self.take_line()) for _ in range(int(line[1:]))]
        raise BadReply(f"unexpected reply {line[:200]!r}")

    def take_strings(self, line: bytes) -> list[bytes]:
        """Reads the rest of the reply that starts with this line, and returns its bulk strings."""
        if line.startswith(b"$") and line != b"$-1":
            return [self.take_body(int(line[1:]))]
        count = int(line[1:]) * (2 if line.startswith(b"%") else 1) if line.startswith((b"*", b">", b"%")) else 0
        return [string for _ in range(count) for string in self.take_strings(self.take_line())]
