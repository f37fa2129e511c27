"""Open-loop Redis clients that write at a fixed rate, and track which values each key may hold."""
import binascii
import collections
import itertools
import select
import socket
import threading
import time
from collections.abc import Sequence

import loads
from rack import Lab

CONNECTIONS = 16
KEYS = 128  # per connection
VALUE_LEN = 4000
IN_FLIGHT_MAX = 64  # a connection with this many unanswered writes skips its turn
TIMEOUT_S = 30  # for the last replies


class Stream:
    """One connection and its keys."""

    def __init__(self, connection: socket.socket, keys: list[bytes]) -> None:
        self.connection, self.keys = connection, itertools.cycle(keys)
        self.waiting: collections.deque[tuple[bytes, bytes]] = collections.deque()
        self.unsent, self.unread = bytearray(), b""


class Flood(threading.Thread):
    """A thread that writes keys of the given slots through the given nodes."""

    def __init__(self, lab: Lab, nodes: Sequence[str], slots: set[int], bytes_per_s: float) -> None:
        super().__init__(daemon=True)
        self.bytes_per_s, self.ending = bytes_per_s, threading.Event()
        self.acknowledged, self.refused = 0, 0  # bytes; writes
        self.may_be: dict[bytes, set[bytes | None]] = {}
        self.wrong: Exception | None = None
        keys = (key for key in (b"flood:%d" % i for i in itertools.count())
                if binascii.crc_hqx(key, 0) % 16384 in slots)
        self.streams: list[Stream] = []
        for i in range(CONNECTIONS):
            connection = lab.socket(kind=socket.SOCK_STREAM)
            connection.settimeout(loads.TCP_TIMEOUT)
            connection.connect((lab.address(nodes[i % len(nodes)]), loads.RedisLoad.port))
            connection.setblocking(False)
            self.streams.append(Stream(connection, list(itertools.islice(keys, KEYS))))

    def offer(self, number: int) -> None:
        stream = self.streams[number % CONNECTIONS]
        if len(stream.waiting) < IN_FLIGHT_MAX:
            key, value = next(stream.keys), (b"%d" % number).ljust(VALUE_LEN)
            stream.waiting.append((key, value))
            stream.unsent += b"*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n" % (len(key), key, len(value), value)

    def read(self, stream: Stream) -> None:
        got = stream.connection.recv(65536)
        if not got:
            raise ConnectionError("a node closed the connection")
        *answers, stream.unread = (stream.unread + got).split(b"\r\n")
        for answer in answers:
            key, value = stream.waiting.popleft()
            if answer == b"+OK":
                self.may_be[key] = {value}
                self.acknowledged += len(value)
            else:
                self.may_be.setdefault(key, {None}).add(value)
                self.refused += 1

    def exchange(self) -> None:
        by_socket = {stream.connection: stream for stream in self.streams}
        sending = [stream.connection for stream in self.streams if stream.unsent]
        readable, writable, _ = select.select(by_socket, sending, [], 0.005)
        for stream in map(by_socket.__getitem__, writable):
            del stream.unsent[:stream.connection.send(stream.unsent)]
        for connection in readable:
            self.read(by_socket[connection])

    def run(self) -> None:
        begin, offered = time.monotonic(), 0
        try:
            while not self.ending.is_set():
                while offered * VALUE_LEN < (time.monotonic() - begin) * self.bytes_per_s:
                    self.offer(offered)
                    offered += 1
                self.exchange()
            until = time.monotonic() + TIMEOUT_S
            while any(stream.waiting for stream in self.streams):
                if time.monotonic() > until:
                    raise TimeoutError(f"replies are missing after {TIMEOUT_S} s")
                self.exchange()
        except OSError as problem:  # reported by the main thread
            self.wrong = problem

    def end(self) -> None:
        self.ending.set()
        self.join()
        for stream in self.streams:
            stream.connection.close()
