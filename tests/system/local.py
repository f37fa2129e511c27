"""Nodes on the kernel's sockets. They need no root and no lab: each test has a loopback address of its own."""
import contextlib
import itertools
import os
import shutil
import socket
import subprocess
import tempfile

import native
from rack import ROOT, wait_for

BUILD = os.path.join(ROOT, os.environ.get("SLIPRING_BUILD", "build/release"))
COUNTER = itertools.count(1)


def own_address():
    """Returns an address in 127/8 that no other test uses, so that the default ports are free on it."""
    pid = os.getpid()
    return f"127.{1 + pid // 256 % 250}.{pid % 256}.{1 + next(COUNTER) % 250}"


class Node:
    def __init__(self, machine, name, arguments, memory="64M", **how):
        self.machine, self.name = machine, name
        self.log_path = f"{machine.dir}/{name}.log"
        self.command = [f"{BUILD}/slipringd", "--config", "/dev/null", "--run-dir", machine.dir, "--state-dir",
                        machine.dir, *(("--memory", memory) if memory else ()), *map(str, arguments)]
        environment = {k: v for k, v in os.environ.items() if not k.startswith("SLIPRING_")}
        environment.update(how.pop("variables", {}))
        with open(self.log_path, "w") as log:
            self.process = subprocess.Popen([*how.pop("wrap", ()), *self.command], stderr=log, env=environment, **how)
        self.pid = self.process.pid

    def log(self):
        with open(self.log_path) as f:
            return f.read()

    def ready(self):
        wait_for(lambda: " ready: " in self.log() or self.process.poll() is not None, 30, "the start")
        assert self.process.poll() is None, self.log()
        return self

    def refused(self):
        """Waits for the start to fail and returns the log."""
        assert self.process.wait(30) in (2, 3), self.log()
        return self.log()

    def kill(self):
        self.process.kill()
        self.process.wait()


class Machine:
    """A directory and an address, and the nodes that were started there."""

    def __init__(self):
        self.dir, self.address, self.nodes = tempfile.mkdtemp(prefix="slipring-"), own_address(), []

    def start(self, *arguments, bind=None, **how):
        node = Node(self, f"start{len(self.nodes)}", ("--bind", bind or self.address, *arguments), **how)
        self.nodes.append(node)
        return node

    def connect(self, port=6379, host=None, timeout=20):
        return socket.create_connection((host or self.address, port), timeout)

    def client(self, port=native.PORT, host=None, **how):
        host = host or self.address
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        return native.Client(socket.socket(family, socket.SOCK_DGRAM), host, port, **how)

    def counters(self, port=native.PORT):
        return {k: int(v) for k, v in self.client(port).stats().items() if v.isdigit()}

    def cli(self, *arguments, **how):
        return subprocess.run([f"{BUILD}/slipring", *map(str, arguments)], capture_output=True, text=True,
                              env={**os.environ, "SLIPRING_RUN_DIR": self.dir}, **{"timeout": 60, **how})

    def end(self):
        for node in self.nodes:
            node.kill()
        shutil.rmtree(self.dir)


@contextlib.contextmanager
def machine():
    made = Machine()
    try:
        yield made
    finally:
        made.end()


def preloading(name, folder, **variables):
    """Compiles a library of this folder, and returns the environment variables that load it into a node."""
    library = f"{folder}/{name}.so"
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, f"{ROOT}/tests/system/{name}.c"], check=True)
    return {"LD_PRELOAD": library, "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0",
            **{key: str(value) for key, value in variables.items()}}
