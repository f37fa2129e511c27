"""The interface of all protocol clients, and the TCP connection under RESP and memcached."""
import abc
import select
import socket
import struct
import time

from history import BadReply, Kind, Op, Outcome
from testbed import Testbed

CONNECT_TIMEOUT_S = 1.5
TIMEOUT_S = 5  # without progress; longer than a failover


class Refusal(ConnectionError):
    """An error reply that has to be expected under faults, and after which the client tries another node."""


class Connection(abc.ABC):
    """A client's connection to one node. The calling thread must be in the lab's client namespace."""

    name: str
    # The operations that the protocol has.
    kinds = frozenset(Kind) - {Kind.FLUSH, Kind.RENAME, Kind.PUSH, Kind.POP, Kind.LIST, Kind.PUBLISH, Kind.LISTEN}
    depth_max = 1 << 30  # operations in one call of execute()
    # True if it succeeds only while all nodes are healthy, which may never be the case during the faults.
    needs_healthy_cluster = False
    is_collection = False  # it keeps all keys of a load as the elements of one collection

    @abc.abstractmethod
    def __init__(self, bed: Testbed, node: str) -> None:
        """Raises OSError if the node cannot be reached."""

    @abc.abstractmethod
    def execute(self, ops: list[Op]) -> None:
        """Sends the operations and records their replies. After an OSError those without a reply remain unknown."""

    @abc.abstractmethod
    def close(self) -> None:
        pass


def stamp_end(op: Op) -> None:
    """Called when the reply has been recorded."""
    if op.outcome in (Outcome.DONE, Outcome.REFUSED):
        op.end = time.monotonic()


class Stream(Connection):
    """A pipeline over TCP, whose commands take effect and are answered in order."""

    port: int

    def __init__(self, bed: Testbed, node: str) -> None:
        self.socket = socket.create_connection((bed.lab.address(node), self.port), CONNECT_TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # Closing resets the connection, so that the kernel does not keep sending abandoned requests.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.socket.settimeout(TIMEOUT_S)
        self.input = bytearray()

    @abc.abstractmethod
    def compose(self, op: Op) -> bytes:
        pass

    @abc.abstractmethod
    def read_reply(self, op: Op) -> None:
        pass

    def execute(self, ops: list[Op]) -> None:
        self.send(b"".join(map(self.compose, ops)))
        for op in ops:
            self.read_reply(op)
            stamp_end(op)

    def close(self) -> None:
        self.socket.close()

    def send(self, data: bytes) -> None:
        """Also receives, because a node stops reading from a client that does not read its replies."""
        rest = memoryview(data)
        while rest:
            readable, writable, _ = select.select([self.socket], [self.socket], [], TIMEOUT_S)
            if readable:
                self.receive()
            elif writable:
                rest = rest[self.socket.send(rest):]
            else:
                raise TimeoutError("the node accepts no more requests")

    def receive(self) -> None:
        data = self.socket.recv(1 << 18)
        if not data:
            raise ConnectionError("the node closed the connection")
        self.input += data

    def take(self, count: int) -> bytes:
        while len(self.input) < count:
            self.receive()
        data = bytes(self.input[:count])
        del self.input[:count]
        return data

    def take_line(self) -> bytes:
        while (length := self.input.find(b"\r\n")) < 0:
            self.receive()
        return self.take(length + 2)[:-2]

    def take_body(self, count: int) -> bytes:
        body = self.take(count)
        if self.take(2) != b"\r\n":
            raise BadReply(f"no line end after a value of {count} bytes")
        return body
