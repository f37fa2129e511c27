"""The client of `bench/run growth`: runs operations at 1, 10 and 100 times a typical size.

It prints the CPU time of each as a line of JSON.

usage: growth_client.py keys|python HOST PID, or walks HOST PID SOCKET, or slots HOST PID PORT
PID is the node's process, SOCKET its control socket, and PORT its RESP port.
"""
from __future__ import annotations

import json
import os
import select
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any

from peers_client import command

FACTORS = (1, 10, 100)
# Typical sizes. LEFT is the number of keys that remain in a cache that was once larger.
KEYS_PER_COMMAND, PIPELINE, STORED, LEFT = 100, 1000, 5000, 1000
TIMEOUT_S = 30  # a node that makes no progress for this long has stalled


def key(number: int) -> bytes:
    return b"key:%07d" % number


class Connection:
    def __init__(self, host: str, port: int = 6379) -> None:
        self.socket = socket.create_connection((host, port), timeout=TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = self.socket.makefile("rb", 1 << 20)

    def line(self) -> bytes:
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("the node closed the connection")
        return line[:-2]

    def reply(self) -> Any:
        """Reads one RESP reply."""
        line = self.line()
        kind, rest = line[:1], line[1:]
        if kind == b"-":
            raise ValueError(rest.decode())
        if kind == b"*":
            return [self.reply() for _ in range(int(rest))]
        if kind != b"$":
            return int(rest) if kind == b":" else rest
        return None if int(rest) < 0 else self.file.read(int(rest) + 2)[:-2]

    def ask(self, *words: bytes) -> Any:
        self.socket.sendall(command(*words))
        return self.reply()


def in_batches(connection: Connection, commands: Iterable[bytes], each: int = 500) -> None:
    """Sends the commands and reads their replies, in pipelines of `each` commands."""
    waiting: list[bytes] = []
    for one in commands:
        waiting.append(one)
        if len(waiting) == each:
            finish(connection, waiting)
    finish(connection, waiting)


def finish(connection: Connection, waiting: list[bytes]) -> None:
    connection.socket.sendall(b"".join(waiting))
    for _ in waiting:
        connection.reply()
    waiting.clear()


def store(connection: Connection, count: int, *options: bytes) -> None:
    in_batches(connection, (command(b"SET", key(i), b"v" * 20, *options) for i in range(count)))


# --- timing ------------------------------------------------------------------------

def cpu_ns(pid: str) -> int:
    """Returns the CPU time of the node's threads and of this process. Time spent waiting for a CPU is excluded."""
    total = time.process_time_ns()
    for thread in os.listdir(f"/proc/{pid}/task"):
        with open(f"/proc/{pid}/task/{thread}/schedstat", encoding="ascii") as file:
            total += int(file.read().split()[0])
    return total


def measure(operation: str, size: int, pid: str, work: Callable[[], Any], repeat: int = 1) -> None:
    """Prints the cheapest of `repeat` runs. An error from the node is reported as a result."""
    costs, times, problem = [], [], ""
    for _ in range(repeat):
        cpu, clock = cpu_ns(pid), time.monotonic()
        try:
            work()
        except (OSError, ValueError, RuntimeError) as error:
            problem = f"{type(error).__name__}: {error}"
            break
        costs.append((cpu_ns(pid) - cpu) / 1e6)
        times.append((time.monotonic() - clock) * 1e3)
    print(json.dumps({"operation": operation, "size": size, "problem": problem, "cpu_ms": min(costs, default=None),
                      "wall_ms": min(times, default=None)}), flush=True)


# --- many keys in one command, and many commands in a pipeline ----------------------------

def write_first(host: str, count: int) -> None:
    """Writes a whole pipeline before reading. Detects a node that stops reading while its replies are unread."""
    connection = Connection(host)
    data, sent = memoryview(b"".join(command(b"GET", key(i % STORED)) for i in range(count))), 0
    connection.socket.setblocking(False)
    while sent < len(data):
        if not select.select([], [connection.socket], [], TIMEOUT_S)[1]:
            raise RuntimeError(f"the node accepted {sent} of {len(data)} bytes, and no more for {TIMEOUT_S} s")
        sent += connection.socket.send(data[sent:sent + (1 << 20)])
    connection.socket.settimeout(TIMEOUT_S)
    for _ in range(count):
        connection.reply()
    connection.socket.close()


def memcached_get(host: str, keys: list[bytes]) -> None:
    connection, found = Connection(host, 11211), 0
    connection.socket.sendall(b"get " + b" ".join(keys) + b"\r\n")
    while (line := connection.line()) != b"END":
        if not line.startswith(b"VALUE "):
            raise ValueError(line.decode())
        connection.line()
        found += 1
    if found != len(keys):
        raise ValueError(f"{found} values of {len(keys)} keys")
    connection.socket.close()


def many_keys(host: str, pid: str) -> None:
    connection = Connection(host)
    store(connection, KEYS_PER_COMMAND * FACTORS[-1])
    for factor in FACTORS:
        keys = [key(i) for i in range(KEYS_PER_COMMAND * factor)]
        measure("MGET", len(keys), pid, lambda: connection.ask(b"MGET", *keys), 5)
        measure("memcached get", len(keys), pid, lambda: memcached_get(host, keys), 5)
    for factor in FACTORS:
        measure("pipeline, written before it is read", PIPELINE * factor, pid,
                lambda: write_first(host, PIPELINE * factor), 3)
    for factor in FACTORS:
        keys = [key(i) for i in range(KEYS_PER_COMMAND * factor)]
        measure("DEL", len(keys), pid, lambda: connection.ask(b"DEL", *keys))
        store(connection, len(keys))


def python_mget(host: str, pid: str) -> None:
    import slipring
    with slipring.Cache(host) as cache:
        for factor in FACTORS:
            keys = [key(i).decode() for i in range(KEYS_PER_COMMAND * factor)]
            measure("Python's mget", len(keys), pid, lambda: cache.mget(keys), 5)


# --- walks through the store -------------------------------------------------------------

def scan(connection: Connection) -> None:
    cursor = b"0"
    while True:
        cursor, _ = connection.ask(b"SCAN", cursor, b"COUNT", b"100")
        if cursor == b"0":
            return


def used_memory(connection: Connection) -> int:
    text: bytes = connection.ask(b"INFO", b"memory")
    return int(text.split(b"used_memory:")[1].split(b"\r\n")[0])


def flush(connection: Connection, before: int) -> None:
    """Flushes, and waits until 90 % of the items' memory is free. The allocator may keep the rest."""
    full = used_memory(connection)
    connection.ask(b"FLUSHALL")
    end = time.monotonic() + TIMEOUT_S
    while (used := used_memory(connection)) - before > (full - before) / 10 + (1 << 20):
        if time.monotonic() > end:
            raise RuntimeError(f"{used} of {full} bytes still used {TIMEOUT_S} s after the flush; {before} when empty")
        time.sleep(0.005)


def expire(control: str) -> None:
    body = subprocess.run(["curl", "-s", "-m", str(TIMEOUT_S), "-X", "POST", "--unix-socket", control,
                           "http://n1/v1/cache/expire"], text=True, capture_output=True, check=False).stdout
    if '"items"' not in body:
        raise RuntimeError(body or "no answer")


def walks(host: str, pid: str, control: str) -> None:
    connection = Connection(host)
    connection.ask(b"FLUSHALL")
    time.sleep(1)
    empty = used_memory(connection)
    for factor in FACTORS:
        count = STORED * factor
        store(connection, count)
        slot = b"%d" % connection.ask(b"CLUSTER", b"KEYSLOT", key(1))
        measure("KEYS", count, pid, lambda: connection.ask(b"KEYS", b"*1"), 3)
        measure("CLUSTER COUNTKEYSINSLOT", count, pid, lambda: connection.ask(b"CLUSTER", b"COUNTKEYSINSLOT", slot), 3)
        measure("flush, until the memory is back", count, pid, lambda: flush(connection, empty))
        at = b"%d" % (time.time() * 1000 + 1000 + count / 20)
        store(connection, count, b"PXAT", at)
        time.sleep(max(0.0, int(at) / 1000 - time.time()))
        measure("POST /v1/cache/expire", count, pid, lambda: expire(control))
        store(connection, count)
        in_batches(connection, (command(b"DEL", key(i)) for i in range(LEFT, count)))
        measure(f"SCAN of {LEFT} keys where there were", count, pid, lambda: scan(connection), 3)
        measure("100 RANDOMKEYs there", count, pid, lambda: in_batches(connection, [command(b"RANDOMKEY")] * 100, 1), 3)
        connection.ask(b"FLUSHALL")


def slots(host: str, pid: str, port: str) -> None:
    connection = Connection(host, int(port))
    for factor in FACTORS:
        measure("CLUSTER SLOTS of 16 nodes, in a pipeline", factor, pid,
                lambda: in_batches(connection, [command(b"CLUSTER", b"SLOTS")] * factor), 3)


def main() -> None:
    part, host, pid, *more = sys.argv[1:]
    parts: dict[str, Callable[..., None]] = {"keys": many_keys, "python": python_mget, "walks": walks, "slots": slots}
    parts[part](host, pid, *more)


if __name__ == "__main__":
    main()
