"""bench/run growth: checks that the cost of an operation is linear in its size, and that of an update hardly grows."""
from __future__ import annotations

import socket
import time
from argparse import Namespace
from typing import Any

from collections_part import part_collections
from harness import BUILD, ROOT, end, headline, program, read, run_json, start, table
from places import Lab

CLIENT = ["/usr/bin/python3", "-B", f"{ROOT}/bench/growth_client.py"]
SETTINGS = ("idle=adaptive", "idle_polls=100", "memory=512M", "items_max=1200000", "expected_item_size=64")
LIMIT = 400     # seconds for each part
NODES = 16      # size of the cluster that CLUSTER SLOTS describes


def in_lab() -> list[dict[str, Any]]:
    runs: list[dict[str, Any]] = []
    with Lab(*SETTINGS) as lab:
        control = f"/run/slipring-lab/{lab.environment['SLIPRING_LAB']}/n1.sock"
        lab.environment.update(PYTHONPATH=f"{ROOT}/lib/client/python", SLIPRING_LIBRARY=f"{BUILD}/libslipring.so.0")
        for part, *more in (["keys"], ["python"], ["walks", control]):
            runs += lab.client(*CLIENT, part, "10.19.0.1", lab.pids["slipring"], *more, limit=LIMIT)
    return runs


def free_port() -> int:
    with socket.socket() as one:
        one.bind(("127.0.0.1", 0))
        port: int = one.getsockname()[1]
        return port


def cluster_slots() -> list[dict[str, Any]]:
    """Measures CLUSTER SLOTS against a cluster that runs in one process, on loopback."""
    port = free_port()
    node = start([program("tests/tools/loopback_node"), "--nodes", NODES, "--resp", port], "/dev/null", limit=LIMIT)
    try:
        time.sleep(1)
        child = int(read(f"/proc/{node.pid}/task/{node.pid}/children"))  # start() wraps it in `timeout`
        runs: list[dict[str, Any]] = run_json([*CLIENT, "slots", "127.0.0.1", child, port], limit=LIMIT)
        return runs
    finally:
        end(node)


def part_growth(args: Namespace) -> dict[str, Any]:
    runs = in_lab() + cluster_slots()
    rows = [["CPU time of node and client, ms", "typical size", "1x", "10x", "100x", "wall time", "growth per key"]]
    growth: dict[str, float] = {}
    for operation in dict.fromkeys(r["operation"] for r in runs):
        same = [r for r in runs if r["operation"] == operation]
        costs = [r["cpu_ms"] for r in same]
        if None not in costs:
            growth[operation] = costs[2] / costs[1] / 10
        rows.append([operation, same[0]["size"]] + ["-" if cost is None else f"{cost:.2f}" for cost in [
            *costs, same[2]["wall_ms"], growth.get(operation)]])
    table(rows)
    for run in runs:
        if run["problem"]:
            print(f"  {run['operation']}, {run['size']}: {run['problem']}")
    if growth:
        worst = max(growth, key=lambda operation: growth[operation])
        headline(f"{worst} grows most: cost per key at 100x, relative to 10x", growth[worst])
    return {"runs": runs, "growth": growth, "collections": part_collections(args)}
