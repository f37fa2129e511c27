"""The open loop of `bench/run transport`, and who stalls in it: the node, the generator or the machine.

macswap gets the same arrivals as the node, and does next to nothing. So its tail and its losses are the machine's.
"""
from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from typing import Any

from harness import end, program, read, table
from latency_part import latency_cells
from places import Vhost, start_slipring

Run = dict[str, Any]

SHARES = (0.1, 0.3, 0.5, 0.7, 0.9)  # of the closed loop's rate
BUCKET = re.compile(r'^slipring_worker_round_duration_seconds_bucket\{.*le="([^"]+)"\} (\d+)$', re.M)


def rounds_up_to(metrics: str) -> dict[float, int]:
    """How many of the worker's rounds took at most so many seconds."""
    return {float(bound): int(count) for bound, count in BUCKET.findall(metrics)}


def longest_round_us(before: dict[float, int], after: dict[float, int]) -> float:
    """The lowest bound that no round exceeded. It is less than twice the longest round."""
    added = {bound: count - before[bound] for bound, count in after.items()}
    return 1e6 * min(bound for bound, count in added.items() if count == max(added.values()))


def node_curve(vhost: Vhost, rates: list[int], seconds: float) -> list[Run]:
    # The generator saves the metrics, because the rounds in which it attaches to the port take milliseconds.
    save = (f"cd {shlex.quote(vhost.folder)} && touch after && mv after before && "
            f"{shlex.quote(program('slipring'))} --control ./bench.sock metrics >after")
    process = start_slipring(vhost)
    runs: list[Run] = []
    try:
        for rate in rates:
            run = vhost.measure(process, "--mode", "open", "--checksums", "--rate", rate, "--seconds", seconds,
                                "--around", save, *["--loaded"] * bool(runs))
            before, after = (rounds_up_to(read(f"{vhost.folder}/{name}")) for name in ("before", "after"))
            runs.append({**run, "longest_round_us": longest_round_us(before, after)})
    finally:
        end(process)
    return runs


def open_curves(vhost: Vhost, peak: float, seconds: float, macswap: Callable[[int], Run]) -> dict[str, list[Run]]:
    """Measures and prints both curves. `macswap` measures one rate."""
    rates = [int(peak * share) for share in SHARES]
    curves = {"node": node_curve(vhost, rates, seconds), "macswap": [macswap(rate) for rate in rates]}
    rows = [["open loop over vhost, us", "offered/s", "p50", "p90", "p99", "p99.9", "p99.99", "max", "lost",
             "generator's longest turn", "node's longest round"]]
    for i, share in enumerate(SHARES):
        for name, curve in curves.items():
            run = curve[i]
            rows.append([f"{name}, {share:.0%} of closed", f"{rates[i]:.3g}", *latency_cells(run["latency_us"]),
                         run["lost"], run["longest_turn_us"],
                         f"{run['longest_round_us']:.0f}" if name == "node" else ""])
    table(rows)
    return curves
