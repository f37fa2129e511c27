"""The clients of `bench/run neighbour`: a light one that is timed, and heavy ones. Prints one line of JSON.

usage: neighbour_client.py LOAD SECONDS [--wait] HOST...
The light client uses the first host, and heavy clients use all hosts in turn. With --wait, WAIT 1 follows its SETs.
"""
from __future__ import annotations

import json
import multiprocessing
import os
import sys
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from typing import NamedTuple

from growth_client import Connection, command, in_batches

RATE = 500  # requests of the light client per second
LIGHT_KEYS = 100


class Load(NamedTuple):
    setup: list[bytes]     # commands that store its data
    pipeline: list[bytes]  # each client sends these, reads all replies, and starts again
    clients: int


def store_hash(fields: int, value: bytes) -> list[bytes]:
    return [command(b"HSET", b"hash", *[word for i in range(fields) for word in (b"article:%d" % i, value)])]


def make_load(name: str) -> Load:
    if name == "HSCAN":
        scan = command(b"HSCAN", b"hash", b"0", b"MATCH", b"*" + b"a" * 31 + b"b")
        return Load([command(b"HSET", b"hash", b"a" * 1000000, b"1")], [scan] * 8, 1)
    if name == "HSET":
        writes = [command(b"HSET", b"hash", b"article:%d" % i, b"u" * 140) for i in range(0, 3000, 150)]
        return Load(store_hash(3000, b"t" * 140), writes, 1)
    if name == "HINCRBY":
        writes = [command(b"HINCRBY", b"hash", b"article:%d" % i, b"1") for i in range(0, 5000, 100)]
        return Load(store_hash(5000, b"0"), writes, 20)
    if name == "HGET":
        reads = [command(b"HGET", b"hash", b"article:%d" % i) for i in range(0, 10000, 50)]
        return Load(store_hash(10000, b"99.99 EUR"), reads, 10)
    if name == "MGET":
        keys = [b"page:%d" % i for i in range(200)]
        return Load([command(b"SET", key, b"v" * 100000) for key in keys], [command(b"MGET", *keys)], 8)
    if name == "none":
        return Load([], [], 0)
    raise SystemExit(f"there is no load '{name}'")


def is_failure(connection: Connection) -> bool:
    """Reads one reply. All keys exist, so a nil counts as a failure, as an error does."""
    try:
        reply = connection.reply()
    except ValueError:
        return True
    return reply is None or (isinstance(reply, list) and None in reply)


def repeat_pipeline(pipeline: list[bytes], host: str, end_s: float) -> list[bool]:
    """One heavy client. Returns whether each command failed; a closed connection fails the whole pipeline."""
    connection, failed = Connection(host), list[bool]()
    while not failed or time.monotonic() < end_s:
        try:
            connection.socket.sendall(b"".join(pipeline))
            failed += [is_failure(connection) for _ in pipeline]
        except ConnectionError:
            failed += [True] * len(pipeline)
            connection = Connection(host)
    return failed


def run_heavy(name: str, hosts: list[str], end_s: float) -> dict[str, float]:
    os.nice(19)  # the light client shares this CPU
    load, begin_s = make_load(name), time.monotonic()
    with ThreadPoolExecutor(max(1, load.clients)) as pool:
        clients = [pool.submit(repeat_pipeline, load.pipeline, hosts[i % len(hosts)], end_s)
                   for i in range(load.clients)]
    failed = [each for client in clients for each in client.result()]
    return {"heavy_per_s": len(failed) / (time.monotonic() - begin_s), "heavy_failures": sum(failed)}


def light_request(i: int, wait: bool) -> list[bytes]:
    """SETs and GETs in turn."""
    key = b"light:%d" % (i // 2 % LIGHT_KEYS)
    if i % 2:
        return [command(b"GET", key)]
    return [command(b"SET", key, b"x" * 64), *([command(b"WAIT", b"1", b"1000")] if wait else [])]


def send_when_due(connection: Connection, requests: list[list[bytes]], begin_s: float) -> None:
    """Does not wait for replies: otherwise any latency above 1 / RATE would add up for as long as the run lasts."""
    for i, commands in enumerate(requests):
        time.sleep(max(0.0, begin_s + i / RATE - time.monotonic()))
        connection.socket.sendall(b"".join(commands))


def run_light(connection: Connection, seconds: float, wait: bool) -> dict[str, float]:
    """Latency counts from when a request was due, so a stall shows in all that it delayed."""
    requests = [light_request(i, wait) for i in range(max(2, round(seconds * RATE)))]
    begin_s, latencies_s, failures = time.monotonic(), [], 0
    with ThreadPoolExecutor(1) as pool:
        sender = pool.submit(send_when_due, connection, requests, begin_s)
        for i, commands in enumerate(requests):
            failures += sum(is_failure(connection) for _ in commands)
            latencies_s.append(time.monotonic() - begin_s - i / RATE)
        sender.result()
    latencies_s.sort()
    figures = {name: 1000 * latencies_s[int(share * (len(latencies_s) - 1))]
               for name, share in (("p50_ms", 0.5), ("p99_ms", 0.99), ("max_ms", 1))}
    return {**figures, "failures": failures}


def main() -> None:
    name, seconds, wait = sys.argv[1], float(sys.argv[2]), "--wait" in sys.argv
    hosts = [word for word in sys.argv[3:] if word != "--wait"]
    light = Connection(hosts[0])
    in_batches(light, [command(b"DEL", b"hash"), *make_load(name).setup], each=10)
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
        heavy = pool.submit(run_heavy, name, hosts, time.monotonic() + seconds)
        print(json.dumps({"load": name, **run_light(light, seconds, wait), **heavy.result()}))


if __name__ == "__main__":
    main()
