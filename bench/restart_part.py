"""bench/run restart: the time from the start of a cleanly stopped node until it is in sync, while clients write.

Three socket nodes with logs are compared with a Valkey primary and its replica, which saves its data when it stops and
then asks for a partial resync. All run on loopback and share the machine's CPUs. Their files are in the temporary
directory ($TMPDIR), and in the page cache as far as memory allows.
"""
from __future__ import annotations

import contextlib
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
from argparse import Namespace
from collections.abc import Iterator
from typing import Any

from beside import builds
from harness import BenchError, end, headline, median, output, program, read, start, table, wait_for
from peers_client import KEY, RespClient

PEER, KEYS, VALUE_LEN, WORKERS = "valkey-server", (2_000_000, 20_000_000), 100, 2
BYTES_PER_KEY, LEAST_MIB = 250, 128  # of the memory setting, so that nothing is evicted
SETS_PER_S, SETS_PER_BATCH = 10_000, 100
RESP_PORT, PATIENCE_S, LIMIT_S = 6379, 600, 7200


class Servers:
    """The first one is restarted, and the second one takes the writes."""

    count = 0

    def __init__(self, folder: str, keys: int) -> None:
        self.folder, self.memory_mib = folder, max(LEAST_MIB, keys * BYTES_PER_KEY >> 20)
        self.hosts = [f"127.59.{os.getpid() % 250}.{n + 1}" for n in range(self.count)]
        self.processes: dict[int, subprocess.Popen[str]] = {}

    def command(self, number: int) -> list[object]:
        raise NotImplementedError

    def is_in_sync(self, number: int) -> bool:
        raise NotImplementedError

    def received_bytes(self) -> int:
        """What the first server has got from the others since its start."""
        raise NotImplementedError

    def connect(self, number: int) -> RespClient:
        return RespClient(self.hosts[number], socket.create_connection((self.hosts[number], RESP_PORT), PATIENCE_S))

    def has_loaded(self, number: int) -> bool:
        if self.processes[number].poll() is not None:
            raise BenchError(f"a server has ended: {read(f'{self.folder}/{number}.log')[-300:]}")
        with contextlib.suppress(ConnectionError), self.connect(number) as client:
            return client.ask("PING") == b"+PONG\r\n"
        return False

    def start(self, number: int) -> None:
        self.processes[number] = start(self.command(number), f"{self.folder}/{number}.log", LIMIT_S,
                                       env={"PATH": os.environ["PATH"]})

    def stop(self, number: int, how: int = signal.SIGTERM) -> None:
        """A second signal, as timeout(1) would pass on, cuts a node's handover short."""
        os.kill(int(output("pgrep", "-P", str(self.processes[number].pid))), how)
        self.processes[number].wait(PATIENCE_S)

    def kill(self, number: int) -> None:
        """A killed server keeps its port until its memory is freed, and the next product needs that port."""
        if self.processes[number].poll() is None:
            self.stop(number, signal.SIGKILL)
        end(self.processes[number])

    def await_sync(self) -> None:
        wait_for(lambda: all(self.has_loaded(n) and self.is_in_sync(n) for n in range(self.count)), PATIENCE_S,
                 "all servers in sync")


class Nodes(Servers):
    count = 3

    def __init__(self, folder: str, keys: int, build: str) -> None:
        super().__init__(folder, keys)
        self.build = build

    def command(self, number: int) -> list[object]:
        return [program("slipringd", self.build), "--config", "/dev/null", "--run-dir", self.folder,
                "--state-dir", self.folder, "--bind", self.hosts[number], "--node-id", f"n{number}",
                "--join", ",".join(self.hosts), "--workers", WORKERS, "--memory", f"{self.memory_mib}M",
                "--cluster.replication-factor", 3, "--persistence.mode", "batch"]

    def get(self, number: int, path: str) -> bytes:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(f"{self.folder}/n{number}.sock")
            connection.sendall(f"GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
            return b"".join(iter(lambda: connection.recv(1 << 16), b""))

    def is_in_sync(self, number: int) -> bool:
        status = self.get(number, "/cluster/status")
        return (self.get(number, "/readyz").split()[1] == b"200" and b'"kept"' in status and
                re.search(rb'"slots_short": ?0\b', status) is not None)

    def received_bytes(self) -> int:
        return sum(map(int, re.findall(rb"(?m)^slipring_copies_bytes_in_total\S* (\d+)", self.get(0, "/metrics"))))


class Valkey(Servers):
    count = 2

    def command(self, number: int) -> list[object]:
        """The default backlog of 10 MB would not outlast the load."""
        follows = ["--replicaof", self.hosts[1], RESP_PORT, "--shutdown-on-sigterm", "save"] if number == 0 else []
        return [PEER, "--bind", self.hosts[number], "--dir", self.folder, "--dbfilename", f"{number}.rdb",
                "--save", "", "--repl-backlog-size", f"{self.memory_mib // 8}mb", "--repl-diskless-sync-delay", 0,
                "--client-output-buffer-limit", "replica 0 0 0", "--protected-mode", "no", *follows]

    def figure(self, number: int, name: str) -> bytes:
        with self.connect(number) as client:
            found = re.search(rb"(?m)^%s:(\w+)" % name.encode(), client.call("INFO", "replication", "stats"))
        return found[1] if found else b""

    def is_in_sync(self, number: int) -> bool:
        if number != 0:
            return True
        written = int(self.figure(1, "master_repl_offset"))
        return self.figure(0, "master_link_status") == b"up" and int(self.figure(0, "slave_repl_offset")) >= written

    def received_bytes(self) -> int:
        return int(self.figure(0, "total_net_repl_input_bytes"))


@contextlib.contextmanager
def writing(servers: Servers, keys: int) -> Iterator[None]:
    """Overwrites random keys at a fixed rate."""
    ends, choice = threading.Event(), random.Random(keys)

    def write(client: RespClient) -> None:
        due = time.monotonic()
        while not ends.wait(max(0.0, (due := due + SETS_PER_BATCH / SETS_PER_S) - time.monotonic())):
            client.connection.sendall(client.sets([KEY % choice.randrange(keys) for _ in range(SETS_PER_BATCH)],
                                                  b"w" * VALUE_LEN))
            client.receive(b"\n", SETS_PER_BATCH)
    with servers.connect(1) as client:
        writer = threading.Thread(target=write, args=(client,))
        writer.start()
        try:
            yield
            if not writer.is_alive():
                raise BenchError("the writes have ended before the restarts")
        finally:
            ends.set()
            writer.join()


def restart(servers: Servers) -> dict[str, float]:
    servers.stop(0)
    begun = time.monotonic()
    servers.start(0)
    wait_for(lambda: servers.has_loaded(0), PATIENCE_S, "the load")
    loaded = time.monotonic()
    wait_for(lambda: servers.is_in_sync(0), PATIENCE_S, "the resync")
    return {"s until loaded": loaded - begun, "s until in sync": time.monotonic() - begun,
            "MB received": servers.received_bytes() / 1e6}


def measure(product: str, keys: int, turns: int) -> dict[str, float]:
    """`product` is PEER, or the folder of a build. Returns the medians."""
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        servers = Valkey(folder, keys) if product == PEER else Nodes(folder, keys, product)
        for number in range(servers.count):
            servers.start(number)
            stack.callback(servers.kill, number)
        servers.await_sync()
        time.sleep(2)  # a new cluster changes its table once more
        servers.await_sync()
        with servers.connect(1) as client:
            client.store(keys, VALUE_LEN)
        figures = []
        with writing(servers, keys):
            for _ in range(turns):
                servers.await_sync()
                figures.append(restart(servers))
        with servers.connect(0) as client:
            if client.item_count() != keys:
                raise BenchError(f"{product} has {client.item_count()} of {keys} keys after its restarts")
    return {name: median([turn[name] for turn in figures]) for name in figures[0]}


def part_restart(args: Namespace) -> dict[str, Any]:
    products = dict(zip(("slipring", "beside"), builds(args)))
    if shutil.which(PEER):
        products["valkey"] = PEER
    else:
        print(f"  {PEER} is not on PATH, so it is left out")
    sizes = [max(1, int(keys * min(1, args.seconds))) for keys in KEYS]
    results = {keys: {name: measure(product, keys, min(3, args.repeat)) for name, product in products.items()}
               for keys in sizes}
    table([["medians", *results[sizes[0]]["slipring"]]] +
          [[f"{keys} keys, {name}", *(f"{value:.2f}" for value in figures.values())]
           for keys, by_name in results.items() for name, figures in by_name.items()])
    for keys, by_name in results.items():
        for name in list(by_name)[1:]:
            headline(f"{keys} keys: time until in sync, relative to {name}",
                     by_name["slipring"]["s until in sync"] / by_name[name]["s until in sync"])
    return {"workers": WORKERS, "sets_per_s": SETS_PER_S, "by_keys": results}
