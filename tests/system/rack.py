"""A lab for tests: its own name, its own namespaces, down again whatever happens."""
import contextlib
import ctypes
import json
import os
import queue
import socket
import subprocess
import threading
import time
import unittest

import native

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
LAB = os.path.join(ROOT, "scripts/lab")
CLONE_NEWNET = 0x40000000
libc = ctypes.CDLL(None, use_errno=True)
making = threading.Lock()  # two threads that wait for a Maker at once could get each other's sockets


def need_root(reason="network namespaces"):
    """Skips the calling test, or the tests of the calling fixture, for an ordinary user."""
    if os.geteuid() != 0:
        raise unittest.SkipTest(f"needs root for {reason}")


class Maker:
    """A thread that sits in a namespace and makes sockets there for everyone else."""

    def __init__(self, netns):
        self.netns, self.wanted, self.made = netns, queue.Queue(), queue.Queue()
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with open(f"/run/netns/{self.netns}") as f:
            if libc.setns(f.fileno(), CLONE_NEWNET) != 0:
                self.made.put(OSError(ctypes.get_errno(), f"setns {self.netns}"))
                return
        while arguments := self.wanted.get():
            try:
                self.made.put(socket.socket(*arguments))
            except OSError as error:
                self.made.put(error)

    def make(self, *arguments):
        self.wanted.put(arguments)
        made = self.made.get(timeout=10)
        if isinstance(made, OSError):
            raise made
        return made

    def end(self):
        """The thread leaves, or the namespace would live on."""
        self.wanted.put(None)


class Lab:
    local = "127.0.0.1"  # where servers beside a client listen

    def __init__(self, name):
        need_root()
        self.name, self.makers = name, {}
        self.in_client = ["ip", "netns", "exec", f"{name}-client"]  # runs a command in the client's namespace
        self.net = os.environ.get("SLIPRING_TEST_SUBNET", "10.9")
        self.env = {k: v for k, v in os.environ.items() if not k.startswith("SLIPRING_")}
        self.env.update(SLIPRING_LAB=name, SLIPRING_LAB_SUBNET=self.net)
        if "SLIPRING_BUILD" in os.environ:
            self.env["SLIPRING_BUILD"] = os.environ["SLIPRING_BUILD"]

    def __call__(self, *arguments, check=True, timeout=60, **how):
        how = {"text": True, "capture_output": True, **how}
        done = subprocess.run([LAB, *map(str, arguments)], env=self.env, timeout=timeout, **how)
        if check and done.returncode:
            raise AssertionError(f"lab {' '.join(map(str, arguments))}: status {done.returncode}\n{done.stdout}{done.stderr}")
        return done

    def exec(self, *command, **how):
        return self("exec", *command, **how)

    def cli(self, *arguments, **how):
        return self.exec("slipring", *arguments, **how)

    def kill(self, node):
        self("kill", node, "-9")

    def start(self, node):
        self("start", node)

    def add_port(self, node, interface, far_end):
        """Connects a further interface of the node to the switch, with as many queues as e0 has."""
        count = json.loads(self("in", node, "ip", "-j", "-d", "link", "show", "e0").stdout)[0]["num_rx_queues"]
        queues = "numtxqueues", count, "numrxqueues", count
        self("in", "sw", "ip", "link", "add", far_end, *queues, "type", "veth", "peer", "name", interface, *queues,
             "netns", f"{self.name}-{node}")
        self("in", "sw", "ethtool", "-K", far_end, "tx", "off", "tso", "off", "gso", "off", "txvlan", "off")
        self("in", node, "ip", "link", "set", interface, "up")
        self("in", "sw", "ip", "link", "set", far_end, "master", "br0", "up")

    def plug(self, far_end, is_plugged):
        """Pulls or restores the cable at this port of the switch."""
        subprocess.run(["ip", "-n", f"{self.name}-sw", "link", "set", far_end, "up" if is_plugged else "down"],
                       check=True)

    def socket_path(self, node):
        return f"/run/slipring-lab/{self.name}/{node}.sock"

    def log(self, node="n1"):
        with open(f"/run/slipring-lab/{self.name}/{node}.log", errors="replace") as f:  # tests poll this
            return f.read()

    def pid(self, node="n1"):
        """Of the daemon; None when it is not running."""
        out = subprocess.run(["ip", "netns", "pids", f"{self.name}-{node}"], text=True, capture_output=True).stdout
        for pid in out.split():
            with contextlib.suppress(OSError), open(f"/proc/{pid}/comm") as f:
                if f.read().strip() == "slipringd":
                    return int(pid)
        return None

    def is_impaired(self):
        """Whether `heal` has anything to do."""
        try:
            with open(f"/run/slipring-lab/{self.name}/impairments.json") as f:
                return any(json.load(f).values())
        except FileNotFoundError:
            return False

    def socket(self, family=socket.AF_INET, kind=socket.SOCK_DGRAM, protocol=0, where="client"):
        """A socket that lives in a namespace of the lab."""
        with making:
            if where not in self.makers:
                self.makers[where] = Maker(f"{self.name}-{where}")
            return self.makers[where].make(family, kind, protocol)

    def address(self, node="n1"):
        return f"{self.net}.0.{node[1:]}"

    def client(self, node="n1", port=native.PORT, **how):
        return native.Client(self.socket(), self.address(node), port, **how)

    def udp(self, port, node="n1", timeout=1.0):
        s = self.socket()
        s.settimeout(timeout)
        s.connect((self.address(node), port))
        return s

    def counters(self, node="n1"):
        """Every numeric statistic of a node."""
        return {k: int(v) for k, v in self.client(node).stats().items() if v.isdigit()}

    def counters_of_workers(self, node="n1"):
        """[{name: figure}] of each worker."""
        found = {}
        for name, text in self.client(node).stats(b"workers").items():
            worker, _, rest = name.partition("_")
            if worker.startswith("worker") and text.isdigit():
                found.setdefault(int(worker[6:]), {})[rest] = int(text)
        return [found[i] for i in sorted(found)]


def unused_name(suffix):
    """A lab that shared its name with one that is up would take that one down."""
    name = f"t{os.getpid()}{suffix}"
    while os.path.exists(f"/run/slipring-lab/{name}"):
        name += "x"
    return name


@contextlib.contextmanager
def lab(suffix="", **up):
    """A lab with one node, or as up(**up) says: nodes, workers, profile, settings {key: value}."""
    it = Lab(unused_name(suffix))
    settings = up.pop("settings", {})
    arguments = [f"--{k.replace('_', '-')}" + ("" if v is True else f"={v}") for k, v in up.items()]
    arguments += [f"--set={k}={v}" for k, v in settings.items()]
    try:
        it("up", *arguments)
        yield it
    finally:
        for maker in it.makers.values():
            maker.end()
        it("down", "--wipe", check=False)


def wait_for(condition, seconds=5.0, what="condition"):
    """Polls until it holds; returns its value."""
    began = time.monotonic()
    while True:
        value = condition()
        if value:
            return value
        waited = time.monotonic() - began
        assert waited < seconds, f"{what}: not within {seconds} s"
        time.sleep(min(max(waited / 10, 0.02), 0.1))  # a condition may start a process each time


def processor_use(pid):
    """(seconds on a processor, times put on one) of all its threads; /proc/PID/stat charges who wakes with the tick too much."""
    nanoseconds, times = 0, 0
    for task in os.listdir(f"/proc/{pid}/task"):
        with open(f"/proc/{pid}/task/{task}/schedstat") as f:
            spent, _, count = map(int, f.read().split())
        nanoseconds, times = nanoseconds + spent, times + count
    return nanoseconds / 1e9, times


def cpu_seconds(pid):
    return processor_use(pid)[0]
