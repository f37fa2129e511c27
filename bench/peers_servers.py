"""The servers of `bench/run peers`, each behind a cable of a lab.

A single node is n1 of the first lab. The other products run in n2, each on its own port, and their replicas in n3
and n4. A Slipring cluster gets a second lab. Nodes use AF_XDP without huge pages, and sleep when they are idle.
"""
from __future__ import annotations

import contextlib
import itertools
import os
import re
import shutil
import signal
import socket
import sys
import tempfile
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from harness import BUILD, ROOT, BenchError, end, output, read, redis_figures, running, start, wait_for
from peers_client import Client, RespClient, TextClient
from places import CLIENT_CPU, SERVER_CPU

sys.path.insert(0, os.path.join(ROOT, "tests/system"))
import cluster  # noqa: E402
import rack  # noqa: E402

NODE, VALKEY, REDIS, MEMCACHED = "slipring", "valkey", "redis", "memcached"
BESIDE = "beside"  # a node of another build
PROGRAMS = {VALKEY: "valkey-server", REDIS: "redis-server", MEMCACHED: "memcached"}
RESP_PORT, TEXT_PORT = 6379, 11211
CONNECTIONS = 20
TIMEOUT_S = 30
PINNED = {"float_lcores": "false", "worker_cpus": f"[{SERVER_CPU}]", "control_cpu": str(CLIENT_CPU)}

Figures = dict[str, list[float]]  # by product, one value for each turn
Lines = dict[str, Figures]        # by the label of a line of the table


class Server(NamedTuple):
    product: str
    lab: rack.Lab
    host: str
    port: int
    pid: int
    relay: int = 0  # pid of a process that moves the server's frames on the server's CPU

    def connect(self, port: int = 0) -> socket.socket:
        connection: socket.socket = self.lab.socket(kind=socket.SOCK_STREAM)
        connection.settimeout(TIMEOUT_S)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            connection.connect((self.host, port or self.port))
        except OSError as error:
            connection.close()
            raise BenchError(f"cannot connect to {self.product}: {error}") from None
        return connection

    def listens(self) -> bool:
        with contextlib.suppress(BenchError), self.connect():
            return True
        return False

    def resp(self) -> RespClient:
        return RespClient(self.product, self.connect())

    def text(self) -> TextClient:
        return TextClient(self.product, self.connect(TEXT_PORT if self.product in (NODE, BESIDE) else self.port))

    def client(self) -> Client:
        return self.text() if self.product == MEMCACHED else self.resp()

    def benchmark(self, count: int, depth: int, *arguments: object) -> float:
        """Requests per second of redis-benchmark, which fails at the first error reply."""
        process = start([*self.lab.in_client, "redis-benchmark", "-h", self.host, "-p", self.port, "--csv",
                         "-c", CONNECTIONS, "-P", depth, "-n", max(count, 2 * CONNECTIONS * depth), *arguments],
                        limit=120)
        out, err = process.communicate()
        running.remove(process)
        if process.returncode:
            raise BenchError(f"redis-benchmark against {self.product}: status {process.returncode}, {err[-200:]}")
        return float(redis_figures(out)["requests_per_s"])

    def resident_mib(self) -> float:
        sizes = re.findall(r"^(?:VmRSS|HugetlbPages):\s+(\d+) kB", read(f"/proc/{self.pid}/status"), re.M)
        return sum(map(int, sizes)) / 1024


def installed_peers() -> list[str]:
    for name in (PROGRAMS[REDIS], PROGRAMS[MEMCACHED], "redis-benchmark"):
        if not shutil.which(name):
            raise BenchError(f"{name} is not on PATH: run `scripts/deps`")
    return [product for product, name in PROGRAMS.items() if shutil.which(name)]


def set_flags(settings: dict[str, str]) -> list[str]:
    return [f"--set={key}={value}" for key, value in settings.items()]


@contextlib.contextmanager
def lab_of(suffix: str, *arguments: object, build: str = BUILD) -> Iterator[cluster.Cluster]:
    if os.geteuid() != 0:
        raise BenchError("needs root for the lab's network namespaces")
    lab = cluster.Cluster(f"t{os.getpid()}{suffix}")
    lab.env["SLIPRING_BUILD"] = build
    try:
        lab("up", *arguments)
        yield lab
    except (AssertionError, ConnectionError, TimeoutError) as error:  # the lab reports failures as assertions
        raise BenchError(str(error)) from None
    finally:
        for maker in lab.makers.values():
            maker.end()
        lab("down", "--wipe", check=False)


class Servers:
    """Starts servers in the first lab. `settings` are the user's, which override those of a row."""

    def __init__(self, lab: rack.Lab, peers: Sequence[str], settings: dict[str, str], builds: Sequence[str]) -> None:
        self.lab, self.settings = lab, settings
        self.builds = dict(zip((NODE, BESIDE), builds))
        self.like_redis = [product for product in peers if product != MEMCACHED]
        self.ports = itertools.count(7000)
        self.former: dict[str, str] = {}  # the settings of the node's last start
        for node in ("n2", "n3", "n4"):
            output("ip", "-n", f"{lab.name}-{node}", "addr", "add", f"{lab.address(node)}/24", "dev", "e0")

    @contextlib.contextmanager
    def node(self, settings: dict[str, str], product: str = NODE) -> Iterator[Server]:
        self.lab.env["SLIPRING_BUILD"] = self.builds[product]
        settings = {**PINNED, **settings, **self.settings}
        self.lab("start", "n1", "--no-huge", *set_flags({**dict.fromkeys(self.former, ""), **settings}))
        self.former = settings
        try:
            yield Server(product, self.lab, self.lab.address("n1"), RESP_PORT, self.lab.pid("n1"))
        finally:
            self.lab("kill", "n1", "-9", check=False)

    @contextlib.contextmanager
    def peer(self, product: str, *options: object, node: str = "n2", pinned: bool = True) -> Iterator[Server]:
        host, port = self.lab.address(node), next(self.ports)
        basics = (["-l", host, "-p", port, "-t", 1, "-u", "nobody"] if product == MEMCACHED else
                  ["--bind", host, "--port", port, "--protected-mode", "no", "--save", "", "--appendonly", "no"])
        with tempfile.TemporaryDirectory() as folder:
            command = ["ip", "netns", "exec", f"{self.lab.name}-{node}", *["taskset", "-c", SERVER_CPU] * pinned,
                       PROGRAMS[product], *basics, *options]
            process = start(command, f"{folder}/log", limit=3600, cwd=folder)
            server = Server(product, self.lab, host, port, 0)
            try:
                wait_for(lambda: process.poll() is not None or server.listens(), TIMEOUT_S, f"the start of {product}")
                if process.poll() is not None:
                    raise BenchError(f"{product} did not start: {read(f'{folder}/log')[-300:]}")
                yield server._replace(pid=int(output("pgrep", "-P", str(process.pid))))  # the child of timeout(1)
            finally:
                end(process, signal.SIGKILL)

    @contextlib.contextmanager
    def one_of_each(self, settings: dict[str, str], memcached_mib: int,
                    *variants: Sequence[object]) -> Iterator[list[Server]]:
        """All on the servers' CPU. Valkey and Redis run once with each list of options in `variants`."""
        with contextlib.ExitStack() as stack:
            starts = [self.node(settings),
                      *(self.peer(product, *options) for product in self.like_redis for options in variants or [()]),
                      self.peer(MEMCACHED, "-m", memcached_mib)]
            yield [stack.enter_context(each) for each in starts]
