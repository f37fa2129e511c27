"""Compares the persistence modes of a socket node with a peer's AOF and RDB: rates, latencies and load times.

The peer is Valkey if it is on PATH, and otherwise Redis. The files go into the temporary directory ($TMPDIR). A
server's threads may use both CPUs, as may the client, because the threads that write would otherwise take turns with
the one that serves.
"""
from __future__ import annotations

import contextlib
import os
import shutil
import signal
import socket
import tempfile
import time
from argparse import Namespace
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from beside import builds, in_turn
from harness import (BenchError, end, headline, median, output, program, read, redis_figures, run_json, start, table,
                     wait_for)
from peers_client import RespClient
from sockets_part import HOST, free_ports, listens

PEER = "valkey" if shutil.which("valkey-server") else "redis"
PEER_PROGRAM = shutil.which(f"{PEER}-server")  # its whole path, because the servers get a bare environment
VALUE_LEN, KEYS, CONNECTIONS, MEMORY = 100, 100000, 100, "1G"
LOAD_KEYS = (200000, 2000000)
# Latencies: requests start at a fixed rate on idle connections, so a stall of up to 50 ms holds none of them back.
LATENCY_KEYS, LATENCY_RATE, LATENCY_CONNECTIONS, LATENCY_SECONDS = 1000000, 10000, 500, 4
PEER_OPTIONS = {"off": ["--appendonly", "no"], "batch": ["--appendonly", "yes", "--appendfsync", "everysec"],
                "always": ["--appendonly", "yes", "--appendfsync", "always"], "snapshot": ["--appendonly", "no"]}
MODES = {"slipring": ("off", "snapshot", "batch", "always"), PEER: ("off", "batch", "always")}
# By label: the command, the depth of its pipelines, and the requests of a turn of one second.
LOADS = {"GET, 16 deep": ("get", 16, 400000), "GET": ("get", 1, 30000), "SET, 16 deep": ("set", 16, 200000),
         "SET": ("set", 1, 30000)}


def command_of(product: str, mode: str, folder: str, port: int) -> list[object]:
    """`product` is slipring, PEER, or the folder of another build."""
    if product == PEER:
        return [PEER_PROGRAM, "--bind", HOST, "--port", port, "--dir", folder, "--save", "", *PEER_OPTIONS[mode]]
    daemon = program("slipringd") if product == "slipring" else program("slipringd", product)
    return [daemon, "--config", "/dev/null", "--run-dir", folder, "--state-dir", folder, "--bind", HOST,
            "--memory", MEMORY, "--float-lcores", "--resp.port", port, "--no-memcached.tcp",
            "--native.port", port, "--persistence.mode", mode]


def products(args: Namespace) -> list[str]:
    return ["slipring", PEER, *builds(args)[1:]]


def connect(port: int) -> RespClient:
    return RespClient("the server", socket.create_connection((HOST, port), 120))


def answers(port: int) -> bool:
    if not listens(port):
        return False
    with connect(port) as client:
        return bool(client.ask("PING") == b"+PONG\r\n")


@contextlib.contextmanager
def serving(product: str, mode: str, folder: str) -> Iterator[int]:
    """Yields the port when the server has loaded its data."""
    port = free_ports("RESP")["RESP"]
    process = start(command_of(product, mode, folder, port), f"{folder}/messages", limit=3600, env={"PATH": os.defpath})
    try:
        wait_for(lambda: process.poll() is not None or answers(port), 120, f"the start of {product}", 0.005)
        if process.poll() is not None:
            raise BenchError(f"{product} did not start: {read(f'{folder}/messages')[-300:]}")
        yield port
    finally:
        end(process, signal.SIGKILL)
        wait_for(lambda: not listens(port), 30, f"the end of {product}")  # a large process takes a while to die


def benchmark(port: int, command: str, depth: int, count: int) -> float:
    said = output("redis-benchmark", "-h", HOST, "-p", str(port), "--csv", "-t", command, "-d", str(VALUE_LEN),
                  "-r", str(KEYS), "-c", str(CONNECTIONS), "-P", str(depth), "-n", str(max(count, CONNECTIONS * depth)))
    return float(redis_figures(said[said.index('"test"'):])["requests_per_s"])


def measure_rates(args: Namespace) -> dict[str, dict[str, float]]:
    """Medians by load and server."""
    rates: dict[str, dict[str, list[float]]] = {label: {} for label in LOADS}
    with contextlib.ExitStack() as stack:
        ports = {f"{product} {mode}": stack.enter_context(
                     serving(product, mode, stack.enter_context(tempfile.TemporaryDirectory())))
                 for product in products(args) for mode in MODES.get(product, ("off", "batch"))}
        for port in ports.values():
            with connect(port) as client:
                client.store(int(KEYS * min(1, args.seconds)), VALUE_LEN)
        for turn in range(args.repeat):
            for label, (command, depth, count) in LOADS.items():
                for name in in_turn(list(ports), turn):
                    rates[label].setdefault(name, []).append(
                        benchmark(ports[name], command, depth, int(count * args.seconds)))
    return {label: {name: median(each) for name, each in by_name.items()} for label, by_name in rates.items()}


def is_checkpointing(client: RespClient) -> bool:
    return b"aof_rewrite_in_progress:1" in client.call("INFO", "persistence")


def measure_tail(port: int, seconds: float, *options: str) -> dict[str, float]:
    """The 99.9th percentiles in ms, of as many GETs as SETs."""
    run = run_json([program("bench/bench_clients"), "--connections", LATENCY_CONNECTIONS, "--rate", LATENCY_RATE,
                    "--keys", max(1, int(KEYS * min(1, seconds))), "--seconds", LATENCY_SECONDS * seconds,
                    "--port", port, *options, HOST])[0]
    if run["missed"] or run["refused"]:
        raise BenchError(f"{run['missed']} misses and {run['refused']} errors among {run['answered']} answers")
    return {op: run[op.lower()]["latency_us"]["p99.9"] / 1e3 for op in ("GET", "SET")}


def measure_checkpoints(product: str, args: Namespace) -> dict[str, float]:
    """Medians of the tail latencies in mode batch: at rest, and while one checkpoint follows the other."""
    turns: list[dict[str, float]] = []
    with tempfile.TemporaryDirectory() as folder, serving(product, "batch", folder) as port, connect(port) as client:
        client.store(int(LATENCY_KEYS * min(1, args.seconds)), VALUE_LEN)
        for _ in range(args.repeat):
            wait_for(lambda: not is_checkpointing(client), 120, f"the end of {product}'s checkpoint")
            at_rest = measure_tail(port, args.seconds)
            begun = 0
            with ThreadPoolExecutor(1) as pool:
                during = pool.submit(measure_tail, port, args.seconds, "--loaded")
                while not during.done():
                    if not is_checkpointing(client):
                        begun += client.ask("BGREWRITEAOF").startswith(b"+")  # the peer may have begun one
                    time.sleep(0.01)
            turns.append({**{f"{op} at rest": ms for op, ms in at_rest.items()},
                          **{f"{op} during": ms for op, ms in during.result().items()},
                          "checkpoints": begun})
    return {name: median([turn[name] for turn in turns]) for name in turns[0]}


def load_seconds(product: str, keys: int, turns: int) -> float:
    """From exec to the first answer, with the snapshot in the page cache."""
    times = []
    with tempfile.TemporaryDirectory() as folder:
        with serving(product, "snapshot", folder) as port, connect(port) as client:
            client.store(keys, VALUE_LEN)
            client.call("SAVE")
        for _ in range(turns):
            begun = time.monotonic()
            with serving(product, "snapshot", folder) as port, connect(port) as client:
                times.append(time.monotonic() - begun)
                if client.item_count() != keys:
                    raise BenchError(f"{product} has loaded {client.item_count()} of {keys} keys")
                client.call("SAVE")  # a node loads a snapshot only once
    return float(median(times))


def part_persistence(args: Namespace) -> dict[str, Any]:
    if not PEER_PROGRAM or not shutil.which("redis-benchmark"):
        raise BenchError("redis-server or redis-benchmark is not on PATH: run `scripts/deps`")
    rates = measure_rates(args)
    names = list(rates["SET"])
    table([["requests/s", *names]] + [[label, *(f"{rates[label][name]:.0f}" for name in names)] for label in LOADS])
    sizes = [max(1, int(keys * min(1, args.seconds))) for keys in LOAD_KEYS]
    loads = {product: [load_seconds(product, keys, min(3, args.repeat)) for keys in sizes]
             for product in ("slipring", PEER)}
    table([["seconds to start with a snapshot of", *(f"{keys} keys" for keys in sizes)]] +
          [[product, *(f"{seconds:.2f}" for seconds in times)] for product, times in loads.items()])
    tails = {product: measure_checkpoints(product, args) for product in products(args)}
    table([["p99.9 in ms, and checkpoints", *tails["slipring"]]] +
          [[f"{product} batch", *(f"{value:.0f}" if name == "checkpoints" else f"{value:.2f}"
                                  for name, value in figures.items())] for product, figures in tails.items()])
    pipelined, gets = rates["SET, 16 deep"], rates["GET, 16 deep"]
    headline("GET, 16 deep: the slowest mode relative to off",
             min(gets[f"slipring {mode}"] for mode in ("snapshot", "batch", "always")) / gets["slipring off"])
    for op in ("GET", "SET"):
        headline(f"{op}: p99.9 during a checkpoint, relative to {PEER} during a rewrite",
                 tails["slipring"][f"{op} during"] / max(tails[PEER][f"{op} during"], 0.001))
    headline("start with ten times the data, relative time", loads["slipring"][1] / loads["slipring"][0])
    headline("SET, 16 deep: batch relative to off", pipelined["slipring batch"] / pipelined["slipring off"])
    headline(f"SET: always relative to {PEER}", rates["SET"]["slipring always"] / rates["SET"][f"{PEER} always"])
    return {"rates": rates, "load_keys": sizes, "load_seconds": loads, "p999_ms": tails,
            "peer": output(PEER_PROGRAM, "--version")}
