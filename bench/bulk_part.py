"""Compares the CPU time of commands that change or combine whole collections with Valkey's, or else with Redis'."""
from __future__ import annotations

import contextlib
import shutil
import time
from argparse import Namespace
from typing import Any, NamedTuple

from beside import builds, in_turn
from blocking_part import cpu_seconds
from collections_part import FILL_BATCH, Target, Words, connect, member
from harness import BenchError, headline, median, table
from peers_client import RespClient, command
from sockets_part import HOST, NODE, node, redis

SIZES = (50_000, 500_000)
MAKE_KEYS = "for i = 1, ARGV[1] do redis.call('set', 'key:' .. i, i) end"
DELETE_KEYS = "for i = 1, ARGV[1] do redis.call('del', 'key:' .. i) end"


class Work(NamedTuple):
    timed: Words
    before: Words | None = None


def works(size: int) -> dict[str, Work]:
    """The two sets, and the two sorted sets, have half of their members in common."""
    return {
        "SUNIONSTORE": Work(["SUNIONSTORE", "result", "set0", "set1"]),
        "SINTERSTORE": Work(["SINTERSTORE", "result", "set0", "set1"]),
        "SDIFFSTORE": Work(["SDIFFSTORE", "result", "set0", "set1"]),
        "ZUNIONSTORE": Work(["ZUNIONSTORE", "result", 2, "zset0", "zset1"]),
        "ZINTERSTORE": Work(["ZINTERSTORE", "result", 2, "zset0", "zset1"]),
        "ZDIFFSTORE": Work(["ZDIFFSTORE", "result", 2, "zset0", "zset1"]),
        "ZRANGESTORE": Work(["ZRANGESTORE", "result", "zset0", 0, -1]),
        "SINTER": Work(["SINTER", "set0", "set1"]),
        "COPY of a hash": Work(["COPY", "hash", "result"]),
        "COPY of a sorted set": Work(["COPY", "zset0", "result"]),
        "LREM of half": Work(["LREM", "result", 0, member(0)], ["COPY", "list", "result"]),
        "SPOP of half": Work(["SPOP", "result", size // 2], ["COPY", "set0", "result"]),
        "ZREMRANGEBYSCORE of half": Work(["ZREMRANGEBYSCORE", "result", 0, size // 2 - 1], ["COPY", "zset0", "result"]),
        "a script of as many DELs": Work(["EVAL", DELETE_KEYS, 0, size], ["EVAL", MAKE_KEYS, 0, size])}


def fill(client: RespClient, size: int) -> None:
    client.call("FLUSHALL")
    for first in range(0, size, FILL_BATCH):
        numbers = range(first, min(first + FILL_BATCH, size))
        for n in 0, 1:
            client.call("SADD", f"set{n}", *(member(i + n * size // 2) for i in numbers))
            client.call("ZADD", f"zset{n}", *(word for i in numbers for word in (i, member(i + n * size // 2))))
        client.call("HSET", "hash", *(word for i in numbers for word in (member(i), f"{i:010}")))
        client.call("RPUSH", "list", *(member(i % 2 * i) for i in numbers))


def await_calm(target: Target) -> float:
    """Returns the server's CPU time once it has freed what it frees in the background."""
    while True:
        before = cpu_seconds(target.pids[0])
        time.sleep(0.05)
        if (after := cpu_seconds(target.pids[0])) - before < 0.005:
            return after


def run_once(target: Target, work: Work) -> float:
    with connect(target.address) as client:
        client.call("DEL", "result")
        if work.before:
            client.call(*work.before)
        began, tail = await_calm(target), b""
        client.connection.sendall(command(*work.timed) + command("PING"))
        while not tail.endswith(b"+PONG\r\n"):
            part = client.connection.recv(1 << 20)
            if not part or (not tail and part.startswith(b"-")):
                raise BenchError(f"{work.timed[0]} at {target.address}: {part[:200]!r}")
            tail = (tail + part)[-16:]
        return await_calm(target) - began


def part_bulk(args: Namespace) -> dict[str, Any]:
    """A run of less than a tenth of a second only tries the benchmark out, with smaller collections."""
    peer = next(filter(shutil.which, ("valkey-server", "redis-server")), None)
    if not peer:
        raise BenchError("redis-server is not on PATH: run `scripts/deps`")
    small, large = (size if args.seconds >= 0.1 else size // 100 for size in SIZES)
    seconds: dict[str, dict[str, float]] = {}
    with contextlib.ExitStack() as stack:
        servers = {NODE: stack.enter_context(node(builds(args)[0], "--memory=2G")),
                   peer: stack.enter_context(redis(peer))}
        targets = {name: Target((HOST, server.ports["RESP"]), [server.pid]) for name, server in servers.items()}
        for size in small, large:
            for target in targets.values():
                with connect(target.address) as client:
                    fill(client, size)
            for label, work in works(size).items():
                turns = [{name: run_once(targets[name], work) for name in in_turn(list(targets), turn)}
                         for turn in range(args.repeat)]
                seconds[f"{label}, {size}"] = {name: median([turn[name] for turn in turns]) for name in targets}
    rows, ratios = [[f"CPU ms, {large} elements", NODE, peer, "ratio", f"relative to {small}"]], []
    for label in works(large):
        ours, theirs = seconds[f"{label}, {large}"].values()
        ratios.append(ours / theirs)
        rows.append([label, f"{ours * 1000:.0f}", f"{theirs * 1000:.0f}", f"{ratios[-1]:.2f}",
                     f"{ours / seconds[f'{label}, {small}'][NODE]:.1f}"])
    table(rows)
    headline("bulk commands: the highest CPU time, relative to the peer's", max(ratios))
    return {"seconds": seconds}
