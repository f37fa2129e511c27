"""What a client of Sentinel notices when the leader's machine fails or is restarted; over loopback and without root.

Three nodes are compared with a primary, two replicas and three Sentinels on three addresses. All have their default
settings unless a row names one. The client's first Sentinel is the one on the leader's machine, which is the worst
case.
"""
from __future__ import annotations

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import redis  # type: ignore[import]

from beside import builds
from harness import BenchError, end, headline, median, output, program, start, table, wait_for

ROOT = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
COUNTER, CURRENT_REDIS_PY = f"{ROOT}/tests/clients/sentinel_counter.py", f"{ROOT}/build/clients/redis-py"
NODES, PASSWORD, PATIENCE_S = "three nodes", "pw", 120

Process = subprocess.Popen[str]
Machines = dict[str, list[Process]]  # by address
Setup = Callable[[list[str], str], Machines]


def start_nodes(build: str, hosts: list[str], folder: str) -> Machines:
    with open(os.open(f"{folder}/password", os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write(PASSWORD)
    environment = {name: value for name, value in os.environ.items() if not name.startswith("SLIPRING_")}
    return {host: [start([
        program("slipringd", build), "--config", "/dev/null", "--run-dir", folder, "--state-dir", folder,
        "--bind", host, "--node-id", f"n{n}", "--join", ",".join(hosts), "--workers", 1, "--writers", "one",
        "--cluster.replication-factor", 3, "--resp.cluster", "sentinel", "--resp.password-file", f"{folder}/password"],
        f"{folder}/{host}.log", env=environment)] for n, host in enumerate(hosts, 1)}


def start_peer(peer: str, down_after_ms: int | None, hosts: list[str], folder: str) -> Machines:
    machines = {}
    for host in hosts:
        os.mkdir(own := f"{folder}/{host}")
        with open(f"{own}/sentinel.conf", "w") as file:
            file.write(f"sentinel monitor mymaster {hosts[0]} 6379 2\nsentinel auth-pass mymaster {PASSWORD}\n"
                       f"sentinel announce-ip {host}\n")
            if down_after_ms:
                file.write(f"sentinel down-after-milliseconds mymaster {down_after_ms}\n")
        both = ["--bind", host, "--dir", own]
        follows = ["--replicaof", hosts[0], "6379"] if host != hosts[0] else []
        machines[host] = [start([peer, *both, "--requirepass", PASSWORD, "--masterauth", PASSWORD,
                                 "--replica-announce-ip", host, *follows], f"{own}/server.log"),
                          start([peer, f"{own}/sentinel.conf", "--sentinel", *both], f"{own}/sentinel.log")]
    return machines


def ready_master(hosts: list[str]) -> str | None:
    """The master, once each Sentinel knows both of the others and two replicas that are in sync."""
    masters = set()
    for host in hosts:
        try:
            with redis.Redis(host, 26379, socket_timeout=5) as client:
                ask: Any = client.execute_command
                linked = [it for it in ask("SENTINEL SLAVES", "mymaster") if it.get("master-link-status") == "ok"]
                if len(linked) != 2 or len(ask("SENTINEL SENTINELS", "mymaster")) != 2:
                    return None
                masters.add(ask("SENTINEL MASTER", "mymaster")["ip"])
        except redis.RedisError:
            return None
    return str(masters.pop()) if len(masters) == 1 else None


@contextlib.contextmanager
def counting(hosts: list[str], library: list[str]) -> Iterator[list[tuple[float, int]]]:
    """Runs the client, and collects the time and the value of each acknowledged increment."""
    client = start([sys.executable, "-B", COUNTER, ",".join(hosts), f"counter{len(library)}", PASSWORD, *library])
    acknowledged: list[tuple[float, int]] = []

    def collect() -> None:
        acknowledged.extend((time.monotonic(), int(line)) for line in client.stdout if line.strip().isdigit())
    reader = threading.Thread(target=collect)
    reader.start()
    try:
        yield acknowledged
    finally:
        end(client)
        reader.join()


def fail_over(setup: Setup, libraries: dict[str, list[str]], how: signal.Signals) -> dict[str, tuple[float, int]]:
    """For each library, the longest pause in seconds and the number of acknowledged increments that were lost."""
    hosts = [f"127.58.{os.getpid() % 250}.{n}" for n in (1, 2, 3)]
    with contextlib.ExitStack() as stack:
        machines = setup(hosts, stack.enter_context(tempfile.TemporaryDirectory()))
        for process in (process for machine in machines.values() for process in machine):
            stack.callback(end, process, signal.SIGKILL)
        wait_for(lambda: ready_master(hosts), PATIENCE_S, "three Sentinels and two replicas", 0.2)
        master = ready_master(hosts)
        if master is None:
            raise BenchError("the Sentinels no longer agree on a master, so the node to stop is unknown; run again")
        ordered = sorted(hosts, key=lambda host: host != master)
        seen = {name: stack.enter_context(counting(ordered, library)) for name, library in libraries.items()}
        wait_for(lambda: min(map(len, seen.values())) > 100, PATIENCE_S, "the first increments")
        victims, counts = machines[master], {name: len(values) - 1 for name, values in seen.items()}
        for process in victims:
            os.kill(int(output("pgrep", "-P", str(process.pid))), how)  # the child of timeout(1)
        for process in victims:
            process.wait(PATIENCE_S)
        ended = time.monotonic()
        wait_for(lambda: all(values[-20][0] > ended for values in seen.values()), PATIENCE_S, "a failover")
        steps = {name: list(zip(values[counts[name]:], values[counts[name] + 1:])) for name, values in seen.items()}
    return {name: (max(after[0] - before[0] for before, after in pairs),
                   sum(max(0, before[1] + 1 - after[1]) for before, after in pairs)) for name, pairs in steps.items()}


def part_sentinel(args: Namespace) -> dict[str, Any]:
    peer = next(filter(shutil.which, ("valkey-server", "redis-server")), None)
    if not peer:
        raise BenchError("redis-server is not on PATH: run `scripts/deps`")
    libraries = {f"redis-py {redis.__version__}": list[str]()}
    for name in os.listdir(CURRENT_REDIS_PY) if os.path.isdir(CURRENT_REDIS_PY) else ():
        if name.endswith(".dist-info"):
            version = name.removeprefix("redis-").removesuffix(".dist-info")
            libraries |= {f"redis-py {version}": [CURRENT_REDIS_PY], "without retries": [CURRENT_REDIS_PY, "no-retry"]}
    nodes, hasty = partial(start_nodes, builds(args)[0]), f"{peer}, down-after 1000"
    rows: dict[str, tuple[Setup, signal.Signals]] = {
        f"kill -9: {NODES}": (nodes, signal.SIGKILL),
        f"kill -9: {hasty}": (partial(start_peer, peer, 1000), signal.SIGKILL),
        f"kill -9: {peer}": (partial(start_peer, peer, None), signal.SIGKILL),
        f"SIGTERM: {NODES}": (nodes, signal.SIGTERM)}
    if args.smoke:
        del rows[f"kill -9: {peer}"]  # its Sentinels wait for 30 s
    runs: dict[str, list[dict[str, tuple[float, int]]]] = {label: [] for label in rows}
    for _ in range(args.repeat):
        for label, (setup, how) in rows.items():
            runs[label].append(fail_over(setup, libraries, how))
    pauses = {label: {name: [run[name][0] for run in done] for name in libraries} for label, done in runs.items()}
    lost = {label: sum(count for run in done for _, count in run.values()) for label, done in runs.items()}
    table([["longest pause in s: median, worst", *libraries, "lost writes"],
           *([label, *(f"{median(times):.2f} {max(times):.2f}" for times in pauses[label].values()), lost[label]]
             for label in rows)])
    first = next(iter(libraries))
    headline(f"pause after kill -9, relative to {hasty}",
             median(pauses[f"kill -9: {NODES}"][first]) / median(pauses[f"kill -9: {hasty}"][first]))
    return {"peer": output(peer, "--version"), "pauses_s": pauses, "lost": lost}
