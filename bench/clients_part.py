"""bench/run clients: a cluster under many clients, compared with Redis and a replica.

It also measures each consistency level, and how soon a node is in sync again after an outage.
"""
from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from typing import Any

from beside import in_turn
from cpu_guard import undisturbed
from harness import ROOT, end, headline, median, program, run_json, start, table, wait_for
from replication_part import await_replication

sys.path.insert(0, os.path.join(ROOT, "tests/system"))
import cluster  # noqa: E402
import rack  # noqa: E402

NODES = 3
SETTINGS = {"cluster.lease_time": "100ms", "memory": "256M"}  # the defaults, which the lab overrides
COUNTS = (1, 10, 100, 1000)  # clients, each with one request in flight
MIXES = (95, 50)             # percentages of reads
TURNS = 3
LEVELS = ("one", "quorum", "all")
OUTAGES_S = [int(seconds) for seconds in os.environ.get("BENCH_AWAY_SECONDS", "1 10 60").split()]
RATE = 2000                  # requests per second during an outage, half of them writes
RESYNC_TIMEOUT_S = 60


class Servers:
    """The addresses that clients connect to, and the server processes whose CPU time is measured."""

    def __init__(self, name: str, lab: rack.Lab, addresses: list[str], pids: list[int],
                 options: tuple[str, ...] = ()) -> None:
        self.name = name
        self.lab, self.addresses, self.pids, self.options, self.loaded = lab, addresses, pids, options, False

    def command(self, *options: Any) -> list[Any]:
        return [rack.LAB, "exec", program("bench/bench_clients"), *self.options, *options, *self.addresses]

    def cpu_s(self) -> float:
        return float(sum(rack.cpu_seconds(pid) for pid in self.pids))

    def measure(self, seconds: float, reads: int, count: int) -> dict[str, Any]:
        """Servers and clients outnumber the CPUs, so they share all of them. Fails if anything else used one."""
        return undisturbed(self.name, self.pids, os.sched_getaffinity(0), lambda: self.run(seconds, reads, count))

    def run(self, seconds: float, reads: int, count: int) -> dict[str, Any]:
        before = self.cpu_s()
        command = self.command("--seconds", seconds, "--reads", reads, "--connections", count,
                               *(["--loaded"] if self.loaded else []))
        run, = run_json(command, env=self.lab.env)
        if self.loaded:
            run["server_us_per_op"] = (self.cpu_s() - before) * 1e6 / run["answered"]
        self.loaded = True
        return dict(run)


# --- the servers ------------------------------------------------------------------

@contextlib.contextmanager
def slipring(copies: int, **settings: str) -> Iterator[Servers]:
    settings = {**SETTINGS, **{f"cluster.{key}": value for key, value in settings.items()}}
    with cluster.cluster("clients", nodes=NODES, settings=settings, arguments=("--rf", copies)) as lab:
        await_replication(lab)
        nodes = lab.nodes()
        yield Servers("slipring", lab, [lab.address(node) for node in nodes], [lab.pid(node) for node in nodes])


def redis_start(lab: rack.Lab, node: str, *options: str) -> tuple[subprocess.Popen[str], int]:
    """Starts redis-server in a node's namespace. Returns the wrapper process and the pid of the server."""
    lab("in", node, "ip", "addr", "add", f"{lab.address(node)}/24", "dev", "e0")
    process = start([rack.LAB, "in", node, "redis-server", "--bind", lab.address(node), "--protected-mode", "no",
                     "--save", "", "--appendonly", "no", "--repl-diskless-sync-delay", "0", *options],
                    "/dev/null", env=lab.env)

    def pid() -> int | None:
        pids = subprocess.run(["ip", "netns", "pids", f"{lab.name}-{node}"], text=True,
                              capture_output=True).stdout.split()
        return next((int(each) for each in pids if process_name(each) == "redis-server"), None)
    wait_for(pid, 10, "redis-server")
    return process, pid() or 0


def process_name(pid: str) -> str:
    with contextlib.suppress(OSError), open(f"/proc/{pid}/comm") as f:
        return f.read().strip()
    return ""


@contextlib.contextmanager
def redis(_: int) -> Iterator[Servers]:
    """Starts a Redis master and its replica. With WAIT 1 a write completes when the replica has it."""
    lab = rack.Lab(f"t{os.getpid()}redis")
    processes: list[subprocess.Popen[str]] = []
    folder = tempfile.TemporaryDirectory()  # the replica receives its first snapshot as a file
    try:
        lab("up", "--empty", 2)
        first, first_pid = redis_start(lab, "n1", "--dir", folder.name)
        processes.append(first)
        replica, replica_pid = redis_start(lab, "n2", "--dir", folder.name, "--replicaof", f"{lab.address('n1')} 6379")
        processes.append(replica)
        state = ("redis-cli", "-h", lab.address("n1"), "info", "replication")
        wait_for(lambda: "state=online" in lab.exec(*state, check=False).stdout, 20, "the replica")
        yield Servers("redis-server", lab, [lab.address("n1")], [first_pid, replica_pid], ("--wait",))
    finally:
        for process in processes:
            end(process)
        lab("down", "--wipe", check=False)
        folder.cleanup()


SERVERS: dict[str, tuple[Callable[[int], contextlib.AbstractContextManager[Servers]], int]] = {
    "slipring, 2 copies": (slipring, 2), "slipring, 3 copies": (slipring, 3),
    "redis 7.0, a replica, WAIT 1": (redis, 2)}


# --- many clients -----------------------------------------------------------------

def loads(args: Namespace) -> list[dict[str, Any]]:
    runs: list[dict[str, Any]] = []
    for turn in range(min(args.repeat, TURNS)):
        for name in in_turn(list(SERVERS), turn):
            make, copies = SERVERS[name]
            with make(copies) as servers:
                servers.run(0.5, 50, 10)  # stores the keys, and warms up
                runs += [{"server": name, "turn": turn, **servers.measure(args.seconds, reads, count)}
                         for reads in MIXES for count in COUNTS]
    return runs


def show_loads(runs: list[dict[str, Any]]) -> None:
    for reads in MIXES:
        rows = [[f"{reads} % reads, clients", "server", "operations/s", "GET p50 us", "p99", "SET p50 us", "p99",
                 "server CPU us/op", "refused", "wrong"]]
        for count in COUNTS:
            for server in SERVERS:
                same = [run for run in runs
                        if (run["reads"], run["connections"], run["server"]) == (reads, count, server)]
                times = [f"{median([run[op]['latency_us'][p] for run in same]):.0f}" for op in ("get", "set")
                         for p in ("p50", "p99")]
                refused = sum(run["refused"] + run["unconfirmed"] for run in same)
                wrong = sum(run["wrong"] + run["missed"] for run in same)
                rows.append([str(count), server, f"{median([run['ops_per_s'] for run in same]):.0f}", *times,
                             f"{median([run['server_us_per_op'] for run in same]):.1f}", str(refused), str(wrong)])
        table(rows)


# --- consistency levels --------------------------------------------------------------

def levels(args: Namespace) -> list[dict[str, Any]]:
    """Runs the same load against clusters that differ only in their consistency level."""
    runs: list[dict[str, Any]] = []
    for turn in range(min(args.repeat, TURNS)):
        for level in in_turn(list(LEVELS), turn):
            with slipring(NODES, read_consistency=level, write_consistency=level) as servers:
                servers.run(0.5, 50, 10)
                runs.append({"level": level, "turn": turn, **servers.measure(2 * args.seconds, 50, 10)})
    return runs


def show_levels(runs: list[dict[str, Any]]) -> None:
    rows = [["level, 3 copies, 10 clients", "GET p50 us", "p99", "SET p50 us", "p99"]]
    for level in LEVELS:
        same = [run for run in runs if run["level"] == level]
        times = [median([run[op]["latency_us"][p] for run in same]) for op in ("get", "set") for p in ("p50", "p99")]
        rows.append([level] + [f"{time:.0f}" for time in times])
    table(rows)


# --- resync after an outage ---------------------------------------------------------

def is_fully_replicated(lab: cluster.Cluster) -> bool:
    copies = lab.status("n1")["copies"]
    return bool(copies["state"] == "kept" and copies["slots_short"] == copies["slots_moving"] == 0)


def measure_resyncs() -> list[dict[str, Any]]:
    """Pauses a node while clients use the others, and measures how long it then takes to resync."""
    runs: list[dict[str, Any]] = []
    with slipring(NODES) as servers:
        lab, pid = servers.lab, servers.pids[-1]
        assert isinstance(lab, cluster.Cluster)
        servers.addresses = servers.addresses[:-1]
        clients = start(servers.command("--connections", 20, "--rate", RATE, "--seconds", 600), "/dev/null",
                        env=lab.env)
        time.sleep(2)
        for seconds in OUTAGES_S:
            os.kill(pid, signal.SIGSTOP)
            time.sleep(seconds)
            missed = lab.status("n1")["copies"]["slots_short"]
            os.kill(pid, signal.SIGCONT)
            begun = time.monotonic()
            rack.wait_for(lambda: is_fully_replicated(lab), RESYNC_TIMEOUT_S, "the end of the resync")
            runs.append({"away_s": seconds, "slots_missed": missed, "in_sync_ms": (time.monotonic() - begun) * 1000})
            rack.wait_for(lab.settled, RESYNC_TIMEOUT_S, "one cluster")
            time.sleep(6)  # a node that fails again at once stays in the in-sync set for five seconds
        end(clients)
    return runs


def show_resyncs(runs: list[dict[str, Any]]) -> None:
    table([[f"node outage, {RATE} requests/s, 50 % writes", "under-replicated slots", "resync, ms"]] +
          [[f"{run['away_s']} s", str(run["slots_missed"]), f"{run['in_sync_ms']:.0f}"] for run in runs])


def part_clients(args: Namespace) -> dict[str, Any]:
    runs = loads(args)
    show_loads(runs)
    for reads in MIXES:
        rates = [median([run["ops_per_s"] for run in runs
                         if (run["reads"], run["connections"], run["server"]) == (reads, 100, server)])
                 for server in ("slipring, 2 copies", "redis 7.0, a replica, WAIT 1")]
        headline(f"operations/s of 100 clients, {reads} % reads, relative to Redis with one replica",
                 rates[0] / rates[1])
    by_level = levels(args)
    show_levels(by_level)
    away = measure_resyncs()
    show_resyncs(away)
    return {"settings": SETTINGS, "runs": runs, "levels": by_level, "away": away}
