"""bench/run footprint: how soon a socket node answers, and how much memory it takes when idle and when full."""
import shutil
import subprocess
import time
from argparse import Namespace
from typing import Any

from footprint_nodes import Node, running
from harness import BenchError, headline, median, program, table

IDLE_S = 10            # times --seconds
WRITTEN_BYTES = 130e6  # for each size of value, times --seconds: twice the budget
LOADS = ((200, 16), (2000, 16), (100_000, 1))  # bytes of a value, and commands in a pipeline
CLIENTS = 50           # per node
SETUPS = {"single node": (1, 1), "single node, 2 workers": (1, 2), "three nodes, three copies": (3, 1)}


def start_ms(count: int, workers: int) -> float:
    with running(program("slipringd"), count, f"--workers={workers}") as nodes:
        return nodes[0].start_ms()


def fill(nodes: list[Node], seconds: float) -> None:
    """Writes and reads values of each size through all nodes at once. redis-benchmark ends at its first error."""
    for size, pipeline in LOADS:
        requests = int(WRITTEN_BYTES * seconds / size / len(nodes))
        clients = [subprocess.Popen(["redis-benchmark", "-p", str(node.port), "-q", "-t", "set,get", "-r", "10000000",
                                     "-c", str(CLIENTS), "-P", str(pipeline), "-d", str(size), "-n", str(requests)],
                                    stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) for node in nodes]
        for errors in [client.communicate(timeout=600)[1] for client in clients]:
            if "Error" in errors:
                print(f"  the load with values of {size} bytes ended early: {errors.strip()}")


def measure(count: int, workers: int, args: Namespace) -> dict[str, Any]:
    run: dict[str, Any] = {"start_ms": [start_ms(count, workers) for _ in range(args.repeat)]}
    with running(program("slipringd"), count, f"--workers={workers}") as nodes:
        for node in nodes:
            node.start_ms()
            if count > 1:
                node.wait_for_replication()
        time.sleep(IDLE_S * args.seconds)
        run["idle_mb"] = max(node.megabytes() for node in nodes)
        fill(nodes, args.seconds)
        run["peak_mb"] = max(node.megabytes("VmHWM") for node in nodes)
    return run


def part_footprint(args: Namespace) -> dict[str, Any]:
    if not shutil.which("redis-benchmark"):
        raise BenchError("redis-benchmark is not installed: scripts/deps test")
    runs = {name: measure(*setup, args) for name, setup in SETUPS.items()}
    table([["memory: 64M", "ms to the first PONG", "MB resident, idle", "peak, full and loaded"]] +
          [[name, *(f"{value:.0f}" for value in (median(run["start_ms"]), run["idle_mb"], run["peak_mb"]))]
           for name, run in runs.items()])
    headline("ms from exec to the first PONG", max(median(run["start_ms"]) for run in runs.values()))
    headline("MB resident when idle", max(run["idle_mb"] for run in runs.values()))
    return {"runs": runs}
