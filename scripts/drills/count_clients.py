#!/usr/bin/python3
"""Increments counters through redis-py, pymemcache and libslipring, and reports the totals.

  count_clients.py SECONDS ADDRESS...   the addresses of nodes that are never killed

Each client has a private counter, and one that it shares with the other clients of its protocol. After SECONDS the
program waits for the end of its input, which says that the cluster has recovered. It then prints a JSON object with
three numbers per counter: acknowledged increments, increments in doubt, and the current value.
"""
import json
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable

import pymemcache.exceptions
import redis  # type: ignore[import]
import slipring
from pymemcache.client.base import Client as Memcached

TIMEOUT = 20  # seconds per request; longer than any failover


class Unknown(Exception):
    """The increment may have happened."""


class Refused(Exception):
    """The increment was not executed."""


def by_redis(address: str) -> Callable[[str], None]:
    connection = redis.Redis(address, 6379, socket_timeout=TIMEOUT, retry_on_timeout=False)

    def incr(key: str) -> None:
        try:
            connection.incr(key)
        except redis.ResponseError as problem:
            raise (Unknown if "may have happened" in str(problem) else Refused)(str(problem)) from problem
        except redis.RedisError as problem:
            raise Unknown(str(problem)) from problem
    return incr


def by_memcached(address: str) -> Callable[[str], None]:
    connection = Memcached((address, 11211), timeout=TIMEOUT, default_noreply=False)

    def incr(key: str) -> None:
        try:
            if connection.incr(key, 1) is None:
                raise Refused("no such key")
        except pymemcache.exceptions.MemcacheServerError as problem:
            raise (Unknown if "may have happened" in str(problem) else Refused)(str(problem)) from problem
        except (OSError, pymemcache.exceptions.MemcacheError) as problem:
            raise Unknown(str(problem)) from problem
    return incr


def by_library(address: str) -> Callable[[str], None]:
    cache = slipring.Cache(address, timeout=TIMEOUT)

    def incr(key: str) -> None:
        try:
            cache.incr(key, initial=1)
        except (slipring.OutcomeUnknown, slipring.Timeout) as problem:
            raise Unknown(str(problem)) from problem
        except slipring.Error as problem:
            raise Refused(str(problem)) from problem
    return incr


class Counter(threading.Thread):
    def __init__(self, keys: list[str], incr: Callable[[str], None], until: float) -> None:
        super().__init__()
        self.keys, self.incr, self.until = keys, incr, until
        self.counted: dict[str, int] = defaultdict(int)
        self.unknown: dict[str, int] = defaultdict(int)
        self.problems: dict[str, int] = defaultdict(int)

    def run(self) -> None:
        turn = 0
        while time.monotonic() < self.until:
            key = self.keys[turn % len(self.keys)]
            turn += 1
            try:
                self.incr(key)
                self.counted[key] += 1
            except (Unknown, Refused) as problem:
                self.unknown[key] += isinstance(problem, Unknown)
                self.problems[str(problem)] += 1
                time.sleep(0.01)


def main() -> None:
    seconds, addresses = float(sys.argv[1]), sys.argv[2:]
    first = redis.Redis(addresses[0], 6379, socket_timeout=TIMEOUT)
    until = time.monotonic() + seconds
    counters = []
    for name, connect in (("redis", by_redis), ("memcached", by_memcached), ("library", by_library)):
        for i in range(4):
            keys = [f"count:{name}:{i}", f"count:{name}"]
            for key in keys:
                first.set(key, 0)
            counters.append(Counter(keys, connect(addresses[i % len(addresses)]), until))
    print("ready", flush=True)
    for counter in counters:
        counter.start()
    for counter in counters:
        counter.join()
    sys.stdin.read()
    totals: dict[str, dict[str, int]] = {}
    for counter in counters:
        for key in counter.keys:
            sums = totals.setdefault(key, {"counted": 0, "unknown": 0})
            sums["counted"] += counter.counted[key]
            sums["unknown"] += counter.unknown[key]
    for key, sums in totals.items():
        sums["now"] = int(first.get(key) or 0)
    problems: dict[str, int] = defaultdict(int)
    for counter in counters:
        for problem, count in counter.problems.items():
            problems[problem] += count
    print(json.dumps({"numbers": totals, "problems": problems}))


if __name__ == "__main__":
    main()
