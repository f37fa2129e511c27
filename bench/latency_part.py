"""bench/run pingpong and openloop: a GET's latency over veth, alone and under load, beside memcached and Valkey."""
from __future__ import annotations

import contextlib
import shutil
import tempfile
from argparse import Namespace
from collections.abc import Iterator
from typing import Any

from beside import in_turn
from harness import headline, median, program, spread, table
from places import LAB_SETTINGS, Lab, write_shared_key

Run = dict[str, Any]

NODE, PEERS = "10.19.0.1", "10.19.0.2"
KEYS = 4096  # as in bench_pingpong
PERCENTILES = ("p50", "p90", "p99", "p99.9", "p99.99", "max")
RATES = (5000, 10000, 25000, 50000, 75000, 100000, 150000, 200000, 300000)
KEPT_UP = 0.9  # of the offered rate; higher rates are not tried on a server that answers less

# By label: the server's process, and the options of bench_openloop or of bench_clients.
OVER_UDP = {
    "slipring, native": ("slipring", ["--server", NODE, "--protocol", "native"]),
    "slipring, memcached UDP": ("slipring", ["--server", NODE, "--protocol", "memcached"]),
    "slipring, echo": ("slipring", ["--server", NODE, "--protocol", "echo", "--port", "7"]),
    "memcached 1.6, UDP": ("memcached", ["--server", PEERS, "--protocol", "memcached"]),
}
OVER_TCP = {
    "slipring, RESP": ("slipring", [NODE]),
    "memcached 1.6, TCP": ("memcached", ["--memcached", "--port", "11211", PEERS]),
    "Valkey": ("valkey-server", [PEERS]),
}
WAITING: dict[str, list[str]] = {"spinning": ["--spin"], "blocking": []}  # options of bench_clients


def latency_cells(latency_us: dict[str, float]) -> list[str]:
    return [f"{latency_us[percentile]:.1f}" for percentile in PERCENTILES]


@contextlib.contextmanager
def all_servers() -> Iterator[Lab]:
    left_open = "auth.open=[resp, memcached, memcached_udp, native]"  # only one row uses the key
    with tempfile.TemporaryDirectory() as folder, \
            Lab(f"native.shared_key_file={write_shared_key(folder)}", left_open) as lab:
        lab.serve("memcached", "-u", "nobody", "-l", PEERS, "-p", "11211", "-U", "11211", "-m", "1024", "-t", "1",
                  port=11211)
        if shutil.which("valkey-server"):
            lab.serve("valkey-server", "--bind", PEERS, "--protected-mode", "no", "--save", "", port=6379)
        yield lab


def tcp_labels(lab: Lab) -> list[str]:
    return [label for label, (server, _) in OVER_TCP.items() if server in lab.pids]


def measure(lab: Lab, server: str, name: str, *options: object) -> Run:
    run: Run = lab.measure(server, lambda: lab.client(program(f"bench/{name}"), *options))[0]
    return run


def tcp_gets(lab: Lab, label: str, *options: object) -> Run:
    server, address = OVER_TCP[label]
    return measure(lab, server, "bench_clients", "--reads", 100, "--keys", KEYS, *options, *address)


def part_pingpong(args: Namespace) -> dict[str, Any]:
    runs = []
    with all_servers() as lab:
        for turn in range(args.repeat):
            runs.append(measure(lab, "slipring", "bench_pingpong", "--server", NODE, "--seconds", args.seconds))
            for waiting, option in WAITING.items():
                for label in in_turn(tcp_labels(lab), turn):
                    times = tcp_gets(lab, label, "--seconds", args.seconds / 4, *option)["get"]["latency_us"]
                    runs[-1]["round_trips_us"][f"{label}, {waiting}"] = {**times, "beside": f"bare, {waiting}"}
    trips = [run["round_trips_us"] for run in runs]
    ratios = {name: median([turn[name]["p50"] / turn[trip["beside"]]["p50"] for turn in trips])
              for name, trip in trips[0].items()}
    table([["round trip over veth, us", "p50", "p99", "p99.9", "relative to bare"]] + [
        [name, spread([turn[name]["p50"] for turn in trips]),
         *(f"{median([turn[name][tail] for turn in trips]):.1f}" for tail in ("p99", "p99.9")), f"{ratio:.2f}"]
        for name, ratio in ratios.items()])
    headline("median of a synchronous GET, relative to a bare round trip", ratios["GET, spinning"])
    return {"runs": runs}


def under_load(lab: Lab, label: str, rate: int, seconds: float, is_loaded: bool) -> Run:
    common = ["--keys", KEYS, "--seconds", seconds, *["--loaded"] * is_loaded]
    if label in OVER_UDP:
        server, address = OVER_UDP[label]
        return measure(lab, server, "bench_openloop", *address, "--rates", rate, *common)
    run = tcp_gets(lab, label, "--connections", 64, "--spin", "--rate", rate, *common)
    return {"offered_per_s": rate, "achieved_per_s": run["ops_per_s"], "latency_us": run["get"]["latency_us"]}


def p99_of(run: Run) -> float:
    return float(run["latency_us"]["p99"])


def middle_runs(runs: list[Run]) -> list[Run]:
    """For each rate, the turn with the median p99."""
    by_rate = [[run for run in runs if run["offered_per_s"] == rate] for rate in RATES]
    return [sorted(same, key=p99_of)[len(same) // 2] for same in by_rate if same]


def kept_up(run: Run) -> bool:
    return bool(run["achieved_per_s"] >= KEPT_UP * run["offered_per_s"])


def udp_cells(run: Run) -> list[str]:
    if "lost" not in run:
        return ["", ""]
    return [f"{(run['lost'] + run['overrun']) / max(1, run['sent'] + run['overrun']):.2%}",
            f"{run['client_headroom']:.0%}"]


def part_openloop(args: Namespace) -> dict[str, Any]:
    with all_servers() as lab:
        runs: dict[str, list[Run]] = {label: [] for label in [*OVER_UDP, *tcp_labels(lab)]}
        for turn in range(min(args.repeat, 3)):
            for label in in_turn(list(runs), turn):
                for rate in RATES[:1] if args.smoke else RATES:
                    runs[label].append(under_load(lab, label, rate, args.seconds / 2, rate != RATES[0]))
                    if not kept_up(runs[label][-1]):
                        break
    table([["open loop over veth, us", "offered/s", "done/s", *PERCENTILES, "lost", "client idle"]] + [
        [label, run["offered_per_s"], f"{run['achieved_per_s']:.0f}", *latency_cells(run["latency_us"]),
         *udp_cells(run)] for label, same in runs.items() for run in middle_runs(same)])
    return {"server_settings": LAB_SETTINGS, "runs": runs}
