"""Injects random faults that overlap, but stay within what the cluster promises to survive.

Each kind of fault has its own thread and its own random generator, so a seed always draws the same sequence of each
kind. How the sequences interleave depends on the machine.

Two rules keep a copy of every acknowledged write alive:

1. A node is ended only when the node that was restarted before it is in sync again. Every acknowledged write is on at
   least two nodes, so one of them keeps it. A rolling restart trusts /readyz for this, as an orchestrator does.
2. The network is healed within half of cluster.dead_delay (10 s), so a node that is only cut off is never removed.

An outage of all nodes (outages.py) counts as a restart under rule 1.
"""
import random
import signal
import threading
import time
from collections import Counter

from outages import Outage, cause_outage
from testbed import Testbed

LONG_OUTAGE_S = 13  # longer than cluster.dead_delay, so the node's slots move


class Nemesis:
    def __init__(self, bed: Testbed, stop: threading.Event, counts: Counter[str], outages: tuple[Outage, ...]) -> None:
        self.bed, self.stop, self.counts, self.outages = bed, stop, counts, outages
        self.nodes_are_free = threading.Event()  # the outages are over, so single nodes may restart
        self.fault_begins = threading.Event()  # of the network, or a restart

    def start(self, seed: str, kinds: list[str]) -> list[threading.Thread]:
        """The threads end after `stop` is set, with all nodes running and the network healed."""
        lanes = {"stalls": [self.single_stalls, self.stall_chains, self.overlapping_stalls],
                 "network": [self.network_faults], "restarts": [self.restarts]}
        outages = self.bed.start_thread(self.all_outages, random.Random(f"{seed} outages"), "restarts" in kinds)
        return [outages, *(self.bed.start_thread(lane, random.Random(f"{seed} {lane.__name__}"))
                           for kind in kinds for lane in lanes[kind])]

    def all_outages(self, rng: random.Random, restarts: bool) -> None:
        """Each of them happens, even if the round's time is over. They can fill it, so single nodes restart first."""
        try:
            if restarts and self.outages:
                self.stop.wait(rng.uniform(0.2, 1))
                self.restart_and_resync(rng.choice(self.bed.nodes), rng.random() < 0.75, 0)
                self.restart_and_resync(rng.choice(self.bed.nodes), False, rng.uniform(0, 1))  # it may be warm
            for outage in rng.sample(self.outages, len(self.outages)):
                self.stop.wait(rng.uniform(0.5, 2))
                self.counts[outage.name] += 1
                cause_outage(self.bed, outage, rng)
        finally:
            self.nodes_are_free.set()

    def single_stalls(self, rng: random.Random) -> None:
        while not self.stop.wait(rng.expovariate(1 / 0.5)):
            self.counts["stalls"] += 1
            self.bed.stall(rng.choice(self.bed.nodes), 10 ** rng.uniform(-3, 0))

    def stall_chains(self, rng: random.Random) -> None:
        """Stalls nodes while the cluster reacts to the previous stall, each for about the failure detection time."""
        while not self.stop.wait(rng.uniform(1, 5)):
            threads = []
            for node in rng.sample(self.bed.nodes, rng.randint(2, 3)):
                seconds = rng.uniform(0.1, rng.choice((0.25, 0.8)))
                self.counts["stalls"] += 1
                threads.append(self.bed.start_thread(self.bed.stall, node, seconds))
                time.sleep(seconds * rng.choice((1, rng.random())))
            for thread in threads:
                thread.join()

    def overlapping_stalls(self, rng: random.Random) -> None:
        """Stalls a node right after another fault. Slots then lack two owners, and have writes in doubt."""
        while not self.stop.is_set():
            if self.fault_begins.wait(0.1):
                self.fault_begins.clear()
                time.sleep(rng.uniform(0, 0.3))
                self.counts["stalls"] += 1
                self.bed.stall(rng.choice(self.bed.nodes), rng.uniform(0.2, 0.7))

    def network_faults(self, rng: random.Random) -> None:
        while not self.stop.wait(rng.uniform(2, 7)):
            for _ in range(rng.randint(1, 2)):
                self.impair(rng)
                self.stop.wait(rng.uniform(0.1, 2))
            self.bed.command("heal")
            self.bed.note("heal")

    def impair(self, rng: random.Random) -> None:
        a, b, c, *rest = rng.sample(self.bed.nodes, len(self.bed.nodes))
        name, *command = rng.choice((
            ("one-way cuts", "cut", a, b),
            ("one-way cuts", "cut", a, ",".join([b, c, *rest])),
            ("cut links", "partition", a, b),
            ("cut links", "partition", a, f"{b},{c}"),
            ("partitions", "partition", a, ",".join([b, c, *rest])),
            ("partitions", "partition", f"{a},{b}", ",".join([c, *rest])),
            ("lossy links", "loss", a, f"{rng.choice((1, 5, 20))}%"),
        ))
        self.counts[name] += 1
        self.bed.command(*command)
        self.bed.note(" ".join(command))
        self.fault_begins.set()

    def restarts(self, rng: random.Random) -> None:
        self.nodes_are_free.wait()
        while not self.stop.wait(rng.uniform(1, 6)):
            nodes, choice = rng.sample(self.bed.nodes, len(self.bed.nodes)), rng.random()
            outage_s = rng.choices((0, rng.uniform(0, 3), LONG_OUTAGE_S), (5, 4, 1))[0]
            if choice < 0.2:
                self.rolling_restart(nodes)
                continue
            self.restart_and_resync(nodes[0], choice < 0.75, outage_s)

    def restart_and_resync(self, node: str, kills: bool, outage_s: float) -> None:
        self.counts["kills" if kills else "graceful restarts"] += 1
        epoch = self.restart(node, signal.SIGKILL if kills else signal.SIGTERM, outage_s)
        self.bed.wait_until(lambda: self.bed.why_not_in_sync(node, epoch + 1))
        self.bed.note(f"{node} is in sync")
        self.count_if_warm(node)

    def count_if_warm(self, node: str) -> None:
        stats = self.bed.ask(node, "/stats")
        if stats and stats["counters"].get("copies_warm_fills"):
            self.counts["warm restarts"] += 1

    def rolling_restart(self, nodes: list[str]) -> None:
        self.counts["rolling restarts"] += 1
        self.bed.note("rolling restart")
        for node in nodes:
            epoch = self.restart(node, signal.SIGTERM, 0)
            self.bed.wait_until(lambda: self.bed.why_not_ready(node))
            self.bed.note(f"{node} is ready")
            self.count_if_warm(node)
            if self.stop.is_set():
                break
        self.bed.wait_until(lambda: self.bed.why_not_in_sync(node, epoch + 1))

    def restart(self, node: str, number: signal.Signals, outage_s: float) -> int:
        """Returns the highest epoch that was known before the new process started."""
        self.bed.end([node], number)
        self.fault_begins.set()
        self.stop.wait(outage_s)
        epoch = self.bed.highest_epoch()
        self.bed.start(node)
        return epoch
