"""bench/run workers: one worker against two, without a NIC (bench/bench_workers.c).

Two processes of one worker each share nothing. So their sum shows what this machine's second CPU can add at most.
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
    return {"runs": runs}
