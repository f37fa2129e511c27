"""Instructions per operation of the worker's stages, counted by callgrind, and their comparison with the kept ones."""
from __future__ import annotations

import os
import platform
import re
import subprocess
import tempfile
from argparse import Namespace
from collections.abc import Mapping
from typing import Any, NamedTuple

from beside import builds
from harness import BUILD, BenchError, program, read, run_json, software, table

KEYS = 100000
FRAMES_PER_ROUND = 32
ROUNDS = 500
RISE_MAX = 0.03
NEWER_OPTIONS = ("--load", "--users", "--sealed", "--rte-hash")  # the programs of older builds lack them


class Load(NamedTuple):
    program: str
    options: tuple[str, ...] = ()
    ops_per_frame: int = 1


LOADS = {
    "get": Load("bench_pipeline", ("--op", "get")),
    "set": Load("bench_pipeline", ("--op", "set")),
    "get, with rte_hash": Load("bench_pipeline", ("--op", "get", "--rte-hash")),
    "set, with rte_hash": Load("bench_pipeline", ("--op", "set", "--rte-hash")),
    "get, sealed": Load("bench_pipeline", ("--op", "get", "--sealed")),
    "get, 16 in a frame": Load("bench_pipeline", ("--op", "get", "--ops", "16"), 16),
    "get over TCP": Load("bench_tcp"),
    "set over TCP": Load("bench_tcp", ("--set",)),
    "get over TCP, with a key pattern": Load("bench_tcp", ("--users",)),
    "set over TCP, with a key pattern": Load("bench_tcp", ("--users", "--set")),
    "memcached's get over TCP, 16 deep": Load("bench_tcp", ("--protocol", "memcached", "--pipeline", "16"), 16),
    "hset over TCP": Load("bench_tcp", ("--load", "hset")),
    "srem and sadd over TCP": Load("bench_tcp", ("--load", "sadd")),
}


def total_instructions(command: list[str], rounds: int) -> int:
    with tempfile.NamedTemporaryFile() as out:
        run_json(["valgrind", "--tool=callgrind", "--collect-atstart=no", "--toggle-collect=measured_round*",
                  f"--callgrind-out-file={out.name}", *command, "--keys", KEYS, "--rounds", rounds], limit=300)
        found = re.search(r"^(?:summary|totals): ([1-9]\d*)", read(out.name), re.M)
    if not found:
        raise BenchError("callgrind saw no call of measured_round")
    return int(found[1])


def count_load(build: str, load: Load) -> float | None:
    """Returns None if the build's program does not know the load."""
    path = program("bench/" + load.program, build)
    usage = subprocess.run([path, "--help"], capture_output=True, text=True).stderr
    if any(option in NEWER_OPTIONS and option not in usage for option in load.options):
        return None
    command = [path, *load.options, *(["--steady"] if "--steady" in usage else [])]
    # The start and the preloading cancel out. A run has as many rounds to warm up as it measures.
    difference = total_instructions(command, 2 * ROUNDS) - total_instructions(command, ROUNDS)
    return difference / (2 * ROUNDS * FRAMES_PER_ROUND * load.ops_per_frame)


def count_instructions(build: str) -> dict[str, float]:
    counts = {name: count_load(build, load) for name, load in LOADS.items()}
    return {name: count for name, count in counts.items() if count is not None}


def find_rises(counts: Mapping[str, float], kept: Mapping[str, float]) -> list[str]:
    """Describes each load that takes RISE_MAX more instructions than was kept, or that only one side has."""
    rises = [f"{name}: counted only {'now' if name in counts else 'before'}" for name in sorted({*counts} ^ {*kept})]
    return rises + [f"{name}: {count:.0f} instructions, {count / kept[name] - 1:.1%} more than {kept[name]:.0f}"
                    for name, count in counts.items() if name in kept and count >= kept[name] * (1 + RISE_MAX)]


def part_callgrind(args: Namespace) -> dict[str, Any]:
    ours, *others = [count_instructions(build) for build in builds(args)]
    result: dict[str, Any] = {"instructions_per_op": ours, "keys": KEYS, "built_with": {
        "compiler": software()["compiler"], "flavour": os.path.basename(BUILD), "architecture": platform.machine()}}
    rows = [["instructions per operation", "this build"]] + [[load, f"{count:.0f}"] for load, count in ours.items()]
    for theirs in others:
        rows = [row + more for row, more in zip(rows, [[args.beside, "ratio"]] + [
            [f"{theirs[load]:.0f}", f"{ours[load] / theirs[load]:.3f}"] if load in theirs else ["-", "-"]
            for load in ours])]
        result["beside"] = {"build": args.beside, "instructions_per_op": theirs}
    table(rows)
    return result
