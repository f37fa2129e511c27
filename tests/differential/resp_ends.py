"""The two ends of a comparison over RESP: Redis 7.4, and a Slipring node; how to ask them, and how to read replies."""
import contextlib
import functools
import os
import re
import shutil
import socket
import subprocess
import time

from ends import ROOT, ended_on_failure, free_port

HERE = "127.0.0.1"
# Every collection has pages then, so that small ones have no order and no compact encoding.
TINY_PAGES = int(os.environ.get("SLIPRING_TEST_PAGE_SIZE", "256")) < 256
database = 0  # that every new connection selects; conftest.py sets it
replicas = 0  # --replicas, likewise


def command(*args):
    """A command as clients send it."""
    parts = [arg if isinstance(arg, bytes) else str(arg).encode() for arg in args]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)


class Closed(AssertionError):
    """The end closed the connection."""


def tree(reply, at=0):
    """A reply as numbers, text, None and lists (a map: names and values by turns), and where it ends."""
    end = reply.index(b"\r\n", at)
    kind, head, at = reply[at:at + 1], reply[at + 1:end], end + 2
    if kind == b":":
        return int(head), at
    if kind in b"+-":
        return head.decode(), at
    if kind == b"_" or head == b"-1":
        return None, at
    if kind in b"$=":
        return reply[at:at + int(head)].decode(), at + int(head) + 2
    parts = []
    for _ in range(int(head) * (2 if kind == b"%" else 1)):
        part, at = tree(reply, at)
        parts.append(part)
    return parts, at


def only_order_differs(theirs, ours):
    """For replies that have the fields of a hash with tiny pages somewhere in them."""
    return TINY_PAGES and sorted(theirs.split(b"\r\n")) == sorted(ours.split(b"\r\n"))


def pairs(parts):
    return dict(zip(parts[::2], parts[1::2]))


class End:
    """A connection to one end, whose address is a host and a port."""

    def __init__(self, address):
        self.left = b""
        self.socket = socket.create_connection(address)
        self.socket.settimeout(60)
        if database:
            self.ask("SELECT", database)

    def close(self):
        self.socket.close()

    def more(self):
        data = self.socket.recv(1 << 15)  # each line that is taken copies what is left
        if not data:
            raise Closed(f"closed behind {self.left[-200:]!r}")
        self.left += data

    def line(self):
        while b"\r\n" not in self.left:
            self.more()
        line, _, self.left = self.left.partition(b"\r\n")
        return line

    def bytes(self, count):
        while len(self.left) < count:
            self.more()
        data, self.left = self.left[:count], self.left[count:]
        return data

    def reply(self):
        """One reply, whole, as its bytes."""
        line = self.line()
        out, kind = line + b"\r\n", line[:1]
        if kind in b"$=" and line[1:] != b"-1":
            return out + self.bytes(int(line[1:]) + 2)
        if kind in b"*~%>" and line[1:] != b"-1":
            return out + b"".join(self.reply() for _ in range(int(line[1:]) * (2 if kind == b"%" else 1)))
        assert kind in b"+-:$*_#,(", f"no reply begins like {line!r}"
        return out

    def ask(self, *args):
        self.socket.sendall(command(*args))
        return self.reply()

    def ask_all(self, commands):
        """Several commands at once, and the reply to each."""
        self.socket.sendall(b"".join(command(*args) for args in commands))
        return [self.reply() for _ in commands]

    def talk(self, text):
        """Bytes as they are, QUIT behind them, and all that is answered before the end closes."""
        self.socket.sendall(text + b"\r\nQUIT\r\n")
        try:
            while True:
                self.more()
        except (Closed, ConnectionError):
            out, self.left = self.left, b""
            return out


@functools.cache
def redis_program():
    """The path of redis-server, and its version as two numbers."""
    folders = (os.path.join(ROOT, "build/clients/redis-7.4/bin"), os.environ["PATH"], "/usr/bin", "/usr/local/bin")
    program = os.environ.get("SLIPRING_TEST_REDIS") or shutil.which("redis-server", path=":".join(folders))
    assert program, "redis-server is not installed: scripts/deps test"
    version = re.search(r"v=(\d+)\.(\d+)", subprocess.check_output([program, "--version"], text=True))
    return program, (int(version[1]), int(version[2]))


def start_redis(*options, program=None):
    """redis-server on loopback, without files."""
    program = program or redis_program()[0]
    for _ in range(5):
        port = free_port()
        process = subprocess.Popen([program, "--port", str(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no",
                                    "--maxmemory-policy", "allkeys-lfu", "--dir", "/tmp",
                                    "--slowlog-log-slower-than", "-1", "--hz", "500",
                                    # So Redis keeps the fields of any hash in their order, as a node does.
                                    "--hash-max-listpack-entries", "100000", "--hash-max-listpack-value", "2000000", *options],
                                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        for _ in range(100):
            try:
                socket.create_connection((HERE, port)).close()
                return process, (HERE, port)
            except OSError:
                time.sleep(0.02)
                if process.poll() is not None:
                    break
        process.kill()
        process.wait()
    raise AssertionError("redis-server does not answer")


def start_node(*options):
    program = os.path.join(ROOT, os.environ.get("SLIPRING_BUILD", "build/release"), "tests/differential/resp_pipe")
    process = subprocess.Popen([program, *options], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    return process, (HERE, int(process.stdout.readline()))


def start_workers(*options):
    """A node of several workers on the kernel's TCP: what other workers own is asked of them."""
    program = os.path.join(ROOT, os.environ.get("SLIPRING_BUILD", "build/release"), "tests/tools/loopback_node")
    for _ in range(50):
        port = free_port()  # the next one is a second node's, and may be anybody's
        process = subprocess.Popen([program, "--resp", str(port), *options], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        if process.stdout.readline().startswith(b"ready"):
            return process, (HERE, port)
        process.wait()
    raise AssertionError("loopback_node does not start")


class Pair:
    """Redis and a node, with a connection to each. `target`: the host of a node that runs elsewhere."""

    def __init__(self, redis_options=(), node_options=(), start=start_node, target=None):
        self.start = start
        self.redis_process, self.redis_address = start_redis(*redis_options)
        with ended_on_failure(self.redis_process):
            self.node_process, self.node_address = (None, (target, 6379)) if target else start(*node_options)
            self.redis, self.node = End(self.redis_address), End(self.node_address)
            self.stop_slow_log()

    def stop_slow_log(self):
        """What is slow depends on the machine, so neither end records it."""
        self.node.ask("CONFIG", "SET", "slowlog-log-slower-than", -1, "latency-monitor-threshold", 0)
        if not self.node_process:  # it has served memcached clients before
            self.node.ask("LATENCY", "RESET")

    @property
    def is_flush_beyond_scope(self):
        return self.has_slots or replicas > 0

    @functools.cached_property
    def has_slots(self):
        """Whether the keys of one step must be in one slot."""
        with contextlib.closing(End(self.node_address)) as end:
            return end.ask("SUNION", "no such a", "no such b").startswith(b"-CROSSSLOT")

    def renew(self):
        """Fresh connections."""
        self.redis.close()
        self.node.close()
        self.redis, self.node = End(self.redis_address), End(self.node_address)

    def both(self, *args):
        return self.redis.ask(*args), self.node.ask(*args)

    def close(self):
        self.redis.close()
        self.node.close()
        self.redis_process.kill()
        self.redis_process.wait()
        if not self.node_process:
            return
        self.node_process.stdin.close()
        if self.start is start_workers:
            self.node_process.terminate()
        status = self.node_process.wait(10)
        assert status == 0, f"the node ended with {status}"
