"""bench/run moves: resync speed of a joining node, read latency meanwhile, and rolling upgrades under load."""
from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import time
from argparse import Namespace
from collections.abc import Callable
from typing import Any

from harness import ROOT, headline, median, read, table

sys.path.insert(0, os.path.join(ROOT, "tests/system"))
import cluster  # noqa: E402
import rack  # noqa: E402

NODES, VALUE = 3, 1000  # a fourth node joins
KEYS = int(os.environ.get("BENCH_MOVES_KEYS", 100000))  # with 1600000 and three copies, n4 receives 1 GB
UPGRADES = 20
SETTINGS = {"memory": f"{max(512, KEYS * 3 // 2000)}M", "expected_item_size": "1024"}
CLIENT = ["/usr/bin/python3", "-B", f"{ROOT}/bench/moves_client.py"]


def in_lab(lab: cluster.Cluster, *command: Any) -> subprocess.Popen[str]:
    """Starts a command in the lab's client namespace."""
    return subprocess.Popen([f"{ROOT}/scripts/lab", "exec", *map(str, command)], env=lab.env, text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def output_of(process: subprocess.Popen[str]) -> str:
    output, _ = process.communicate(timeout=300)
    assert process.returncode == 0, output[-2000:]
    return output


def benchmark(lab: cluster.Cluster, node: str, *options: Any) -> subprocess.Popen[str]:
    return in_lab(lab, "redis-benchmark", "-h", lab.address(node), "-r", KEYS, "-q", *options)


def resync_totals(lab: cluster.Cluster) -> tuple[float, float]:
    """Returns the megabytes that the other nodes sent to n4 and the duration of the resync, from their logs."""
    logs = [read(f"/run/slipring-lab/{lab.name}/{node}.log") for node in lab.nodes()]
    finished = re.compile(r"n4 finished a full resync .*: ([\d.]+) MB in ([\d.]+) s")
    resyncs = [found for log in logs for found in finished.findall(log)]
    return sum(float(megabytes) for megabytes, _ in resyncs), max(float(seconds) for _, seconds in resyncs)


def await_rebalance(lab: cluster.Cluster) -> None:
    def is_balanced() -> bool:
        copies = [lab.status(node)["copies"] for node in lab.nodes()]
        return lab.settled() and all(of["slots_short"] == of["slots_moving"] == 0 for of in copies)
    rack.wait_for(is_balanced, 120, "the end of the rebalance")


def p99(latencies: list[float]) -> float:
    return sorted(latencies)[len(latencies) * 99 // 100] if latencies else float("nan")


def join(copies: int) -> dict[str, float]:
    """A node joins a cluster that holds data, while a client reads."""
    with cluster.cluster("moves", nodes=NODES, settings=SETTINGS, arguments=("--rf", copies)) as lab:
        await_rebalance(lab)
        output_of(benchmark(lab, "n1", "-t", "set", "-n", 2 * KEYS, "-d", VALUE, "-P", 16))
        reader = in_lab(lab, *CLIENT, lab.address("n1"), KEYS, 12 + KEYS // 80000)
        time.sleep(3)
        lab("add", "n4")
        await_rebalance(lab)
        time.sleep(0.5)  # let the nodes write their logs
        megabytes, took = resync_totals(lab)
        events = lab.events("n1", (time.time() - 60) * 1000)
        joined = next(event["time_ms"] / 1000 for event in events if event.get("node_id") == "n4")
        finished = max(event["time_ms"] / 1000 for event in events if event["event"] == "epoch")
        reads = json.loads(output_of(reader))
    return {"copies": copies, "mb": megabytes, "fill_s": took, "whole_s": finished - joined,
            "p99_before_us": p99([us for when, us in reads if when < joined]),
            "p99_during_us": p99([us for when, us in reads if joined <= when <= finished])}


def upgrade(lab: cluster.Cluster, node: str) -> dict[str, Any]:
    """Restarts a node while one redis-benchmark uses it and a second one uses another node."""
    other = next(name for name in lab.nodes() if name != node)
    begin = time.time()
    clients = [benchmark(lab, target, "-t", "set", "-n", 30000, "-c", 20) for target in (node, other)]
    time.sleep(0.5)
    lab("kill", node)
    output = [client.communicate(timeout=120)[0] for client in clients]
    lab("start", node)
    await_rebalance(lab)
    errors = [line for client, text in zip(clients, output) for line in text.splitlines()
              if client.returncode or "rror" in line or "closed" in line]
    return {"node": node, "errors": errors, "took_s": time.time() - begin}


def upgrades(count: int) -> list[dict[str, Any]]:
    with cluster.cluster("upgrades", nodes=NODES, arguments=("--rf", NODES)) as lab:
        await_rebalance(lab)
        return [upgrade(lab, f"n{i % NODES + 1}") for i in range(count)]


def part_moves(args: Namespace) -> dict[str, Any]:
    joins = [join(copies) for _ in range(max(1, args.repeat // 2)) for copies in (1, 3)]
    columns: dict[str, Callable[[dict[str, float]], float]] = {
        "MB received": lambda run: run["mb"], "MB/s": lambda run: run["mb"] / run["fill_s"],
        "s/GB": lambda run: 1000 * run["fill_s"] / run["mb"],
        "complete after s": lambda run: run["whole_s"], "p99 of reads before, us": lambda run: run["p99_before_us"],
        "during, us": lambda run: run["p99_during_us"]}
    rows = [[f"a fourth node joins, {2 * KEYS * VALUE / 1e6:.0f} MB written before", *columns]]
    for copies in (1, 3):
        runs = [run for run in joins if run["copies"] == copies]
        rows.append([f"{copies} cop{'ies' if copies > 1 else 'y'} of each key",
                     *(f"{median([column(run) for run in runs]):.1f}" for column in columns.values())])
    table(rows)
    restarts = upgrades(UPGRADES)
    headline(f"errors of redis-benchmark in {UPGRADES} upgrades of a node", sum(len(run["errors"]) for run in restarts))
    return {"joins": joins, "upgrades": restarts}
