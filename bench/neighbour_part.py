"""The latency of a light client while other clients overload its server, for Slipring and for Redis."""
from __future__ import annotations

import functools
import os
from argparse import Namespace
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any

import clients_part
from beside import in_turn
from cpu_guard import undisturbed
from harness import ROOT, headline, median, run_json, table
from places import Lab

CLIENT = ["/usr/bin/python3", "-B", f"{ROOT}/bench/neighbour_client.py"]
LOADS = ("none", "HSCAN", "HSET", "HINCRBY", "HGET", "MGET")
HOSTS = {"slipring": "10.19.0.1", "redis-server": "10.19.0.2"}
INTERVALS = 4  # each load runs this many times --seconds, so that 20 requests are above p99 by default
TURNS = 3

Run = dict[str, Any]


def measure_single(args: Namespace) -> list[Run]:
    """Each server alone on the server's CPU."""
    runs = []
    with Lab() as lab:
        lab.serve("redis-server", "--bind", HOSTS["redis-server"], "--protected-mode", "no", "--save", "",
                  "--appendonly", "no", port=6379)
        for turn in range(min(args.repeat, TURNS)):
            for load in LOADS:
                for server in in_turn(list(HOSTS), turn):
                    ask = functools.partial(lab.client, *CLIENT, load, INTERVALS * args.seconds, HOSTS[server])
                    runs.append({"server": server, "turn": turn, **lab.measure(server, ask)[0]})
    return runs


def measure_replicated(args: Namespace) -> list[Run]:
    """One system at a time, which shares all CPUs with its clients."""
    systems: dict[str, Callable[[int], AbstractContextManager[clients_part.Servers]]] = {
        "slipring": clients_part.slipring, "redis-server": clients_part.redis}
    runs = []
    for turn in range(min(args.repeat, TURNS)):
        for server in in_turn(list(systems), turn):
            with systems[server](clients_part.NODES) as servers:
                for load in LOADS:
                    command = [f"{ROOT}/scripts/lab", "exec", *CLIENT, load, INTERVALS * args.seconds,
                               *servers.options, *servers.addresses]
                    ask = functools.partial(run_json, command, env=servers.lab.env)
                    run, = undisturbed(server, servers.pids, os.sched_getaffinity(0), ask)
                    runs.append({"server": server, "turn": turn, **run})
    return runs


def show(title: str, runs: list[Run]) -> None:
    rows = [[f"{title}, load", "server", "light p50 ms", "p99", "max", "failures", "heavy commands/s", "failures"]]
    p99_ms = {}
    for load in LOADS:
        for server in HOSTS:
            same = [run for run in runs if (run["load"], run["server"]) == (load, server)]
            p50, p99, most, rate = (median([run[name] for run in same])
                                    for name in ("p50_ms", "p99_ms", "max_ms", "heavy_per_s"))
            p99_ms[load, server] = p99
            rows.append([load, server, f"{p50:.2f}", f"{p99:.2f}", f"{most:.2f}",
                         str(sum(run["failures"] for run in same)), f"{rate:.0f}",
                         str(sum(run["heavy_failures"] for run in same))])
    table(rows)
    for load in LOADS[1:]:
        headline(f"{title}: p99 under {load}, relative to Redis",
                 p99_ms[load, "slipring"] / p99_ms[load, "redis-server"])


def part_neighbour(args: Namespace) -> dict[str, Any]:
    single = measure_single(args)
    show("one node", single)
    replicated = measure_replicated(args)
    show("replicated", replicated)
    return {"single": single, "replicated": replicated}
