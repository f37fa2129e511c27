"""Compares a socket node with Redis, Valkey and memcached: one thread each, over loopback, without root."""
from __future__ import annotations

import contextlib
import functools
import os
import shutil
import socket
import tempfile
from argparse import Namespace
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from beside import builds, in_turn
from cpu_guard import stopped, undisturbed
from harness import BenchError, end, median, output, program, read, run_json, start, table, wait_for
from places import CLIENT_CPU, SERVER_CPU

NODE, BESIDE = "slipring", "other build"
HOST = f"127.{1 + os.getpid() // 256 % 250}.{os.getpid() % 256}.1"  # a developer's own node is on 127.0.0.1
CONNECTIONS, KEYS, MEMORY_MB = 64, 100000, 256

Run = dict[str, Any]


class Server(NamedTuple):
    pid: int
    ports: dict[str, int]  # by protocol


class Load(NamedTuple):
    protocol: str
    op: str
    pipeline: int

    def __str__(self) -> str:
        return f"{self.op}, {self.protocol}" + (f", pipeline of {self.pipeline}" if self.pipeline > 1 else "")


LOADS = [Load(protocol, op, pipeline)
         for protocol in ("RESP", "memcached") for pipeline in (1, 16) for op in ("GET", "SET")]


def free_ports(*protocols: str) -> dict[str, int]:
    with contextlib.ExitStack() as stack:
        ports = {name: stack.enter_context(socket.create_server((HOST, 0))).getsockname()[1] for name in protocols}
    return ports


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


@contextlib.contextmanager
def serving(command: Sequence[object], ports: dict[str, int]) -> Iterator[Server]:
    """Runs a server with all its threads on the server's CPU."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("SLIPRING_")}
    with tempfile.NamedTemporaryFile() as log:
        process = start(["taskset", "-c", SERVER_CPU, *command], log.name, limit=3600, env=environment)
        try:
            def child() -> str:  # of timeout(1)
                return str(output("pgrep", "-P", str(process.pid)))
            wait_for(lambda: process.poll() is not None or (child() and all(map(listens, ports.values()))), 30,
                     f"the start of {command[0]}")
            if process.poll() is not None:
                raise BenchError(f"{command[0]} did not start: {read(log.name)[-300:]}")
            yield Server(int(child()), ports)
        finally:
            end(process)


@contextlib.contextmanager
def node(build: str, *flags: object) -> Iterator[Server]:
    ports = free_ports("RESP", "memcached", "native")
    with tempfile.TemporaryDirectory() as folder, serving([
            program("slipringd", build), "--config", "/dev/null", "--run-dir", folder, "--state-dir", folder,
            "--bind", HOST, "--workers", 1, "--memory", f"{MEMORY_MB}M", "--resp.port", ports["RESP"],
            "--memcached.port", ports["memcached"], "--native.port", ports["native"], *flags],
            {name: port for name, port in ports.items() if name != "native"}) as server:  # UDP does not listen
        yield server._replace(ports=ports)


def redis(name: str) -> contextlib.AbstractContextManager[Server]:
    ports = free_ports("RESP")
    return serving([name, "--bind", HOST, "--port", ports["RESP"], "--save", "", "--appendonly", "no"], ports)


def memcached() -> contextlib.AbstractContextManager[Server]:
    ports = free_ports("memcached")
    return serving(["memcached", "-l", HOST, "-p", ports["memcached"], "-t", 1, "-m", MEMORY_MB, "-u", "nobody"], ports)


def generate(server: Server, load: Load, seconds: float, *options: str) -> Run:
    run: Run = run_json([
        "taskset", "-c", CLIENT_CPU, program("bench/bench_clients"), "--connections", CONNECTIONS, "--keys", KEYS,
        "--reads", 100 if load.op == "GET" else 0, "--pipeline", load.pipeline, "--seconds", seconds,
        "--port", server.ports[load.protocol], "--pid", server.pid,
        *(["--memcached"] if load.protocol == "memcached" else []), *options, HOST])[0]
    if run["missed"] or run["refused"] or not run["answered"]:
        raise BenchError(f"{load}: {run['answered']} answers, {run['missed']} misses, {run['refused']} errors")
    return {"ops_per_s": run["ops_per_s"], "server_us": run["server_cpu_ns"] / run["answered"] / 1e3,
            "client_us": run["client_cpu_ns"] / run["answered"] / 1e3,
            "p99_us": run[load.op.lower()]["latency_us"]["p99"]}


def measure(servers: dict[str, Server], args: Namespace) -> list[Run]:
    runs = []
    for server in servers.values():
        generate(server, next(load for load in LOADS if load.protocol in server.ports), 0.01)  # stores the keys
    for turn in range(args.repeat):
        for load in LOADS:
            for name in in_turn([name for name in servers if load.protocol in servers[name].ports], turn):
                with stopped([other.pid for other in servers.values() if other is not servers[name]]):
                    run = undisturbed(name, [servers[name].pid], {SERVER_CPU},
                                      functools.partial(generate, servers[name], load, args.seconds, "--loaded"))
                runs.append({"load": str(load), "server": name, "turn": turn, **run})
    return runs


def show(runs: list[Run]) -> None:
    """Ratios are medians of the turns' ratios, and above 1 where the node is better."""
    rows = [[f"loopback, {CONNECTIONS} connections", "requests/s", "p99 us", "server's CPU us", "client's",
             "node's relative rate", "per CPU time", "range of turns"]]
    for load in LOADS:
        same = [run for run in runs if run["load"] == str(load)]
        ours = [run for run in same if run["server"] == NODE]
        for name in dict.fromkeys(run["server"] for run in same):
            theirs = [run for run in same if run["server"] == name]
            rates = [a["ops_per_s"] / b["ops_per_s"] for a, b in zip(ours, theirs)]
            costs = [b["server_us"] / a["server_us"] for a, b in zip(ours, theirs)]
            ratios = [f"{median(rates):.2f}", f"{median(costs):.2f}", f"{min(costs):.2f}..{max(costs):.2f}"]
            rows.append([f"{load}: {name}"] + [f"{median([run[key] for run in theirs]):.{digits}f}" for key, digits in (
                ("ops_per_s", 0), ("p99_us", 0), ("server_us", 2), ("client_us", 2))] +
                (ratios if name != NODE else [""] * len(ratios)))
    table(rows)


def part_sockets(args: Namespace) -> dict[str, Any]:
    for name in ("redis-server", "memcached"):
        if not shutil.which(name):
            raise BenchError(f"{name} is not on PATH: run `scripts/deps`")
    like_redis = [name for name in ("redis-server", "valkey-server") if shutil.which(name)]
    if "valkey-server" not in like_redis:
        print("  valkey-server is not on PATH, so it is left out")
    with contextlib.ExitStack() as stack:
        servers = {name: stack.enter_context(node(build)) for name, build in zip((NODE, BESIDE), builds(args))}
        servers.update({name: stack.enter_context(redis(name)) for name in like_redis})
        servers["memcached"] = stack.enter_context(memcached())
        runs = measure(servers, args)
    show(runs)
    return {"connections": CONNECTIONS, "keys": KEYS, "runs": runs,
            "versions": {name: output(name, "--version") for name in like_redis}}
