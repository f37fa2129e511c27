"""Replication drills: with three copies of each key, no acknowledged write is lost when one fault follows another."""
import base64
import os
import signal
import threading
import time
from collections.abc import Callable, Sequence
from functools import partial

from kit import Drill, drill
import loads
from rack import wait_for

ENTRY_NODES = ("n1", "n2")  # clients are connected to these
KINDS = (loads.NativeLoad, loads.RedisLoad, loads.MemcachedLoad)
COPIES = 3
BATCH = 200  # keys in a request

READ_TIMEOUT_S = 60  # for a reading of all replicas that no new epoch disturbs

DrillFunction = Callable[[Drill], None]
Replicas = dict[bytes, list[tuple[bytes, str]]]  # the value and version of each replica of a key


def is_replicated(d: Drill, nodes: Sequence[str]) -> bool:
    """Whether exactly these nodes own slots, and all of them are in sync."""
    return bool(d.lab.settled(nodes)) and not any(d.lab.status(node)["copies"]["slots_short"] for node in nodes)


def await_replication(d: Drill, bound: float = 60) -> bool:
    """Checks that all slots become fully replicated within `bound` seconds."""
    return bool(d.within("every slot is fully replicated", d.until(lambda: is_replicated(d, d.nodes), bound), bound))


class Clients:
    """Clients of three protocols. They treat a lost write as an error: at once if `kept`, otherwise after keep()."""

    def __init__(self, d: Drill, nodes: Sequence[str] = ENTRY_NODES, kept: bool = True, copies: int = COPIES) -> None:
        self.d, self.copies, self.ending, seed = d, copies, threading.Event(), int.from_bytes(os.urandom(3), "little")
        d.tell("seed", seed)
        self.evicted = self.evictions()
        self.all = [kind(d.lab, seed * 10 + i, seed, self.ending, nodes[i % len(nodes)])
                    for i, kind in enumerate(KINDS * 2)]
        if kept:
            self.keep()
        for client in self.all:
            client.start()
        time.sleep(1)

    def evictions(self) -> int:
        return int(sum(self.d.lab.counters(node)["evictions"] for node in self.d.nodes))

    def keep(self) -> None:
        for client in self.all:
            client.keep()

    def end(self) -> None:
        """Stops the clients, and compares the values that they expect with those on each node."""
        time.sleep(2)
        progress = self.d.await_progress(self.all)
        self.ending.set()
        for client, advanced in zip(self.all, progress):
            client.join(30)
            client_name = f"{type(client).__name__[:-4]} at {client.node}"
            self.d.check(f"{client_name}: no wrong reply in {client.operations} operations, and progress until the end",
                         client.wrong is None and advanced,
                         client.wrong or f"{client.unknown} outcomes unknown, {client.refused} refused")
        await_replication(self.d)
        evicted = self.evictions() - self.evicted
        if evicted > 0:
            self.d.tell("memory was full, which may explain missing keys; items evicted", evicted)
        may_be = {key: values for client in self.all for key, values in client.may_be.items()}
        compare(self.d, self.copies, may_be)


def read_replicas(d: Drill, keys: list[bytes]) -> Replicas | None:
    """Returns None if a node did not answer for a key, or if a new epoch may have moved replicas meanwhile."""
    found: Replicas = {key: [] for key in keys}
    table = d.lab.epochs(d.nodes)
    if not is_replicated(d, d.nodes):
        return None
    for node in d.nodes:
        for first in range(0, len(keys), BATCH):
            part = keys[first:first + BATCH]
            answer = d.lab.post(node, "/v1/cache/batch/get?local=true",
                                {"items": [{"key": key.decode()} for key in part]})
            for key, item in zip(part, answer["items"]):
                if item["status"] == "ok":
                    value = base64.b64decode(item["value"]) if item["encoding"] == "base64" else item["value"].encode()
                    found[key].append((value, item["version"]))
                elif item["status"] != "not_found":
                    d.tell(f"{node} did not answer for {key.decode()}", item["status"])
                    return None
    return found if d.lab.epochs(d.nodes) == table else None


def compare(d: Drill, copies: int, may_be: dict[bytes, set[bytes | None]]) -> None:
    """Checks that each key has `copies` identical replicas or none, and that its value is an allowed one."""
    keys = sorted(may_be)
    found: Replicas = wait_for(lambda: read_replicas(d, keys), READ_TIMEOUT_S, "all replicas, read in one epoch")
    uneven = [key for key in keys if len(found[key]) not in (0, copies) or len(set(found[key])) > 1]
    gone = [key for key in keys if not found[key] and None not in may_be[key]]
    d.check(f"{len(keys)} keys have {copies} identical replicas, or none", not uneven,
            ", ".join(f"{key.decode()}: {len(found[key])} replicas, {len(set(found[key]))} distinct"
                      for key in uneven[:5]))
    wrong = [key for key in keys if any(value not in may_be[key] for value, _ in found[key])]
    d.check("every replica has the last acknowledged value or a later one", not wrong, wrong[:5] or "")
    d.check("no key that should exist is missing", not gone, gone[:5] or "")


def replication_drill(name: str, what: str, seconds: float) -> Callable[[DrillFunction], DrillFunction]:
    """Registers a drill that runs while clients write and read."""
    def register(function: DrillFunction) -> DrillFunction:
        def run(d: Drill) -> None:
            await_replication(d)
            clients = Clients(d)
            try:
                function(d)
            finally:
                clients.end()
        drill(name, what, seconds, copies=COPIES)(run)
        return run
    return register


@replication_drill("copies-kill", "kill -9 of a node that leads slots, and its return", 30)
def kill_leader(d: Drill) -> None:
    os.kill(d.lab.pid("n4"), signal.SIGKILL)
    time.sleep(4)
    d.lab("start", "n4")
    await_replication(d)


@replication_drill("copies-two", "kill -9 of two nodes, the second as soon as the first is replaced", 40)
def kill_two(d: Drill) -> None:
    for node in ("n3", "n5"):
        os.kill(d.lab.pid(node), signal.SIGKILL)
        time.sleep(3)
        d.lab("start", node)
        await_replication(d)


@replication_drill("copies-partition", "a partition into three and two nodes for 5 s", 40)
def partition(d: Drill) -> None:
    d.lab("partition", "n1,n2,n3", "n4,n5")
    time.sleep(5)
    d.lab("heal")
    await_replication(d)


@replication_drill("copies-mute", "a node receives packets, but all that it sends are lost", 40)
def mute(d: Drill) -> None:
    d.lab("cut", "n4", ",".join(d.others("n4")))
    time.sleep(5)
    d.lab("heal")
    await_replication(d)


@replication_drill("copies-link", "the link between two nodes is cut", 40)
def link(d: Drill) -> None:
    d.lab("partition", "n3", "n4")
    time.sleep(5)
    d.lab("heal")
    await_replication(d)


def stop(d: Drill, seconds: float) -> None:
    pid = d.lab.pid("n4")
    os.kill(pid, signal.SIGSTOP)
    time.sleep(seconds)
    os.kill(pid, signal.SIGCONT)
    await_replication(d)


for duration in (0.5, 2, 10, 60):
    decorate = replication_drill(f"copies-stop-{duration:g}", f"SIGSTOP of a node for {duration:g} s", duration + 25)
    decorate(partial(stop, seconds=duration))


@replication_drill("copies-rolling", "rolling restart of the nodes that clients do not use", 60)
def rolling(d: Drill) -> None:
    for node in d.others(*ENTRY_NODES):
        d.lab("kill", node)
        d.lab("start", node)
        await_replication(d)


@drill("copies-witness", "kill -9 of either of two nodes that have a witness, and its return", 50, copies=2, nodes=2,
       witness=True)
def kill_with_witness(d: Drill) -> None:
    await_replication(d)
    for entry_node, victim in (d.nodes, reversed(d.nodes)):
        clients = Clients(d, [entry_node], copies=2)
        try:
            os.kill(d.lab.pid(victim), signal.SIGKILL)
            time.sleep(5)  # its slots would have moved by now
            d.lab("start", victim)
            await_replication(d)
        finally:
            clients.end()
