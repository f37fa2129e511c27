"""bench/run megabytes: messages and entries of streams of many megabytes, on a socket node beside Valkey or Redis."""
from __future__ import annotations

import contextlib
import functools
import os
import re
import shutil
import threading
import time
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

from beside import builds, in_turn
from blocking_part import connect, cpu_seconds
from cpu_guard import retried, watched
from harness import BenchError, median, output, read, table
from peers_client import RespClient, command
from peers_replicated import read_p99_us
from places import CLIENT_CPU, SERVER_CPU
from sockets_part import HOST, NODE, node, redis

MB, LIGHT_KEYS, BYTES_PER_TURN = 1_000_000, 100, 1_500_000_000
FIGURES = ("per second", "ms of CPU each", "MB more at the peak", "us p99 of small GETs")


class Load(NamedTuple):
    op: str
    size: int
    subscribers: int = 0

    def __str__(self) -> str:
        return f"{self.op} of {self.size // MB} MB" + (f" to {self.subscribers}" if self.subscribers else "")


LOADS = [*(Load("PUBLISH", size * MB, count) for size in (1, 16) for count in (1, 20)), Load("XADD", 2 * MB),
         Load("GET", 16 * MB)]


def resident_mb(pid: int, field: str) -> float:
    return int(re.findall(rf"{field}:\s*(\d+)", read(f"/proc/{pid}/status"))[0]) * 1024 / MB


def receive(client: RespClient, room: memoryview) -> None:
    received = 0
    while received < len(room):
        if not (more := client.connection.recv_into(room[received:])):
            raise client.unexpected(b"")
        received += more


def repeat(load: Load, client: RespClient, subscribers: list[RespClient], count: int) -> float:
    """Returns the seconds. Only the last large reply is compared, so that the client does little work."""
    os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), 19)  # the light client shares this CPU
    value = os.urandom(load.size)
    request, expected = {
        "PUBLISH": (command("PUBLISH", "news", value), command("message", "news", value)),
        "XADD": (command("XADD", "stream", "MAXLEN", 8, "*", "result", value), b""),
        "GET": (command("GET", "large"), command(value)[4:])}[load.op]
    if load.op == "GET":
        client.call("SET", "large", value)
    room, begun = memoryview(bytearray(len(expected))), time.monotonic()
    for _ in range(count):
        client.connection.sendall(request)
        if load.op != "GET" and (reply := client.receive(b"\r\n", 1 + (load.op == "XADD"))).startswith(b"-"):
            raise client.unexpected(reply)
        for reader in [client] if load.op == "GET" else subscribers:
            receive(reader, room)
    seconds = time.monotonic() - begun
    if room.obj != expected:
        raise client.unexpected(bytes(room[:100]))
    return seconds


def measure(name: str, build: str, load: Load, scale: float) -> tuple[float, ...]:
    """Each turn has a new process, for its peak."""
    count = max(2, int(scale * BYTES_PER_TURN / load.size / (1 + load.subscribers)))
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(node(build, "--memory", "1G") if name == NODE else redis(name))
        heavy, light, *subscribers = (stack.enter_context(connect((HOST, server.ports["RESP"])))
                                      for _ in range(2 + load.subscribers))
        light.store(LIGHT_KEYS, 64)
        for subscriber in subscribers:
            subscriber.connection.sendall(command("SUBSCRIBE", "news"))
            subscriber.receive(b":1\r\n")
        stack.enter_context(watched(name, [server.pid], {SERVER_CPU}))
        idle_mb, cpu_before = resident_mb(server.pid, "VmRSS"), cpu_seconds(server.pid)
        job = stack.enter_context(ThreadPoolExecutor(1)).submit(repeat, load, heavy, subscribers, count)
        p99_us = read_p99_us(light, LIGHT_KEYS, job.done)
        figures = (count / job.result(), 1000 * (cpu_seconds(server.pid) - cpu_before) / count,
                   resident_mb(server.pid, "VmHWM") - idle_mb, p99_us)
    return figures


def part_megabytes(args: Namespace) -> dict[str, Any]:
    peer = next(filter(shutil.which, ("valkey-server", "redis-server")), None)
    if not peer:
        raise BenchError("redis-server is not on PATH: run `scripts/deps`")
    results: dict[str, dict[str, list[tuple[float, ...]]]] = {str(load): {NODE: [], peer: []} for load in LOADS}
    with contextlib.ExitStack() as stack:
        stack.callback(os.sched_setaffinity, 0, os.sched_getaffinity(0))
        os.sched_setaffinity(0, {CLIENT_CPU})
        for turn, load in ((turn, load) for turn in range(args.repeat) for load in LOADS):
            for name in in_turn([NODE, peer], turn):
                attempt = functools.partial(measure, name, builds(args)[0], load, args.seconds)
                results[str(load)][name].append(retried(attempt))
    rows = [["medians", NODE, peer, "ratio"]]
    for label, turns in results.items():
        for index, figure in enumerate(FIGURES):
            ours, theirs = (median([each[index] for each in turns[name]]) for name in (NODE, peer))
            rows.append([f"{label}, {figure}", f"{ours:.1f}", f"{theirs:.1f}",
                         f"{ours / theirs:.2f}" if theirs else "-"])
    table(rows)
    return {"figures": FIGURES, "rows": results, "versions": {peer: output(peer, "--version")}}
