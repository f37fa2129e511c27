"""Compares commands on sets and sorted sets of several sizes with Valkey and Redis, over loopback and without root."""
from __future__ import annotations

import contextlib
import functools
import shutil
import socket
from argparse import Namespace
from typing import Any

from beside import builds, in_turn
from cpu_guard import stopped, undisturbed
from harness import BenchError, median, output, redis_figures, table
from peers_client import RespClient, command
from places import CLIENT_CPU, SERVER_CPU
from sockets_part import HOST, NODE, Server, node, redis

SIZES = (10, 1000, 10000)
CONNECTIONS, DEPTH, BATCH = 16, 16, 1000
MEMBER = "m:__rand_int__"
# By label: the command, and the requests of a turn of one second.
LOADS = {"SISMEMBER": (["SISMEMBER", "set", MEMBER], 200000), "ZSCORE": (["ZSCORE", "board", MEMBER], 200000),
         "ZRANGE of 10": (["ZRANGE", "board", "0", "9", "WITHSCORES"], 100000),
         "ZINCRBY": (["ZINCRBY", "board", "1", MEMBER], 100000)}


def fill(name: str, server: Server, size: int) -> None:
    """Stores the members that redis-benchmark asks for."""
    with RespClient(name, socket.create_connection((HOST, server.ports["RESP"]), 60)) as client:
        client.ask("FLUSHALL")
        for first in range(0, size, BATCH):
            numbers = range(first, min(first + BATCH, size))
            client.connection.sendall(
                command("SADD", "set", *(f"m:{i:012}" for i in numbers)) +
                command("ZADD", "board", *(word for i in numbers for word in (i, f"m:{i:012}"))))
            if (reply := client.receive(b"\r\n", 2)) != b":%d\r\n" % len(numbers) * 2:
                raise client.unexpected(reply)


def rate_of(server: Server, words: list[str], size: int, count: int) -> float:
    said = output("taskset", "-c", str(CLIENT_CPU), "redis-benchmark", "-h", HOST, "-p", str(server.ports["RESP"]),
                  "--csv", "-r", str(size), "-c", str(CONNECTIONS), "-P", str(DEPTH),
                  "-n", str(max(count, 8 * CONNECTIONS * DEPTH)), *words)
    if '"test"' not in said or "Error" in said:
        raise BenchError(f"{words[0]}: {said[-200:]}")
    return float(redis_figures(said[said.index('"test"'):])["requests_per_s"])


def measure(servers: dict[str, Server], args: Namespace, label: str, size: int) -> dict[str, list[float]]:
    words, count = LOADS[label]
    if label == "ZINCRBY":  # it copies the whole item
        count //= 1 + size // 1000
    rates: dict[str, list[float]] = {name: [] for name in servers}
    for turn in range(args.repeat):
        for name in in_turn(list(servers), turn):
            with stopped([other.pid for other in servers.values() if other is not servers[name]]):
                rates[name].append(undisturbed(name, [servers[name].pid], {SERVER_CPU}, functools.partial(
                    rate_of, servers[name], words, size, int(count * args.seconds))))
    return rates


def part_collections(args: Namespace) -> dict[str, Any]:
    peers = [name for name in ("valkey-server", "redis-server") if shutil.which(name)]
    if not peers or not shutil.which("redis-benchmark"):
        raise BenchError("redis-server or redis-benchmark is not on PATH: run `scripts/deps`")
    rows = [[f"requests/s, {DEPTH} deep", NODE, *peers, "relative to the fastest peer"]]
    runs = {}
    with contextlib.ExitStack() as stack:
        servers = {NODE: stack.enter_context(node(builds(args)[0]))}
        servers.update({name: stack.enter_context(redis(name)) for name in peers})
        for size in SIZES:
            for name, server in servers.items():
                fill(name, server, size)
            for label in LOADS:
                rates = runs[f"{label}, {size} members"] = measure(servers, args, label, size)
                medians = [median(rates[name]) for name in servers]
                rows.append([f"{label}, {size} members", *(f"{rate:.0f}" for rate in medians),
                             f"{medians[0] / max(medians[1:]):.2f}"])
    table(rows)
    return {"rates": runs, "versions": {name: output(name, "--version") for name in peers}}
