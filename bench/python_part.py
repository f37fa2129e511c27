"""The client's CPU time and latency of Python clients, each with its own server; over loopback and without root."""
from __future__ import annotations

import contextlib
import functools
import glob
import os
import shutil
import sys
import tempfile
from argparse import Namespace
from typing import Any, NamedTuple

from beside import in_turn
from cpu_guard import stopped, undisturbed
from harness import BUILD, BenchError, headline, median, program, run_json, table
from places import CLIENT_CPU, SERVER_CPU
from sockets_part import HOST, Run, Server, memcached, node, redis

ROOT = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
OURS, SEALED, REDIS_PY, PYMEMCACHE = "slipring", "encrypted", "redis-py", "pymemcache"
KEY = os.urandom(32).hex()


class Client(NamedTuple):
    package: str
    server: Server
    protocol: str
    paths: list[str]
    arguments: tuple[str, ...] = ()


def run_client(client: Client, seconds: float) -> list[Run]:
    runs: list[Run] = run_json(
        ["taskset", "-c", CLIENT_CPU, sys.executable, "-B", f"{ROOT}/bench/python_client.py", client.package, HOST,
         client.server.ports[client.protocol], seconds, *client.arguments],
        env={**os.environ, "PYTHONPATH": ":".join(client.paths), "SLIPRING_LIBRARY": program("libslipring.so.0")})
    return runs


def measure(clients: dict[str, Client], args: Namespace) -> list[Run]:
    runs, pids = [], {client.server.pid for client in clients.values()}
    for turn in range(args.repeat):
        for name in in_turn(list(clients), turn):
            pid = clients[name].server.pid
            with stopped(pids - {pid}):
                calls = undisturbed(name, [pid], {SERVER_CPU},
                                    functools.partial(run_client, clients[name], args.seconds))
            runs += [{"client": name, "turn": turn, **call} for call in calls]
    return runs


def show(runs: list[Run], names: list[str]) -> None:
    """A ratio is the median of the turns' ratios to the fastest peer, and above 1 where our library is faster."""
    worst = float("inf")
    for figure, title in ("cpu_us", "client's CPU time"), ("p50_us", "median latency"):
        rows = [[f"{title}, us", *names, "times as fast"]]
        for call in dict.fromkeys(run["call"] for run in runs):
            times = {name: [run[figure] for run in runs if (run["client"], run["call"]) == (name, call)]
                     for name in names}
            peer = min((times[name] for name in names if name not in (OURS, SEALED) and times[name]), key=median)
            ratio = median([theirs / ours for theirs, ours in zip(peer, times[OURS])])
            rows.append([call, *(f"{median(times[name]):.1f}" if times[name] else "-" for name in names),
                         f"{ratio:.2f}"])
            worst = min(worst, ratio)
        table(rows)
    headline("speed relative to the fastest peer, in the worst row", worst)


def part_python(args: Namespace) -> dict[str, Any]:
    peer = "valkey-server" if shutil.which("valkey-server") else "redis-server"
    for name in (peer, "memcached"):
        if not shutil.which(name):
            raise BenchError(f"{name} is not on PATH: run `scripts/deps test`")
    ours, current = [f"{ROOT}/lib/client/python"], glob.glob(f"{ROOT}/build/clients/hiredis/lib/*/site-packages")
    with contextlib.ExitStack() as stack:
        key_file = stack.enter_context(tempfile.NamedTemporaryFile("w"))
        print(KEY, file=key_file, flush=True)
        own = stack.enter_context(node(BUILD, "--native.shared-key-file", key_file.name,
                                       "--auth.open", "resp,memcached,native"))
        like_redis = stack.enter_context(redis(peer))
        clients = {OURS: Client("slipring", own, "native", ours),
                   SEALED: Client("slipring", own, "native", ours, (KEY,)),
                   f"Debian's {REDIS_PY}": Client("redis", like_redis, "RESP", []),
                   PYMEMCACHE: Client("pymemcache", stack.enter_context(memcached()), "memcached", [])}
        if current:
            clients[f"{REDIS_PY} 7"] = Client("redis", like_redis, "RESP", [f"{ROOT}/build/clients/redis-py", *current])
        runs = measure(clients, args)
    show(runs, list(clients))
    return {"peer": peer, "runs": runs}
