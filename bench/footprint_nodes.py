"""Socket nodes on loopback, for measuring how much memory they take and how soon they answer. Needs no root."""
import contextlib
import os
import re
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

TIMEOUT_S = 60


def free_ports(count: int) -> list[int]:
    """Ports that are free for TCP and UDP, below the range from which the kernel picks clients' ports."""
    found: list[int] = []
    first = 20000 + int.from_bytes(os.urandom(2), "little") % 10000
    for port in range(first, first + 2000):
        with contextlib.suppress(OSError), socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
            tcp.bind(("127.0.0.1", port))
            udp.bind(("127.0.0.1", port))
            found.append(port)
        if len(found) == count:
            return found
    raise OSError(f"fewer than {count} free ports from {first} on")


class Node:
    """One daemon with `memory: 64M`. `ports` are for Redis clients, their second port, memcached and native clients."""

    def __init__(self, daemon: str, folder: str, name: str, ports: list[int], *flags: str) -> None:
        keys = ("--resp.port", "--resp.cluster-port", "--memcached.port", "--native.port")
        command = [daemon, "--config", "/dev/null", "--bind", "127.0.0.1", "--memory", "64M", "--node-id", name,
                   "--run-dir", folder, "--state-dir", folder, *flags]
        command += [f"{key}={port}" for key, port in zip(keys, ports)]
        self.port, self.log = ports[0], f"{folder}/{name}.log"
        with open(self.log, "w") as log:
            self.started = time.monotonic()
            self.process = subprocess.Popen(command, stderr=log, env={"PATH": os.defpath})

    def logged(self) -> str:
        with open(self.log) as log:
            return log.read()

    def wait_for(self, condition: Callable[[], bool], pause_s: float) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while not condition():
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"the node did not become ready:\n{self.logged()}")
            time.sleep(pause_s)

    def answers(self) -> bool:
        with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", self.port), TIMEOUT_S) as c:
            c.sendall(b"PING\r\n")
            return c.recv(64) == b"+PONG\r\n"
        return False

    def start_ms(self) -> float:
        """Waits for the first PONG, and returns the time since just before exec."""
        self.wait_for(self.answers, 0.001)
        return 1000 * (time.monotonic() - self.started)

    def queued_ms(self) -> float:
        """How long the main thread has waited for a CPU; 0 if the kernel does not count that."""
        with contextlib.suppress(FileNotFoundError), open(f"/proc/{self.process.pid}/schedstat") as file:
            return int(file.read().split()[1]) / 1e6
        return 0

    def megabytes(self, field: str = "VmRSS") -> float:
        """A size from /proc/PID/status, in millions of bytes."""
        with open(f"/proc/{self.process.pid}/status") as file:
            return int(re.findall(rf"^{field}:\s+(\d+) kB", file.read(), re.M)[0]) * 1024 / 1e6

    def wait_for_replication(self) -> None:
        self.wait_for(lambda: "each key is on 3 nodes" in self.logged(), 0.05)


@contextlib.contextmanager
def running(daemon: str, count: int, *flags: str) -> Iterator[list[Node]]:
    """Starts a single node, or a cluster of `count` nodes with three copies. It does not wait for them."""
    ports = free_ports(5 * count)
    nodes: list[Node] = []
    with tempfile.TemporaryDirectory(prefix="slipring-") as folder:
        with open(os.open(f"{folder}/key", os.O_WRONLY | os.O_CREAT, 0o600), "w") as key:
            key.write(os.urandom(32).hex())
        cluster = ["--cluster.enabled", "--cluster.key-file", f"{folder}/key", "--cluster.replication-factor=3",
                   "--cluster.seed-nodes", ",".join(f"127.0.0.1:{port}" for port in ports[4::5])]
        try:
            for i in range(count):
                more = [*cluster, f"--cluster.port={ports[5 * i + 4]}"] if count > 1 else []
                nodes.append(Node(daemon, folder, f"n{i + 1}", ports[5 * i:5 * i + 4], *more, *flags))
            yield nodes
        finally:
            for node in nodes:
                node.process.kill()
                node.process.wait()
