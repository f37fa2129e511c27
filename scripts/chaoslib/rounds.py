"""A run is a series of rounds. Each starts with an empty cache, runs clients under faults, heals, and checks.

Four kinds of rounds follow each other: a cache with room, a full one, one that is flushed again and again, and one with
a single large hash. If no node has counted an eviction, no key may vanish. In a full cache old values still must not
return, no more keys may vanish than were evicted, and most hot keys must stay. A flush deletes the keys of all loads,
so it runs alone. With `eviction: none` the full cache refuses writes instead, but no deletion or pop,
and loses nothing.
"""
import random
import signal
import threading
from collections import Counter
from dataclasses import dataclass

from check_messages import owed
from check_replicas import why_replicas_differ
from client import Client
from history import READS, REMOVALS, Kind, Op, Outcome, Violation, by_key
from nemesis import Nemesis
from outages import OUTAGES, Outage
from proto_cluster import Routing, why_listings_differ
from proto_pubsub import Subscribing
from proto_resp import Resp
from proto_tracking import Tracking
from testbed import Failed, Testbed
from workloads import LOADS, Cold, Filler, Flushed, Hoard, HotHash, Load, ProtectedHash

ROOMY = tuple(load for load in LOADS if not load.needs_full_cache)
Loads = tuple[type[Load], ...]
# The loads of each round, and its share of the time.
CYCLE: tuple[tuple[Loads, float], ...] = ((ROOMY, 0.35), (LOADS, 0.35), ((Flushed,), 0.15), ((HotHash,), 0.15))
CYCLE_S = 60
EXTRA_ROUNDS_MAX = 3  # for a run in which every round has evicted, or a kind of client has had no success
ANSWERED_PER_S_MIN = 50  # a small fraction of what the clients attempt
EVICTIONS = ("evictions", "evictions_table_full")
REFUSALS = ("refused_memory", "refused_retired")
EMPTIED = "cluster_slots_emptied"
MUST_STAY_ZERO = (EMPTIED, "copies_differences", "copies_slots_without_data")


@dataclass
class Plan:
    seed: int
    seconds: float
    faults: list[str]
    sabotage: str | None


class Run:
    def __init__(self, bed: Testbed, plan: Plan) -> None:
        self.bed, self.plan = bed, plan
        self.loads: list[Load] = []  # of the current round
        self.outages: tuple[Outage, ...] = ()  # of the current round
        self.faults: Counter[str] = Counter()
        self.answered: Counter[str] = Counter()  # during faults, by protocol and by load
        self.round_of: dict[str, Loads] = {}  # for each name in `answered`, the first round that has it
        self.full_rounds = self.exact_rounds = 0  # the latter have no evictions; rounds of one load are neither
        self.evicts = bed.shape.eviction != "none"

    def count_evictions(self, counted: Counter[str]) -> int:
        """In a cache that evicts, a write that is refused for lack of memory removes the old value."""
        return sum(counted[name] for name in EVICTIONS + REFUSALS * self.evicts)

    def run(self) -> None:
        """Raises Failed after a violation."""
        self.bed.up()
        self.bed.enter_client_namespace()
        self.bed.wait_until(self.bed.why_not_all_in_sync)
        cycles = max(1, round(self.plan.seconds / CYCLE_S))
        count, cycle_s = cycles * len(CYCLE), self.plan.seconds / cycles
        outages = OUTAGES.get(self.bed.shape.persistence, ((),) * len(CYCLE)) * cycles
        answered = sum(self.run_round(number, count, loads, cycle_s * share, outages[number - 1])
                       for number, (loads, share) in enumerate(CYCLE * cycles, 1))
        for number in range(count + 1, count + 1 + EXTRA_ROUNDS_MAX):
            if loads := self.choose_extra_round():
                self.run_round(number, number, loads, cycle_s * CYCLE[0][1], () if self.exact_rounds else outages[0])
        idle = [name for name, successes in self.answered.items() if not successes]
        if idle or answered < ANSWERED_PER_S_MIN * self.plan.seconds:
            raise self.bed.fail(Violation(f"too few operations succeeded to prove anything: {dict(self.answered)}"))
        if not (self.full_rounds and self.exact_rounds):
            raise self.bed.fail(Violation(f"{self.full_rounds} rounds filled the cache and {self.exact_rounds} evicted "
                                          "nothing; a run needs both kinds"))

    def choose_extra_round(self) -> Loads:
        """A stall can fill a node with replaced items, so a round with room sometimes evicts too. And in a short
        round, faults can meet every one of a slow client's few operations."""
        if not self.exact_rounds:
            return ROOMY
        return next((self.round_of[name] for name, successes in self.answered.items() if not successes), ())

    def run_round(self, number: int, count: int, loads: Loads, seconds: float, outages: tuple[Outage, ...]) -> int:
        """Returns the number of operations that succeeded during the faults."""
        bed, seed = self.bed, f"{self.plan.seed} {number}"
        bed.note(f"round {number}")
        self.clear()
        before = bed.totals()
        if Filler in loads and not self.evicts:
            loads = (*ROOMY, Hoard)
        if HotHash in loads and bed.shape.eviction != "all":
            loads = (ProtectedHash,)
        self.loads = [load(number, len(bed.nodes), bed.shape.workers) for load in loads]
        self.outages = outages
        for load in self.loads:
            client = Client(bed, load, (load.plain,), seed)
            (client.execute_once if load.may_be_refused else client.execute_with_retries)(
                load.prepare(random.Random(seed)))
        clients = [Client(bed, load, protocols, f"{seed} {load.name} {index}")
                   for load in self.loads for index, protocols in enumerate(load.clients)
                   if bed.shape.writers == "all" or not issubclass(protocols[0], Routing)]
        self.disturb(clients, seed, seconds)
        bed.wait_until(bed.why_not_all_in_sync)
        bed.note("all nodes are in sync")
        if self.plan.sabotage:
            self.sabotage(seed)
        final = [read for load in self.loads for read in self.read_all(load, seed)]
        bed.note("all keys were read")
        if not self.count_evictions(bed.totals() - before):
            # A difference that goes away was a resync in progress, or it is counted in copies_differences.
            strings = [key for load in self.loads if load.plain is Resp for key in load.keys]
            bed.wait_until(lambda: why_replicas_differ(bed, strings))
        if Flushed in loads:  # in other rounds keys expire or are evicted while they are counted
            bed.wait_until(lambda: why_listings_differ(bed))
        counted = bed.totals() - before
        evictions = self.count_evictions(counted)
        # A flush ends the eligibility of replicas, so a restart may then empty slots (doc/reference/FAILURES.md).
        emptied = (Flushed in loads and counted[EMPTIED] > 0) or any(outage.empties for outage in self.outages)
        self.await_messages(clients)
        self.check(counted, evictions, emptied)
        self.check_caches(clients, final, evictions > 0)
        if Cold in loads:
            self.full_rounds += evictions + counted["refused_full"] > 0
            self.exact_rounds += evictions == 0
        for client in clients:
            client.disconnect()
            self.answered.update({**{p.name: 0 for p in client.protocols if not p.needs_healthy_cluster},
                                  **client.answered})
            self.answered[f"load {client.load.name}"] += client.answered.total()
        self.round_of = {**dict.fromkeys(self.answered, loads), **self.round_of}
        answered = sum(client.answered.total() for client in clients)
        self.report(f"round {number} of {count}", answered, counted)
        return answered

    def clear(self) -> None:
        def why_not_empty() -> str | None:
            stats = [self.bed.ask(node, "/stats") for node in self.bed.nodes]
            if all(node and node["store"]["items"] == 0 for node in stats):
                return None
            self.bed.ask(self.bed.nodes[0], "/v1/cache/clear", post={}, timeout=10)
            return "the cache is not empty after a flush"
        self.bed.wait_until(why_not_empty)

    def disturb(self, clients: list[Client], seed: str, seconds: float) -> None:
        self.bed.note("faults begin")
        stop = threading.Event()
        threads = [self.bed.start_thread(client.run, stop) for client in clients]
        faults = Nemesis(self.bed, stop, self.faults, self.outages).start(seed, self.plan.faults)
        self.bed.failed.wait(seconds)
        stop.set()
        for thread in threads:
            thread.join()
        try:
            for load in self.loads:
                Client(self.bed, load, (load.plain,), seed).execute_with_retries(load.make_room())
        finally:
            for thread in faults:
                thread.join()
        self.bed.note("faults have ended")
        if self.bed.failed.is_set():
            raise Failed

    def sabotage(self, seed: str) -> None:
        """Does what a faulty cluster would do, without a trace in the history."""
        if self.plan.sabotage == "crash":
            self.bed.current[self.bed.nodes[0]].send(signal.SIGKILL)
            return
        writes = [[op for op in ops if op.may_have_stored() and op.outcome is Outcome.DONE]
                  for ops in by_key(self.loads[0].history).values()]
        if self.plan.sabotage == "lose":
            ops = [Op(Kind.DELETE, stored[0].key) for stored in writes[:20]]
        else:
            ops = [Op(Kind.SET, old.key, old.size, serial=old.serial) for old, *newer in writes if newer]
        Client(self.bed, Cold(0, 0), (Resp,), seed).execute_with_retries(ops)

    def read_all(self, load: Load, seed: str) -> list[Op]:
        known = len(load.history)
        Client(self.bed, load, (load.plain,), seed).execute_with_retries(load.final_reads())
        return [op for op in load.history[known:] if op.outcome is Outcome.DONE]

    def check(self, counted: Counter[str], evictions: int, emptied: bool) -> None:
        violations = [Violation(f"{name} rose by {counted[name]}") for name in MUST_STAY_ZERO
                      if counted[name] and not (emptied and name == EMPTIED)]
        if not self.evicts:
            violations += self.check_refusals(evictions)
        for load in self.loads:
            violations += load.check(evicting=evictions > 0 or emptied)
            if not self.outages:  # a disk does not tell which keys are hot
                violations += load.check_evictions()
        if evictions:
            # Each key that is missing without a reason in its history needs an eviction of its own.
            vanished = sum(load.count_vanished() for load in self.loads)
            if vanished > evictions:
                violations.append(Violation(f"{vanished} keys vanished, but only {evictions} evictions were counted"))
        for violation in violations:
            self.bed.fail(violation)
        if self.bed.failed.is_set():
            raise Failed

    def check_refusals(self, evictions: int) -> list[Violation]:
        """Without eviction, a write that finds no memory leaves the old value. The later checks rely on that."""
        violations = [Violation(f"{evictions} keys were evicted")] if evictions else []
        for op in (op for load in self.loads for op in load.history if op.outcome is Outcome.NO_MEMORY):
            op.outcome = Outcome.UNKNOWN
            if op.kind in (*READS, *REMOVALS, Kind.POP):
                violations.append(Violation("a full node refused a command that adds nothing", [op]))
        return violations

    def check_caches(self, clients: list[Client], final: list[Op], evicting: bool) -> None:
        """Writes have ended, so each entry in a tracking client's cache must be current or get invalidated."""
        current = {read.key: read.result for read in final}

        def why_stale(cache: Tracking) -> str | None:
            try:
                cache.take_invalidations()
            except OSError:  # a client forgets its cache with its connection
                return None
            for key, read in cache.cached.items():
                if current[key] != read.result and not (evicting and current[key] is None):
                    return f"no invalidation arrived for a value that has changed: {read}"
            return None

        for cache in (client.connection for client in clients if isinstance(client.connection, Tracking)):
            self.bed.wait_until(lambda: why_stale(cache))

    def await_messages(self, clients: list[Client]) -> None:
        """A subscriber that is still connected must get all messages, except those of a process that has ended."""
        def why_waiting(client: Client) -> str | None:
            if not isinstance(subscriber := client.connection, Subscribing):
                return None
            client.execute([Op(Kind.LISTEN, client.load.prefix)])
            listens = [op for op in client.load.history if op.connection == subscriber.number]
            missing = [post for post in owed(listens, client.load.history) if post.process in self.bed.current.values()]
            return f"{listens[0].client} has not got {missing[0]}" if missing else None

        for client in clients:
            self.bed.wait_until(lambda: why_waiting(client))

    def report(self, title: str, answered: int, counted: Counter[str]) -> None:
        ops = [op for load in self.loads for op in load.history]
        refused = sum(op.outcome is Outcome.REFUSED for op in ops)
        unknown = sum(op.outcome not in (Outcome.DONE, Outcome.REFUSED) and op.kind not in (*READS, Kind.LISTEN)
                      for op in ops)
        hot = "".join(f", {load.hot_keys_lost()} of {load.key_count} hot keys lost"
                      for load in self.loads if isinstance(load, Filler))
        full = f", {counted['refused_full']} writes refused by full nodes" if counted["refused_full"] else ""
        restored = ", eligible replicas took over" if counted["cluster_slots_restored"] else ""
        flushes = [op.outcome is Outcome.DONE for op in ops if op.kind is Kind.FLUSH]
        flushed = f", {sum(flushes)} of {len(flushes)} flushes acknowledged" if flushes else ""
        print(f"  ok    {title}: {answered} operations succeeded, {refused} refused, {unknown} writes in doubt, "
              f"{counted['copies_takeovers']} takeovers, {self.count_evictions(counted)} evictions, "
              f"{counted['replica_reads']} reads at replicas{hot}{full}{flushed}{restored}", flush=True)
