"""bench/run workers: one worker against two, without a NIC (bench/bench_workers.c).

Two processes of one worker each share nothing. So their sum shows what this machine's second CPU can add at most.
The last table has what a Redis command costs the one writer (bench/bench_writer.c).
"""
from __future__ import annotations

import subprocess
from argparse import Namespace
from typing import Any

from beside import in_turn
from harness import json_of, median, program, start, table, take_huge_pages
from places import HUGE_PAGES, KEYS

ONE, APART, ALL, SINGLE = "one worker", "two processes", "two, writers: all", "two, writers: one"
SETUPS: dict[str, list[list[str]]] = {  # the options of each process
    ONE: [[]], APART: [[], ["--first-cpu", "1"]], ALL: [["--workers", "2"]],
    SINGLE: [["--workers", "2", "--one-writer"]]}
TABLES: dict[str, list[str]] = {"rte_hash": ["--rte-hash"], "compact": []}
ASTRAY, HZ = "SET at another worker", "cycles_hz"
COMMANDS, WRITER_KEYS, PIPELINES = ("SET", "INCR", "HSET", "LPUSH"), (2_000_000, 20_000_000), (16, 1)


def measure(processes: list[list[str]], options: list[str], args: Namespace) -> dict[str, float]:
    """Operations per second of all processes together, by load, and under HZ the cycles per second that they had."""
    take_huge_pages(HUGE_PAGES)
    common = ["--huge", "--keys", KEYS // 100 if args.smoke else KEYS, "--seconds", args.seconds / 2, *options]
    running = [start([program("bench/bench_workers"), *common, *own], limit=120, stdin=subprocess.DEVNULL)
               for own in processes]
    reports = [json_of(process)[0] for process in running]
    rates = {load: sum(each["ops_per_s"][load] for each in reports) for load in reports[0]["ops_per_s"]}
    return {**rates, HZ: sum(each["cycles_hz"] * each["workers"] for each in reports)}


def cycles_rows(runs: dict[str, dict[str, list[dict[str, float]]]]) -> list[list[str]]:
    """Both workers are busy all the time, so a SET costs the cycles of both."""
    rows = [["cycles of a SET, two workers", "arrives at its owner", "at the other worker", "ratio"]]
    for name, by_setup in runs.items():
        turns = by_setup[ALL]
        rows.append([name, *(f"{median([turn[HZ] / turn[load] for turn in turns]):.0f}" for load in ("SET", ASTRAY)),
                     f"{median([turn['SET'] / turn[ASTRAY] for turn in turns]):.2f}"])
    return rows


def measure_writer(command: str, keys: int, is_alone: bool, args: Namespace) -> list[float]:
    """The writer's cycles for a request, by pipeline."""
    options = ["--command", command, "--keys", keys, "--seconds", args.seconds, *["--alone"] * is_alone]
    [report] = json_of(start([program("bench/bench_writer"), *options], limit=300, stdin=subprocess.DEVNULL))
    return [report[f"pipeline_{depth}"]["writer_cycles"] for depth in PIPELINES]


def writer_rows(args: Namespace) -> list[list[str]]:
    """The larger number of keys is measured only once, because storing them takes minutes."""
    rows = [["the writer's cycles; ratio to a lone worker's", "pipelines of 16", "ratio", "no pipeline", "ratio"]]
    for command in COMMANDS:
        for keys, repeat in zip(WRITER_KEYS, (args.repeat, 1)):
            turns = [[measure_writer(command, keys // 1000 if args.smoke else keys, is_alone, args)
                      for is_alone in (False, True)] for _ in range(repeat)]
            rows.append([f"{command}, {keys // 10**6} million keys"])
            for i in range(len(PIPELINES)):
                rows[-1] += [f"{median([own[i] for own, _ in turns]):.0f}",
                             f"{median([own[i] / alone[i] for own, alone in turns]):.2f}"]
    return rows


def part_workers(args: Namespace) -> dict[str, Any]:
    runs: dict[str, dict[str, list[dict[str, float]]]] = {name: {setup: [] for setup in SETUPS} for name in TABLES}
    for turn in range(args.repeat):
        for name, options in TABLES.items():
            for setup in in_turn(list(SETUPS), turn):
                runs[name][setup].append(measure(SETUPS[setup], options, args))
    rows = [["million operations/s, and ratios to that", *SETUPS]]
    for name, by_setup in runs.items():
        for load in (load for load in by_setup[ONE][0] if load not in (ASTRAY, HZ)):
            ratios = {setup: median([two[load] / one[load] for one, two in zip(by_setup[ONE], turns)])
                      for setup, turns in by_setup.items() if setup != ONE}
            rows.append([f"{load}, {name}", f"{median([one[load] for one in by_setup[ONE]]) / 1e6:.2f}",
                         *(f"{ratio:.2f}" for ratio in ratios.values())])
    table(rows)
    table(cycles_rows(runs))
    writer = writer_rows(args)
    table(writer)
    return {"runs": runs, "writer": writer}
