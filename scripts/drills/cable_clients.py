#!/usr/bin/python3
"""Increments counters over Redis and memcached connections and through libslipring, and measures their pauses.

  cable_clients.py TIMEOUT_SECONDS ADDRESS...

No client reconnects, and each stops at the first error or wrong number. Each line of the input is answered by a JSON
object about the time since the line before, as soon as every client has made further progress or has stopped.
"""
import itertools
import json
import socket
import sys
import threading
import time
from collections.abc import Callable

import slipring

KEYS = 16  # of each client, so that it meets all workers and nodes


def by_tcp(address: str, port: int, timeout: float, request: str) -> Callable[[str], int]:
    connection = socket.create_connection((address, port), timeout)
    replies = connection.makefile("rb")

    def incr(key: str) -> int:
        connection.sendall(request.format(key).encode())
        return int(replies.readline().lstrip(b":"))
    return incr


class Client(threading.Thread):
    def __init__(self, protocol: str, keys: list[str], incr: Callable[[str], int]) -> None:
        super().__init__(daemon=True)
        self.protocol, self.keys, self.incr = protocol, keys, incr
        self.writes, self.pause, self.problem = 0, 0.0, ""

    def run(self) -> None:
        try:
            for expected in itertools.count(1):
                for key in self.keys:
                    begin = time.monotonic()
                    if (number := self.incr(key)) != expected:
                        raise ValueError(f"{key} is {number} after {expected} increments")
                    self.pause = max(self.pause, time.monotonic() - begin)
                    self.writes += 1
                    time.sleep(0.002)
        except (OSError, ValueError, slipring.Error) as problem:
            self.problem = f"{self.protocol}: {type(problem).__name__}: {problem}"


def connect(address: str, timeout: float) -> list[Client]:
    cache = slipring.Cache(address, timeout=timeout)
    ways: dict[str, Callable[[str], int]] = {
        "redis": by_tcp(address, 6379, timeout, "INCR {}\r\n"),
        "memcached": by_tcp(address, 11211, timeout, "incr {} 1\r\n"),
        "library": lambda key: cache.incr(key, initial=1)}
    clients = [Client(name, [f"cable:{address}:{name}:{i}" for i in range(KEYS)], incr) for name, incr in ways.items()]
    cache.mset({key: b"0" for client in clients for key in client.keys})
    return clients


def report(clients: list[Client]) -> dict[str, object]:
    """A whole round of keys shows that every earlier increment is still there."""
    marks = [client.writes + KEYS + 1 for client in clients]
    while any(client.writes < mark and not client.problem for client, mark in zip(clients, marks)):
        time.sleep(0.01)
    pauses: dict[str, float] = {}
    for client in clients:
        pauses[client.protocol] = max(pauses.get(client.protocol, 0), client.pause)
        client.pause = 0
    return {"writes": sum(client.writes for client in clients), "pauses": pauses,
            "problems": [client.problem for client in clients if client.problem]}


def main() -> None:
    clients = [client for address in sys.argv[2:] for client in connect(address, float(sys.argv[1]))]
    for client in clients:
        client.start()
    for _ in sys.stdin:
        print(json.dumps(report(clients)), flush=True)


if __name__ == "__main__":
    main()
