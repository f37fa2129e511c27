"""Measures one Python client, and prints a JSON line for each call: python_client.py CLIENT HOST PORT SECONDS [KEY]."""
from __future__ import annotations

import asyncio
import json
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Any

ITEMS = {f"user:{number:011}": b"%064d" % number for number in range(100)}
KEYS, VALUES = list(ITEMS), list(ITEMS.values())
KEY, PAIR = KEYS[0], KEYS[:2]
WARM_UP = 50  # calls

Calls = dict[str, Callable[[], Any]]


def of_slipring(host: str, port: int, key: str | None = None) -> tuple[Calls, Callable[[str], Awaitable[Any]] | None]:
    import slipring.asyncio
    cache = slipring.Cache(host, port, key=key)
    return {"mset of 100": lambda: cache.mset(ITEMS), "get": lambda: cache.get(KEY),
            "set": lambda: cache.set(KEY, VALUES[0]), "mget of 2": lambda: cache.mget(PAIR),
            "mget of 100": lambda: cache.mget(KEYS)}, slipring.asyncio.Cache(host, port, key=key).get


def of_redis(host: str, port: int) -> tuple[Calls, Callable[[str], Awaitable[Any]] | None]:
    redis: Any = __import__("redis.asyncio")
    if not redis.utils.HIREDIS_AVAILABLE:
        sys.exit(f"redis-py {redis.__version__} finds no hiredis: run `scripts/deps test`")
    client = redis.Redis(host, port)
    return {"mset of 100": lambda: client.mset(ITEMS), "get": lambda: client.get(KEY),
            "set": lambda: client.set(KEY, VALUES[0]), "mget of 2": lambda: client.mget(PAIR),
            "mget of 100": lambda: client.mget(KEYS)}, redis.asyncio.Redis(host=host, port=port).get


def of_pymemcache(host: str, port: int) -> tuple[Calls, Callable[[str], Awaitable[Any]] | None]:
    """Its writes wait for their answers, as those of the others do. Its plain Client serves only one thread."""
    from pymemcache.client.base import Client
    client = Client((host, port), no_delay=True, default_noreply=False)
    return {"mset of 100": lambda: client.set_many(ITEMS), "get": lambda: client.get(KEY),
            "set": lambda: client.set(KEY, VALUES[0]), "mget of 2": lambda: client.get_many(PAIR),
            "mget of 100": lambda: client.get_many(KEYS)}, None


def check(name: str, answer: Any) -> None:
    if "get" not in name:
        return
    found = list(answer.values()) if isinstance(answer, dict) else answer if isinstance(answer, list) else [answer]
    if found != VALUES[:100 if "100" in name else 2 if "2" in name else 1]:
        sys.exit(f"{name} has returned {answer!r}")


def report(name: str, times: list[float], cpu_began: float) -> None:
    """`times` has the start, and the end of each call."""
    cpu, latencies = time.process_time() - cpu_began, sorted(end - begin for begin, end in zip(times, times[1:]))
    print(json.dumps({"call": name, "cpu_us": cpu / len(latencies) * 1e6,
                      "p50_us": latencies[len(latencies) // 2] * 1e6}))


def measure(name: str, call: Callable[[], Any], seconds: float) -> None:
    for _ in range(WARM_UP):
        check(name, call())
    cpu, times = time.process_time(), [time.perf_counter()]
    while times[-1] < times[0] + seconds:
        call()
        times.append(time.perf_counter())
    report(name, times, cpu)


async def measure_in_loop(get: Callable[[str], Awaitable[Any]], seconds: float) -> None:
    calls: Calls = {"asyncio: get": lambda: get(KEY), "asyncio: 100 gets": lambda: asyncio.gather(*map(get, KEYS))}
    for name, call in calls.items():
        for _ in range(WARM_UP // 10):
            check(name, await call())
        cpu, times = time.process_time(), [time.perf_counter()]
        while times[-1] < times[0] + seconds:
            await call()
            times.append(time.perf_counter())
        report(name, times, cpu)


def main(client: str, host: str, port: str, seconds: str, *key: str) -> None:
    connect: Any = {"slipring": of_slipring, "redis": of_redis, "pymemcache": of_pymemcache}[client]
    calls, get = connect(host, int(port), *key)
    for name, call in calls.items():
        measure(name, call, float(seconds))
    if get:
        asyncio.run(measure_in_loop(get, float(seconds)))


if __name__ == "__main__":
    main(*sys.argv[1:])
