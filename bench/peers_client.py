"""The clients of `bench/run peers` for what redis-benchmark cannot do: storing given keys, traces, memcached's text."""
from __future__ import annotations

import contextlib
import re
import selectors
import socket
import time
from collections.abc import Iterable, Sequence

from harness import BenchError

KEY = b"key:%012d"  # 16 bytes, and the keys that redis-benchmark uses
STORE_BYTES = 200000  # of one batch of SETs
# A full memcached refuses a SET if it finds no item to evict at the moment.
MEMCACHED_FULL = b"SERVER_ERROR out of memory storing object\r\n"


def command(*words: object) -> bytes:
    encoded = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(encoded) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in encoded)


class Client:
    """One connection. Requests and replies are separate steps, so that several servers can work at the same time."""

    stored = b""  # the reply to a SET

    def __init__(self, name: str, connection: socket.socket) -> None:
        self.name, self.connection = name, connection

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.connection.close()

    def unexpected(self, reply: bytes | bytearray) -> BenchError:
        error = re.search(rb"(?m)^(-|[A-Z_]*ERROR).*", reply)
        return BenchError(f"unexpected reply from {self.name}: {bytes(error[0] if error else reply)[:100]!r}")

    def receive(self, end: bytes, lines: int = 0) -> bytes:
        """Reads until the reply ends with `end` and has at least `lines` lines."""
        reply = b""
        while not reply.endswith(end) or (lines and reply.count(b"\n") < lines):
            try:
                more = self.connection.recv(1 << 18)
            except OSError as error:
                raise BenchError(f"no complete reply from {self.name} ({error}) after {reply[-100:]!r}") from None
            if not more:
                raise BenchError(f"{self.name} closed the connection after {reply[-100:]!r}")
            reply += more
        return reply

    def sets(self, keys: Iterable[bytes], value: bytes) -> bytes:
        raise NotImplementedError

    def multiget(self, keys: Sequence[bytes]) -> bytes:
        raise NotImplementedError

    def receive_misses(self, sets: int, keys: Sequence[bytes], value: bytes) -> list[bytes]:
        """Reads the replies to `sets` SETs and a multiget(), in which every hit must have `value`."""
        raise NotImplementedError

    def item_count(self) -> int:
        raise NotImplementedError

    def receive_after_sets(self, sets: int, end: bytes) -> bytes:
        """Reads up to `end`, and returns what follows the replies to `sets` SETs."""
        reply = self.receive(end).replace(MEMCACHED_FULL, self.stored)  # the key then misses again
        if not reply.startswith(self.stored * sets):
            raise self.unexpected(reply)
        return reply[len(self.stored) * sets:]

    def store(self, count: int, value_len: int) -> None:
        """Stores the keys numbered from 0 to `count` - 1."""
        step, value = 1 + STORE_BYTES // (value_len + 50), b"v" * value_len
        for first in range(0, count, step):
            numbers = range(first, min(count, first + step))
            self.connection.sendall(self.sets([KEY % number for number in numbers], value))
            if (reply := self.receive(b"\n", len(numbers))) != self.stored * len(numbers):
                raise self.unexpected(reply)


class RespClient(Client):
    stored = b"+OK\r\n"

    def __enter__(self) -> RespClient:
        return self

    def ask(self, *words: object) -> bytes:
        """The raw reply to a command that returns a line, a number or a string."""
        self.connection.sendall(command(*words))
        reply = self.receive(b"\n")
        while (head := re.match(rb"\$(\d+)\r\n", reply)) and len(reply) < head.end() + int(head[1]) + 2:
            reply += self.receive(b"\n")
        return reply

    def call(self, *words: object) -> bytes:
        """Like ask(), but an error reply ends the benchmark."""
        if (reply := self.ask(*words)).startswith(b"-"):
            raise self.unexpected(reply)
        return reply

    def sets(self, keys: Iterable[bytes], value: bytes) -> bytes:
        tail = b"\r\n$%d\r\n%s\r\n" % (len(value), value)
        return b"".join([b"*3\r\n$3\r\nSET\r\n$16\r\n" + key + tail for key in keys])

    def multiget(self, keys: Sequence[bytes]) -> bytes:
        return b"*%d\r\n$4\r\nMGET\r\n$16\r\n%s\r\nPING\r\n" % (len(keys) + 1, b"\r\n$16\r\n".join(keys))

    def receive_misses(self, sets: int, keys: Sequence[bytes], value: bytes) -> list[bytes]:
        reply = self.receive_after_sets(sets, b"+PONG\r\n")
        values = reply.partition(b"\n")[2].removesuffix(b"+PONG\r\n")
        missed = values.replace(b"$%d\r\n%s\r\n" % (len(value), value), b"\0").replace(b"$-1\r\n", b"\1")
        if len(missed) != len(keys):
            raise self.unexpected(reply)
        return [key for key, miss in zip(keys, missed) if miss]

    def item_count(self) -> int:
        return int(self.call("DBSIZE")[1:])


class TextClient(Client):
    stored = b"STORED\r\n"

    def sets(self, keys: Iterable[bytes], value: bytes) -> bytes:
        tail = b" 0 0 %d\r\n%s\r\n" % (len(value), value)
        return b"".join([b"set " + key + tail for key in keys])

    def multiget(self, keys: Sequence[bytes]) -> bytes:
        return b"get %s\r\n" % b" ".join(keys)

    def receive_misses(self, sets: int, keys: Sequence[bytes], value: bytes) -> list[bytes]:
        reply = self.receive_after_sets(sets, b"END\r\n")
        *hits, rest = reply.replace(b"VALUE ", b"").split(b" 0 %d\r\n%s\r\n" % (len(value), value))
        if rest != b"END\r\n":
            raise self.unexpected(reply)
        found = set(hits)
        return [key for key in keys if key not in found]

    def item_count(self) -> int:
        self.connection.sendall(b"stats\r\n")
        return int(re.findall(rb"STAT curr_items (\d+)", self.receive(b"END\r\n"))[0])


class Exchange:
    """A pipeline of memcached commands that one connection repeats, and the reply that it must get each time."""

    def __init__(self, client: TextClient, op: str, keys: Sequence[bytes], value: bytes) -> None:
        self.client, self.connection = client, client.connection
        if op == "SET":
            request, self.expected = client.sets(keys, value), client.stored * len(keys)
        else:
            request = b"".join(client.multiget([key]) for key in keys)
            self.expected = b"".join(b"VALUE %s 0 %d\r\n%s\r\nEND\r\n" % (key, len(value), value) for key in keys)
        self.request, self.reply = memoryview(request), bytearray(len(self.expected))
        self.sent = self.received = 0

    def send(self) -> int:
        """Returns the event to wait for next."""
        with contextlib.suppress(BlockingIOError):
            self.sent += self.connection.send(self.request[self.sent:])
        return selectors.EVENT_READ if self.sent == len(self.request) else selectors.EVENT_WRITE

    def receive(self) -> bool:
        """Returns whether the reply is complete."""
        count = self.connection.recv_into(memoryview(self.reply)[self.received:])
        self.received += count
        if count and self.received < len(self.reply):
            return False
        if not count or self.reply != self.expected:
            raise self.client.unexpected(self.reply[:self.received])
        self.sent = self.received = 0
        return True


def repeat_exchanges(exchanges: Sequence[Exchange], count: int, timeout_s: float) -> float:
    """Runs all connections in a closed loop until `count` pipelines are answered, and returns the seconds."""
    unsent, begun = count - len(exchanges), time.monotonic()
    with selectors.DefaultSelector() as selector:
        for exchange in exchanges:
            exchange.connection.setblocking(False)
            selector.register(exchange.connection, exchange.send(), exchange)
        while selector.get_map():
            if not (ready := selector.select(timeout_s)):
                exchange = next(iter(selector.get_map().values())).data
                raise exchange.client.unexpected(exchange.reply[:exchange.received])
            for key, events in ready:
                exchange = key.data
                if events & selectors.EVENT_READ:
                    if not exchange.receive():
                        continue
                    if (unsent := unsent - 1) < 0:
                        selector.unregister(exchange.connection)
                        continue
                selector.modify(exchange.connection, exchange.send(), exchange)
    return time.monotonic() - begun
