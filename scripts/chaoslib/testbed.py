"""The cluster under test: its lab, its processes and their counters, and the journal of a run."""
import contextlib
import ctypes
import http.client
import itertools
import json
import os
import random
import select
import signal
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import cluster

import users
from history import Violation

COPIES = 3
TRANSPORTS = ("card", "sockets", "mixed")
EVICTION_POLICIES = ("auto", "all", "none")
MEMORY = 48 << 20  # of each node
CHECKPOINT_SIZE = "16M"  # small, so that faults meet checkpoints
TINY_PAGE_SIZE = 240
RECOVERY_S = 120  # the bound on anything that must happen once all faults have ended
OVERLOAD_FACTOR_MAX = 5  # by which that bound grows when more threads want to run than there are processors
CLONE_NEWNET, PR_SET_CHILD_SUBREAPER = 0x40000000, 36
libc = ctypes.CDLL(None, use_errno=True)


class Failed(Exception):
    """The run cannot continue. Testbed.violations has the reason."""


@dataclass
class Shape:
    nodes: int
    workers: int
    core: str
    read_repair: bool
    transport: str
    persistence: str = "none"  # a persistence.mode asks for outages of all nodes
    eviction: str = "all"
    has_users: bool = False
    writers: str = "all"
    has_tiny_pages: bool = False  # so that short values of hashes and lists have overflow pages

    @staticmethod
    def draw(seed: int) -> "Shape":
        """Four consecutive seeds cover all combinations of workers and control core, and three all transports."""
        rng = random.Random(seed)
        workers, core = ((1, "worker"), (2, "thread"), (1, "thread"), (2, "worker"))[seed % 4]
        return Shape(rng.choice((3, 4, 5)), workers, core, rng.random() < 0.3, TRANSPORTS[seed % 3],
                     eviction=rng.choice(EVICTION_POLICIES), has_users=seed % 5 > 0,
                     writers=rng.choices(("all", "one"), (3, 1))[0], has_tiny_pages=rng.random() < 0.4)

    def socket_nodes(self) -> list[str]:
        """In a mixed cluster every second node uses kernel sockets."""
        numbers = range(1, self.nodes + 1)
        return [f"n{i}" for i in {"card": [], "sockets": numbers, "mixed": numbers[1::2]}[self.transport]]

    def __str__(self) -> str:
        return (f"{self.nodes} nodes, workers {self.workers}, cluster.core {self.core}, "
                f"read repair {'on' if self.read_repair else 'off'}, transport {self.transport}, "
                f"writers {self.writers}, eviction {self.eviction}" + ", users" * self.has_users
                + ", tiny pages" * self.has_tiny_pages
                + f", persistence {self.persistence}" * (self.persistence != "none"))


class Process:
    """One run of a node's daemon. It is signalled by pidfd, so a signal never reaches another process."""

    def __init__(self, pid: int) -> None:
        self.pidfd = os.pidfd_open(pid)
        self.end_signal = 0  # the signal by which it was asked to end
        self.stalls = 0  # stalls in progress
        self.ended = threading.Event()
        self.counters: dict[str, int] = {}  # as last read; they start at 0 in each process

    def send(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(self.pidfd, number)


class Testbed:
    def __init__(self, shape: Shape, settings: list[str]) -> None:
        self.shape, self.settings = shape, settings
        self.lab = cluster.Cluster(f"{os.environ.get('SLIPRING_LAB') or 'chaos'}-{os.getpid()}")
        self.lab.net = self.lab.env["SLIPRING_LAB_SUBNET"] = os.environ.get("SLIPRING_LAB_SUBNET") or self.lab.net
        self.folder = os.path.dirname(self.lab.socket_path("n1"))
        self.secrets = tempfile.TemporaryDirectory(prefix="chaos-")
        self.nodes = [f"n{i + 1}" for i in range(shape.nodes)]
        self.current: dict[str, Process] = {}
        self.processes: list[Process] = []  # including those that have ended
        self.journal: list[str] = []
        self.violations: list[Violation] = []
        self.failed = threading.Event()
        self.lock = threading.Lock()

    def note(self, text: str) -> None:
        """Each line has the clock of the nodes' logs and the clock of the histories."""
        now = time.time()
        clock = time.strftime("%H:%M:%S", time.gmtime(now))
        self.journal.append(f"{clock}.{int(now % 1 * 1000):03} {time.monotonic():.4f} {text}")

    def fail(self, violation: Violation) -> Failed:
        self.note(f"FAIL {violation.text}")
        self.violations.append(violation)
        self.failed.set()
        return Failed()

    def start_thread(self, function: Callable[..., None], *arguments: object) -> threading.Thread:
        """An exception in the thread fails the run."""
        def guarded() -> None:
            try:
                function(*arguments)
            except Failed:
                pass
            except Exception as problem:
                self.fail(Violation(f"{function.__qualname__}: {type(problem).__name__}: {problem}"))
        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    def wait_until(self, obstacle: Callable[[], str | None]) -> None:
        """Waits until there is no obstacle, for RECOVERY_S at most. Time counts slower on an overloaded machine."""
        waited, last = 0.0, time.monotonic()
        begin = last
        while text := obstacle():
            if self.failed.wait(0.1):
                raise Failed
            now, load = time.monotonic(), os.getloadavg()[0]
            waited += (now - last) / min(max(1, load / len(os.sched_getaffinity(0))), OVERLOAD_FACTOR_MAX)
            last = now
            if waited > RECOVERY_S:
                for node, path in itertools.product(self.nodes, ("/cluster/status", "/stats")):
                    self.note(f"{path} of {node}: {json.dumps(self.ask(node, path))}")
                raise self.fail(Violation(f"after {now - begin:.0f} s at a load average of {load:.0f}: {text}"))

    def command(self, *arguments: object, check: bool = True) -> None:
        """Runs scripts/lab in its own session, so that Ctrl-C does not interrupt it halfway."""
        self.lab(*arguments, check=check, timeout=2 * RECOVERY_S, start_new_session=True)

    def enter_client_namespace(self) -> None:
        """Moves the calling thread."""
        with open(f"/run/netns/{self.lab.name}-client") as namespace:
            if libc.setns(namespace.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), "cannot enter the lab's client namespace")

    def up(self) -> None:
        libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # daemons become our children, so we get their exit status
        self.lab.env["SLIPRING_LAB_TIMEOUT"] = str(RECOVERY_S)
        settings = [f"memory={MEMORY >> 20}M", f"cluster.core={self.shape.core}", "tcp.stop_timeout=300ms",
                    f"cluster.read_repair_enabled={str(self.shape.read_repair).lower()}", "idle_polls=100",
                    f"eviction={self.shape.eviction}"]
        settings += [f"resp.page_size={TINY_PAGE_SIZE}"] if self.shape.has_tiny_pages else []
        settings += users.write_files(self.secrets.name) if self.shape.has_users else []
        sockets = [f"--sockets={','.join(nodes)}"] if (nodes := self.shape.socket_nodes()) else []
        mode = [f"--persistence={self.shape.persistence}"] if self.shape.persistence not in ("none", "off") else []
        settings += [f"persistence.checkpoint_size={CHECKPOINT_SIZE}"] if mode else []
        self.command("up", "--cluster", "--no-huge", *mode, "--nodes", self.shape.nodes, "--rf", COPIES, "--workers",
                     self.shape.workers, "--writers", self.shape.writers, *sockets,
                     *(f"--set={setting}" for setting in settings + self.settings))
        for node in self.nodes:
            self.adopt(node)

    def down(self) -> None:
        for process in self.processes:
            process.end_signal = signal.SIGKILL
            process.send(signal.SIGKILL)
            process.ended.wait(RECOVERY_S)
        self.command("down", "--wipe", check=False)
        self.secrets.cleanup()

    def start(self, *nodes: str, settings: tuple[str, ...] = ()) -> None:
        """Later starts keep these settings."""
        self.note(f"start {' '.join(nodes)}")
        self.command("start", *nodes, "--no-wait", *(f"--set={setting}" for setting in settings))
        for node in nodes:
            self.adopt(node)

    def end(self, nodes: list[str], number: signal.Signals) -> None:
        """All get the signal at the same time."""
        processes = {node: self.current[node] for node in nodes}
        for node, process in processes.items():
            self.read_counters(node, process, timeout=0.2)
        self.note(f"{number.name} {' '.join(nodes)}")
        for process in processes.values():
            process.end_signal = number
            process.send(number)
        for node, process in processes.items():
            self.wait_until(lambda: None if process.ended.wait(0.5) else f"{node} has not ended on {number.name}")

    def stall(self, node: str, seconds: float) -> None:
        """Stalls of one node may overlap; the last one to end resumes it."""
        process = self.current[node]
        self.note(f"stall {node} for {1000 * seconds:.0f} ms")
        with self.lock:
            process.stalls += 1
            process.send(signal.SIGSTOP)
        time.sleep(seconds)
        with self.lock:
            process.stalls -= 1
            if not process.stalls:
                process.send(signal.SIGCONT)
                self.note(f"resume {node}")

    def adopt(self, node: str) -> None:
        with open(f"{self.folder}/{node}.json") as state:
            process = self.current[node] = Process(json.load(state)["pid"])
        self.processes.append(process)
        self.start_thread(self.watch, node, process)

    def watch(self, node: str, process: Process) -> None:
        """Reads a process's counters until it ends, and checks how it ended."""
        while not select.select([process.pidfd], [], [], 0.5)[0]:
            self.read_counters(node, process, timeout=0.5)
        result = os.waitid(os.P_PIDFD, process.pidfd, os.WEXITED)
        assert result
        status = result.si_status if result.si_code == os.CLD_EXITED else -result.si_status
        expected = {signal.SIGKILL.value: -signal.SIGKILL, signal.SIGTERM.value: 0}.get(process.end_signal)
        with open(f"{self.folder}/{node}.log", errors="replace") as log:
            lines = log.read().splitlines()
        checks = [line for line in lines if "CHECK failed" in line]
        self.note(f"{node} ended with status {status}")
        if checks or status != expected:
            self.fail(Violation(f"{node} ended unexpectedly with status {status}: {' '.join((checks or lines)[-1:])}"))
        process.ended.set()

    def ask(self, node: str, path: str, post: object = None, timeout: float = 2) -> Any:
        """Sends a GET, or a POST with `post` as JSON. Returns the JSON of a successful response, or None."""
        method, content = ("GET", None) if post is None else ("POST", json.dumps(post) if post else None)
        try:
            status, _, body = self.lab.http(node, method, path, content, timeout=timeout)
        except (OSError, http.client.HTTPException):
            return None
        return json.loads(body) if status == 200 else None

    def read_counters(self, node: str, process: Process, timeout: float) -> bool:
        stats = self.ask(node, "/stats", timeout=timeout)
        if not stats or process is not self.current[node]:
            return False
        with self.lock:
            for name, value in {**stats["counters"], **stats["store"]}.items():
                process.counters[name] = max(value, process.counters.get(name, 0))
        return True

    def totals(self) -> Counter[str]:
        """Sums each counter over all processes of the run. All nodes must be running."""
        for node, process in self.current.items():
            self.wait_until(lambda: None if self.read_counters(node, process, 5) else f"{node} reports no counters")
        with self.lock:
            return sum((Counter(process.counters) for process in self.processes), Counter())

    def why_not_ready(self, node: str) -> str | None:
        try:
            status, _, body = self.lab.http(node, "GET", "/readyz")
        except (OSError, http.client.HTTPException):
            return f"{node} does not answer"
        return None if status == 200 else f"{node} is not ready: {json.loads(body).get('reasons')}"

    def why_not_in_sync(self, node: str, epoch_min: int) -> str | None:
        """Checks that a node has all keys of its slots, by a table of at least this epoch."""
        if reason := self.why_not_ready(node):
            return reason
        ring = self.ask(node, "/cluster/ring")
        status = ring and self.ask(node, "/cluster/status")
        if not status or ring["epoch"] < epoch_min or status["epoch"] != ring["epoch"]:
            return f"{node} has no topology that includes its current process"
        if any((role["node_id"], role["role"]) == (node, "spare") for role in ring["roles"] or ()):
            has_all = all(role["in_sync"] for role in ring["roles"] if role["role"] != "spare")
            return None if has_all else f"{node} is a spare, and an owner is not in sync"
        own = [member for member in ring["members"] if member["node_id"] == node]
        if not own or not 0 < own[0]["slots"] <= own[0]["slots_in_sync"] or status["copies"]["slots_moving"]:
            return f"{node} is not in sync in all of its slots"
        return None

    def highest_epoch(self) -> int:
        statuses = [self.ask(node, "/cluster/status", timeout=0.3) for node in self.nodes]
        return max((int(status["epoch"]) for status in statuses if status), default=0)

    def why_not_all_in_sync(self) -> str | None:
        epoch = self.highest_epoch()
        return next(filter(None, (self.why_not_in_sync(node, epoch) for node in self.nodes)), None)
