"""The run of --large-writes: full nodes of unequal size get large steps and values at several leaders at once.

It checks the rules for full memory in doc/internals/STORE.md. A healthy cluster is probed before and after the faults.
At the end all nodes stop while they are full, and must start again.
"""
import contextlib
import itertools
import random
import signal
import threading
from collections import Counter
from typing import Any

from large_writes import KINDS, Command, LargeWrite
from resp_wire import encode

from history import BadReply, Outcome, Violation
from nemesis import Nemesis
from outages import STOP, cause_outage
from proto_resp import ERRORS, Resp
from rounds import MUST_STAY_ZERO, Run
from testbed import Failed

MIB = 1 << 20
SHARDS_MIB = (64, 64, 44)  # by node, repeated
WRITERS, JOBS = 3, 5000
PROBE_SIZE, RACE_SIZE = 4 * MIB, 7 * MIB
SPARE_LOSS = 14 * MIB  # that a write may evict beyond its size: for its next slice, the table, and one whole value
REPLY_TIMEOUT_S = 60


class CrowdedRun(Run):
    def run(self) -> None:
        """Raises Failed after a violation."""
        self.policy, self.numbers = self.bed.shape.eviction, itertools.count()
        self.writes: dict[LargeWrite, Outcome] = {}  # UNKNOWN also once its removal was sent
        self.outcomes: Counter[str] = Counter()
        self.start_nodes()
        self.insist(("RPUSH", "jobs", *[bytes(20)] * JOBS))
        self.probe()
        self.write_under_faults()
        self.check_writes()
        self.probe()
        cause_outage(self.bed, STOP, random.Random(self.plan.seed))
        self.check_writes()
        self.expect(self.insist(("LPOP", "jobs")) or self.policy == "all", "the protected queue is gone")
        totals = self.bed.totals()
        for name in (*MUST_STAY_ZERO, *["evictions"] * (self.policy == "none")):
            self.expect(totals[name] == 0, f"{name} rose by {totals[name]}")
        print(f"  ok    large writes: {dict(self.outcomes)}; {totals['evictions']} evictions, "
              f"{totals['copies_takeovers']} takeovers", flush=True)

    def start_nodes(self) -> None:
        bed = self.bed
        bed.up()
        bed.wait_until(bed.why_not_all_in_sync)
        bed.end(bed.nodes, signal.SIGTERM)
        for node, mib in zip(bed.nodes, itertools.cycle(SHARDS_MIB)):
            bed.start(node, settings=(f"memory={mib * bed.shape.workers}M",))
        bed.enter_client_namespace()
        bed.wait_until(bed.why_not_all_in_sync)

    def expect(self, condition: object, complaint: str) -> None:
        if not condition:
            raise self.bed.fail(Violation(complaint))

    def send(self, command: Command) -> tuple[Outcome, Any]:
        node = self.bed.nodes[next(self.numbers) % len(self.bed.nodes)]
        try:
            with contextlib.closing(Resp(self.bed, node)) as client:
                client.socket.settimeout(REPLY_TIMEOUT_S)
                client.socket.sendall(encode(*command))
                line = client.take_line()
                if not line.startswith(b"-"):
                    return Outcome.DONE, None if line in (b"+OK", b"$-1") else client.take_tree(line)
        except OSError as problem:
            return Outcome.UNKNOWN, problem
        for prefix, outcome in ERRORS.items():
            if line.startswith(prefix):
                return outcome, line
        if b"table" in line and self.bed.shape.transport != "sockets":  # a card's table does not grow
            return Outcome.NO_MEMORY, line
        raise BadReply(f"{command[0]} was answered {line[:200]!r}")

    def try_freely(self, command: Command) -> tuple[Outcome, Any]:
        """For a command that adds nothing."""
        outcome, reply = self.send(command)
        self.expect(outcome is not Outcome.NO_MEMORY, f"a full node refused {command!r:.200}: {reply}")
        return outcome, reply

    def insist(self, command: Command) -> Any:
        replies = []

        def why_not_done() -> str | None:
            outcome, reply = self.try_freely(command)
            replies.append(reply)
            return None if outcome is Outcome.DONE else f"{command!r:.200} is answered {reply}"
        self.bed.wait_until(why_not_done)
        return replies[-1]

    def write(self, kind: str, size: int, ttl_s: int = 9999) -> LargeWrite:
        write = LargeWrite(kind, f"{{{next(self.numbers)}}}", size, ttl_s)
        self.writes[write], reply = self.send(write.store())
        self.outcomes[self.writes[write].name.lower()] += 1
        self.bed.note(f"{write}: {reply}")
        return write

    def remove(self, write: LargeWrite) -> bool:
        self.writes[write] = Outcome.UNKNOWN
        return self.try_freely(write.remove())[0] is Outcome.DONE

    def is_protected(self, write: LargeWrite) -> bool:
        if self.policy == "auto":
            return bool(write.ttl_s == 0 and write.is_one_key and write.kind != "string")
        return self.policy == "none" or (self.policy == "volatile" and write.ttl_s == 0)

    def may_exist(self, write: LargeWrite) -> bool:
        return self.writes[write] in (Outcome.DONE, Outcome.UNKNOWN)

    def fill(self) -> list[LargeWrite]:
        """Returns the acknowledged parts of the filling."""
        parts = max(SHARDS_MIB) * self.bed.shape.workers * len(self.bed.nodes) // 3
        filling = [LargeWrite("fat keys", f"{{{next(self.numbers)}}}", MIB) for _ in range(parts)]
        self.writes.update({write: self.send(write.store())[0] for write in filling})
        return [write for write in filling if self.writes[write] is Outcome.DONE]

    def read_stores(self, name: str) -> list[int]:
        return [self.bed.ask(node, "/stats", timeout=REPLY_TIMEOUT_S)["store"][name] for node in self.bed.nodes]

    def probe(self) -> None:
        filling = self.fill()
        if self.policy != "none":
            if self.bed.shape.transport == "sockets":  # first, while the table is small
                self.bed.wait_until(lambda: self.probe_eviction("tiny keys", 2 * PROBE_SIZE))
            for kind in KINDS:
                self.bed.wait_until(lambda: self.probe_eviction(kind, PROBE_SIZE))
            return
        for write in filling[:(RACE_SIZE // MIB + 2) * self.bed.shape.workers]:
            self.remove(write)
        for thread in [self.bed.start_thread(self.write, "string", RACE_SIZE) for _ in range(3 * WRITERS)]:
            thread.join()
        self.insist(("LPOP", "jobs"))

    def probe_eviction(self, kind: str, size: int) -> str | None:
        """Returns why the probe must be repeated. A node that falls behind is cleared, which is no eviction."""
        if obstacle := self.bed.why_not_all_in_sync():
            return obstacle
        epoch, before = self.bed.highest_epoch(), self.read_stores("item_bytes")
        write = self.write(kind, size)
        if self.writes[write] is not Outcome.DONE:
            return f"{write} ends as {self.writes[write].name}"
        kept, after = self.insist(write.measure()), self.read_stores("item_bytes")
        if self.bed.highest_epoch() != epoch:
            return "the table keeps changing"
        self.expect(kept == write.count, f"only {kept} of the {write.count} elements of {write} exist after it")
        if self.bed.shape.transport == "sockets" or not any(self.read_stores("evictions_table_full")):
            self.expect(all(old - new <= SPARE_LOSS for old, new in zip(before, after)),
                        f"{write} has left {after} bytes of {before}")
        return None

    def write_under_faults(self) -> None:
        stop, done = threading.Event(), self.outcomes["done"]
        kept = [write for write in self.writes if self.is_protected(write) and self.may_exist(write)]
        threads = [self.bed.start_thread(self.keep_writing, random.Random(f"{self.plan.seed} {i}"), kept[i::WRITERS],
                                         stop) for i in range(WRITERS)]
        faults = Nemesis(self.bed, stop, self.faults, ()).start(str(self.plan.seed), self.plan.faults)
        self.bed.failed.wait(self.plan.seconds)
        stop.set()
        for thread in threads:
            thread.join()
        # While a small node was away, the others may have taken more than it has room for.
        kept = [write for write in self.writes if self.policy == "none" and self.may_exist(write)]
        try:
            for write in kept[:-WRITERS]:
                self.check_write(write)
                self.bed.wait_until(lambda: None if self.remove(write) else f"{write} cannot be removed")
        finally:
            for thread in faults:
                thread.join()
        self.bed.wait_until(self.bed.why_not_all_in_sync)
        if self.bed.failed.is_set():
            raise Failed
        self.expect(self.outcomes["done"] > done, "no large write succeeded under faults")

    def keep_writing(self, rng: random.Random, kept: list[LargeWrite], stop: threading.Event) -> None:
        """`kept` has this writer's protected values. Under `auto` and `volatile` it keeps one."""
        while not stop.wait(rng.uniform(0.1, 1)):
            write = self.write(rng.choice(("string", "string", *KINDS)), rng.randint(MIB, 5 * MIB),
                               rng.choice((0, 9999, 9999, 9999)) if self.policy == "none" or not kept else 9999)
            if self.is_protected(write) and self.may_exist(write):
                kept.append(write)
            self.try_freely(("LPOP", "jobs"))
            if kept and (self.writes[write] is Outcome.NO_MEMORY or rng.random() < 0.2) and self.remove(kept[0]):
                del kept[0]

    def check_write(self, write: LargeWrite) -> None:
        outcome, count = self.writes[write], self.insist(write.measure())
        if not self.may_exist(write):
            self.expect(count == 0, f"{write} was refused, and {count} of its elements exist")
        elif self.is_protected(write) and outcome is Outcome.DONE:
            self.expect(count == write.count, f"{write} was acknowledged, and has {count} of {write.count} elements")
        elif self.is_protected(write) or write.is_one_key:
            self.expect(count in (0, write.count), f"{write} has {count} of {write.count} elements")

    def check_writes(self) -> None:
        for write in self.writes:
            self.check_write(write)
