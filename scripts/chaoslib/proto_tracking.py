"""A Redis client that keeps what it has read until the node invalidates it (CLIENT TRACKING)."""
from connection import Refusal
from history import BadReply, Op
from proto_resp import ERRORS, Resp, encode
from testbed import Testbed


class Tracking(Resp):
    name = "resp-tracking"

    def __init__(self, bed: Testbed, node: str) -> None:
        super().__init__(bed, node)
        self.cached: dict[bytes, Op] = {}  # the read that fetched each key
        self.pending: set[bytes] = set()  # keys that are being read and were not invalidated meanwhile
        try:
            self.send(encode(b"HELLO", b"3") + encode(b"CLIENT", b"TRACKING", b"ON"))
            self.take_strings(self.take_line())
            if (line := self.take_reply_line()).startswith(tuple(ERRORS)):
                raise Refusal(line.decode())
        except OSError:
            self.close()
            raise
        if line != b"+OK":
            raise BadReply(f"CLIENT TRACKING ON was answered {line!r}")

    def execute(self, ops: list[Op]) -> None:
        self.pending = {op.key for op in ops}
        super().execute(ops)
        self.cached.update((op.key, op) for op in ops if op.hit and op.key in self.pending)

    def take_invalidations(self) -> None:
        self.send(encode(b"PING"))
        self.take_reply_line()

    def take_reply_line(self) -> bytes:
        while (line := self.take_line()).startswith(b">"):
            _, *keys = self.take_strings(line)
            for key in keys or [*self.cached, *self.pending]:  # a message without keys invalidates everything
                self.cached.pop(key, None)
                self.pending.discard(key)
        return line
