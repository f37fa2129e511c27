"""Clients that know what their keys may hold, for runs in which anything may break: native, Redis and memcached.

Each writes, reads, counts and deletes keys of its own and remembers what a key may hold: the last
value, or nothing once it may have been evicted, or lost in a crash or with its slot; both values after a
write whose outcome it never learnt. Any other value ends it (`wrong`). With `kept`, nothing may be lost.
"""
import os
import random
import socket
import struct
import threading

import native
from resp_wire import encode

KEYS = 2000
SIZES = (0, 10, 100, 1000, 1300)
LARGE = (20_000, 200_000)  # over connections, now and then
PIPELINE = 16
TCP_TIMEOUT = 5.0


class Load(threading.Thread):
    """One client and what it knows of its keys."""

    def __init__(self, lab, number, seed, stop, node="n1"):
        super().__init__(daemon=True)
        self.lab, self.node, self.dice, self.stop, self.number = lab, node, random.Random(seed * 100 + number), stop, number
        self.may_be = {}  # key: set of values it may have; None is missing
        self.operations, self.refused, self.unknown, self.wrong = 0, 0, 0, None
        self.lost = {None}  # what a key may hold besides

    def keep(self):
        """From now on, what was acknowledged must be there."""
        self.lost = set()
        return self

    def key(self):
        return b"soak:%d:%d" % (self.number, self.dice.randrange(KEYS))

    def value(self, sizes=SIZES):
        return b"%d:" % self.operations + os.urandom(self.dice.choice(sizes))

    def known(self, key):
        return self.may_be.get(key, {None})

    def check(self, key, found):
        if found not in self.known(key):
            short = [v if v is None else (len(v), v[:24]) for v in self.known(key)]
            raise AssertionError(f"{key} holds {found and (len(found), found[:24])}, may be {short}")

    def run(self):
        try:
            while not self.stop.is_set():
                self.step()
        except Exception as problem:  # told by the main thread
            self.wrong = problem
            self.stop.set()


class NativeLoad(Load):
    """One operation a datagram, said again until it is answered."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.client = self.lab.client(self.node, timeout=0.1, tries=30)

    def write(self, key, value, *call, **how):
        """The outcome decides what the key may be: new, or new and old alike."""
        before = self.known(key)
        self.may_be[key] = before | {value} | self.lost
        try:
            status = self.client.call(*call, **how).status
        except (TimeoutError, ConnectionRefusedError):  # a node refuses while it loads its data
            self.client.sequence += 1  # never to be said again
            status = native.OUTCOME_UNKNOWN
        if status in (native.OK, native.NOT_FOUND):
            self.may_be[key] = {value} | self.lost
        elif status in (native.BUSY, native.OUT_OF_MEMORY, native.STALE_EPOCH, native.OWNER_DEAD, native.NO_QUORUM):
            self.refused += 1
            if not self.client.unanswered:  # else an earlier try may have been executed
                self.may_be[key] = before | self.lost
        else:
            self.unknown += 1
            assert status in (native.OUTCOME_UNKNOWN, native.OWNER_TIMEOUT), f"status {status}"

    def step(self):
        key, what = self.key(), self.dice.random()
        self.operations += 1
        if what < 0.35:
            value = self.value()
            self.write(key, value, native.SET, key, value, native.set_extras())
        elif what < 0.4:
            self.write(key, None, native.DELETE, key)
        else:
            try:
                found = self.client.get(key)
            except (TimeoutError, ConnectionRefusedError, AssertionError):
                return  # unreachable for now
            self.check(key, found)


class Refused(Exception):
    """Nothing was executed, it says; or nobody knows (`unknown`)."""

    def __init__(self, line, unknown):
        super().__init__(line)
        self.unknown = unknown


class StreamLoad(Load):
    """Pipelines over a connection, which is made anew when it breaks or stands still for TCP_TIMEOUT seconds.

    A subclass composes commands and reads their answers, one at a time and in order.
    """

    port = 0

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.socket, self.buffer, self.broken = None, b"", 0

    def connect(self):
        self.socket, self.buffer = self.lab.socket(kind=socket.SOCK_STREAM), b""
        # A connection that was given up says nothing more: not what it has queued, and no FIN behind it.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.socket.settimeout(TCP_TIMEOUT)
        self.socket.connect((self.lab.address(self.node), self.port))

    def send(self, data):
        """In portions, so that commands are cut anywhere."""
        while data:
            count = self.dice.choice((1, 100, 1460, 65536))
            self.socket.sendall(data[:count])
            data = data[count:]

    def more(self):
        data = self.socket.recv(1 << 20)
        if not data:
            raise ConnectionError("closed")
        self.buffer += data

    def line(self):
        while b"\r\n" not in self.buffer:
            self.more()
        line, _, self.buffer = self.buffer.partition(b"\r\n")
        return line

    def body(self, count):
        while len(self.buffer) < count + 2:
            self.more()
        body, end, self.buffer = self.buffer[:count], self.buffer[count:count + 2], self.buffer[count + 2:]
        assert end == b"\r\n", f"{end} behind a value of {count} bytes"
        return body

    def draw(self):
        """A command: what, key, value."""
        what = self.dice.choices(("get", "set", "delete", "count"), (60, 30, 5, 5))[0]
        key = self.key()
        if what == "count":
            return what, key + b":count", None
        return what, key, self.value(LARGE if self.dice.random() < 0.01 else SIZES) if what == "set" else None

    def is_foreseen(self, what, key, value):
        """While the answer is out, the key may hold what it held and what it will."""
        before = self.known(key)
        if what == "set":
            self.may_be[key] = before | {value} | self.lost
        elif what == "delete":
            self.may_be[key] = before | {None}
        elif what == "count":
            self.may_be[key] = before | {b"%d" % (int(v or 0) + 1) for v in before} | self.lost

    def is_refused(self, key, before, unknown):
        self.refused += not unknown
        self.unknown += unknown
        if not unknown:
            self.may_be[key] = before | self.lost

    def is_answered(self, what, key, value, answer):
        """answer: of get the value or None, of count the figure."""
        if what == "get":
            self.check(key, answer)
        elif what == "set":
            self.may_be[key] = {value} | self.lost
        elif what == "delete":
            self.may_be[key] = {None}
        elif what == "count":
            self.check(key, answer)
            self.may_be[key] = {answer} | self.lost

    def step(self):
        # A key once a pipeline: what an answer tells is then of that command alone.
        commands = list({c[1]: c for c in (self.draw() for _ in range(self.dice.randint(1, PIPELINE)))}.values())
        left = list(commands)
        try:
            if not self.socket:
                self.connect()
            before = {key: self.known(key) for _, key, _ in commands}
            for command in commands:
                self.is_foreseen(*command)
            self.send(b"".join(self.compose(*c) for c in commands))
            while left:
                try:
                    self.is_answered(*left[0], self.answer(*left[0]))
                except Refused as refusal:
                    self.is_refused(left[0][1], before[left[0][1]], refusal.unknown)
                left.pop(0)
                self.operations += 1
        except OSError:  # timeouts and resets; what is left was done or not
            self.unknown += sum(c[0] != "get" for c in left)
            self.broken += 1
            self.socket.close()
            self.socket = None
            self.stop.wait(0.05)


class RedisLoad(StreamLoad):
    port = 6379

    def compose(self, what, key, value):
        words = {"get": [b"GET", key], "set": [b"SET", key, value], "delete": [b"DEL", key], "count": [b"INCR", key]}[what]
        return encode(*words)

    def answer(self, what, key, value):
        line = self.line()
        if line.startswith((b"-TRYAGAIN ", b"-CLUSTERDOWN ", b"-NOREPLICAS ", b"-ERR unavailable: ")):
            raise Refused(line, False)
        if line.startswith(b"-ERR the key's owner did not answer in time"):
            raise Refused(line, True)
        kind, rest = line[:1], line[1:]
        assert kind in {"get": b"$", "set": b"+", "delete": b":", "count": b":"}[what], f"{what} was answered {line}"
        if kind == b"$":
            return None if rest == b"-1" else self.body(int(rest))
        assert what != "set" or rest == b"OK", line
        return rest


class MemcachedLoad(StreamLoad):
    port = 11211

    def compose(self, what, key, value):
        if what == "set":
            return b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value)
        if what == "count":  # made when it is not there, as INCR does
            return b"ma %s N0 J1 v\r\n" % key
        return {"get": b"get %s\r\n", "delete": b"delete %s\r\n"}[what] % key

    def answer(self, what, key, value):
        line = self.line()
        refusal = line.partition(b":")[0].removeprefix(b"SERVER_ERROR ")
        if refusal in (b"busy", b"owner_dead", b"stale_epoch", b"no_quorum", b"owner_timeout", b"outcome_unknown"):
            raise Refused(line, refusal in (b"owner_timeout", b"outcome_unknown"))
        if what == "get":
            if line == b"END":
                return None
            words = line.split()
            assert len(words) == 4 and words[:2] == [b"VALUE", key], f"{key} was answered {line}"
            found = self.body(int(words[3]))
            assert self.line() == b"END"
            return found
        if what == "count":
            assert line.startswith(b"VA "), f"{what} was answered {line}"
            return self.body(int(line.split()[1]))
        assert line in {"set": (b"STORED",), "delete": (b"DELETED", b"NOT_FOUND")}[what], f"{what} was answered {line}"
        return None
