"""What blocked clients cost an idle server, and how soon a push wakes one; over loopback and without root."""
from __future__ import annotations

import contextlib
import glob
import os
import resource
import shutil
import socket
import tempfile
import time
from argparse import Namespace
from collections.abc import Iterator
from typing import Any

from beside import builds, in_turn
from cpu_guard import run_seconds, stopped
from harness import BenchError, headline, median, output, program, table, wait_for
from peers_client import RespClient, command
from places import SERVER_CPU
from sockets_part import HOST, NODE, Server, node, redis, serving

WAITERS, WAKES, IDLE_S, SETTLE_S = 1000, 1000, 3, 0.0002
WORKERS, QUEUES, ROUNDS = 1500, 50, 4
IDLE = {"no client": (0, 1), f"{WAITERS} clients on one key": (WAITERS, 1),
        f"{WAITERS} clients on a key each": (WAITERS, WAITERS)}
CLUSTER = "busiest of three nodes"

Address = tuple[str, int]


def connect(address: Address) -> RespClient:
    connection = socket.create_connection(address, 60)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return RespClient(f"port {address[1]}", connection)


def await_blocked(client: RespClient, count: int) -> None:
    wait_for(lambda: b"blocked_clients:%d\r\n" % count in client.call("INFO", "clients"), 60, f"{count} waiters")


def cpu_seconds(pid: int) -> float:
    return float(sum(map(run_seconds, glob.glob(f"/proc/{pid}/task/*"))))


def idle_percent(address: Address, pids: list[int], waiters: int, keys: int, seconds: float) -> float:
    """Of one core, for the busiest process."""
    with contextlib.ExitStack() as stack:
        observer, *clients = (stack.enter_context(connect(address)) for _ in range(1 + waiters))
        await_blocked(observer, 0)
        for number, client in enumerate(clients):
            client.connection.sendall(command("BLPOP", f"idle:{number % keys}", 0))
        await_blocked(observer, waiters)
        time.sleep(seconds / 4)
        before, begun = list(map(cpu_seconds, pids)), time.monotonic()
        time.sleep(seconds)
        most, passed = max(cpu_seconds(pid) - used for pid, used in zip(pids, before)), time.monotonic() - begun
    return 100 * most / passed


def timeout_us(addresses: list[Address], pids: list[int], rounds: int) -> float:
    """The CPU time of all servers for one pop of an idle worker, which waits for many queues as Sidekiq does."""
    pop = command("BRPOP", *(f"idle:{queue}" for queue in range(QUEUES)), 2)
    with contextlib.ExitStack() as stack:
        workers = [stack.enter_context(connect(addresses[i % len(addresses)])) for i in range(WORKERS)]
        before = sum(map(cpu_seconds, pids))
        for _ in range(rounds):
            for worker in workers:
                worker.connection.sendall(pop)
            if replies := {worker.receive(b"\r\n") for worker in workers} - {b"*-1\r\n"}:
                raise BenchError(f"an idle worker got {replies.pop()!r}")
        used = sum(map(cpu_seconds, pids)) - before
    return 1e6 * used / (rounds * WORKERS)


def wake_us(address: Address, count: int) -> float:
    """The median time from sending a push until the waiter has its element.

    Client and servers must share one CPU: a virtual machine can take a millisecond to wake an idle one.
    """
    times = []
    with connect(address) as pusher, connect(address) as waiter:
        for number in range(count):
            waiter.connection.sendall(command("BLPOP", f"queue:{number % 12}", 0))
            time.sleep(SETTLE_S)  # a second look would come after a long sleep, which leaves the caches cold
            await_blocked(pusher, 1)
            time.sleep(SETTLE_S)
            push, begun = command("RPUSH", f"queue:{number % 12}", "job"), time.perf_counter()
            pusher.connection.sendall(push)
            waiter.receive(b"job\r\n")
            times.append(1e6 * (time.perf_counter() - begun))
            pusher.receive(b":1\r\n")
    return float(median(times))


@contextlib.contextmanager
def cluster(build: str, *flags: object) -> Iterator[tuple[Address, list[int]]]:
    """Three nodes with three copies, on an address of their own."""
    host = f"127.57.{os.getpid() // 250 % 250}.{1 + os.getpid() % 250}"
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        nodes = [stack.enter_context(serving([
            program("slipringd", build), "--config", "/dev/null", "--run-dir", folder, "--state-dir", folder,
            "--bind", host, "--port-offset", n, "--node-id", f"n{n + 1}", "--join", f"{host}:7946", "--workers", 1,
            "--cluster.replication-factor", 3, "--cluster.lease-time", "500ms", *flags], {})) for n in range(3)]

        def is_formed() -> bool:
            with contextlib.suppress(OSError), connect((host, 6379)) as client:
                return (b"cluster_size:3\r\n" in client.ask("CLUSTER", "INFO") and
                        all(client.ask("DEL", f"queue:{key}") == b":0\r\n" for key in range(12)))
            return False
        wait_for(is_formed, 60, "a cluster of three")
        time.sleep(2)  # for its first resyncs
        yield (host, 6379), [each.pid for each in nodes]


def part_blocking(args: Namespace) -> dict[str, Any]:
    peer = next(filter(shutil.which, ("valkey-server", "redis-server")), None)
    if not peer:
        raise BenchError("redis-server is not on PATH: run `scripts/deps`")
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    seconds, wakes = IDLE_S * args.seconds, max(20, int(WAKES * args.seconds))
    idle: dict[str, dict[str, float]] = {label: {} for label in IDLE}
    rounds, timeouts = max(1, int(ROUNDS * args.seconds)), dict[str, float]()
    wake: dict[str, list[float]] = {NODE: [], peer: []}
    with contextlib.ExitStack() as stack:
        stack.callback(os.sched_setaffinity, 0, os.sched_getaffinity(0))
        servers: dict[str, Server] = {NODE: stack.enter_context(node(builds(args)[0])),
                                      peer: stack.enter_context(redis(peer))}
        os.sched_setaffinity(0, {SERVER_CPU})
        for turn, name in ((turn, name) for turn in range(args.repeat) for name in in_turn(list(servers), turn)):
            address = HOST, servers[name].ports["RESP"]
            with stopped([other.pid for other in servers.values() if other is not servers[name]]):
                wake[name].append(wake_us(address, wakes))
                for label, load in IDLE.items() if turn == 0 else ():
                    idle[label][name] = idle_percent(address, [servers[name].pid], *load, seconds)
                if turn == 0:
                    timeouts[name] = timeout_us([address], [servers[name].pid], rounds)
    with cluster(builds(args)[0]) as (address, pids), contextlib.ExitStack() as stack:
        for label, load in IDLE.items():
            idle[label][CLUSTER] = idle_percent(address, pids, *load, seconds)
        timeouts[CLUSTER] = timeout_us([(address[0], address[1] + n) for n in range(len(pids))], pids, rounds)
        stack.callback(os.sched_setaffinity, 0, os.sched_getaffinity(0))
        for task in ["0", *(task for pid in pids for task in os.listdir(f"/proc/{pid}/task"))]:
            os.sched_setaffinity(int(task), {SERVER_CPU})
        wake[CLUSTER] = [wake_us(address, wakes // 4)]
    table([["", NODE, peer, CLUSTER],
           *([f"% of a core, {label}", *(f"{percent[name]:.2f}" for name in wake)] for label, percent in idle.items()),
           [f"us of all CPUs for an idle pop of {QUEUES} queues", *(f"{timeouts[name]:.0f}" for name in wake)],
           ["us from a push to its waiter", *(f"{median(times):.0f}" for times in wake.values())]])
    headline(f"% of a core with {WAITERS} blocked clients",
             max(percent[name] for percent in idle.values() for name in (NODE, CLUSTER)))
    print(f"  time to wake relative to {peer}: {median(wake[NODE]) / median(wake[peer]):.2f}")
    return {"idle_percent": idle, "wake_us": wake, "timeout_us": timeouts,
            "versions": {peer: output(peer, "--version")}}
