"""Redis clients that publish, and that subscribe. A message begins with the serial of its operation."""
from connection import Refusal
from history import BadReply, Kind, Op, serials
from proto_resp import ERRORS, Resp, encode, record_error
from testbed import Testbed

CHANNEL = b"news"
SCRIPT = b"return redis.call('PUBLISH', ARGV[1], ARGV[2])"


def message_of(serial: int) -> bytes:
    """Some are so large that they cross to other nodes in parts."""
    return b"%d " % serial * (200_000 if serial % 61 == 0 else 1)


class Publishing(Resp):
    name = "resp-publish"
    kinds = frozenset({Kind.PUBLISH})

    def __init__(self, bed: Testbed, node: str) -> None:
        self.process, self.number = bed.current[node], next(serials)
        super().__init__(bed, node)

    def compose(self, op: Op) -> bytes:
        op.connection, op.process = self.number, self.process
        if op.serial % 4 == 0:
            return encode(b"EVAL", SCRIPT, b"1", op.key, CHANNEL, message_of(op.serial))
        return encode(b"PUBLISH", CHANNEL, message_of(op.serial))

    def read_reply(self, op: Op) -> None:
        line = self.take_line()
        if record_error(op, line):
            return
        if not line.startswith(b":"):
            raise BadReply(f"PUBLISH was answered {line[:200]!r}")
        op.complete()


class Subscribing(Resp):
    """Each operation collects the messages that have arrived before the reply to a PING."""

    name = "resp-subscribe"
    kinds = frozenset({Kind.LISTEN})

    def __init__(self, bed: Testbed, node: str) -> None:
        super().__init__(bed, node)
        self.number = next(serials)
        try:
            self.send(encode(b"SUBSCRIBE", CHANNEL))
            line = self.take_line()
            if line.startswith(tuple(ERRORS)):
                raise Refusal(line.decode())
            self.take_tree(line)
        except OSError:
            self.close()
            raise

    def compose(self, op: Op) -> bytes:
        op.connection = self.number
        return encode(b"PING")

    def read_reply(self, op: Op) -> None:
        while (push := self.take_tree(self.take_line()))[0] == b"message":
            serial = int(push[2][:30].split()[0])
            if push[2] != message_of(serial):
                raise BadReply(f"message {serial} is damaged")
            op.elements += (serial,)
        op.complete()
