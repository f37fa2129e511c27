"""A client that runs a load through changing nodes and protocols, and records its history."""
import random
import threading
import time
from collections import Counter

from connection import Connection
from history import BadReply, Op, Outcome, Violation
from proto_tracking import Tracking
from testbed import Testbed
from workloads import Load, Protocols

SWITCH_CHANCE = 0.03  # of choosing another node and protocol after a batch


class Client:
    def __init__(self, bed: Testbed, load: Load, protocols: Protocols, seed: str) -> None:
        self.bed, self.load, self.protocols, self.rng = bed, load, protocols, random.Random(seed)
        self.connection: Connection | None = None
        self.node = ""
        self.last_end = 0.0
        self.answered: Counter[str] = Counter()  # successful operations by protocol

    def run(self, stop: threading.Event) -> None:
        """Leaves the last connection open, for the check of what a tracking client has cached."""
        self.bed.enter_client_namespace()
        while not stop.wait(self.rng.expovariate(1 / self.load.pause_s)):
            if self.rng.random() < SWITCH_CHANCE and not isinstance(self.connection, Tracking):
                self.disconnect()
            if connection := self.connect():
                ops = [op for op in self.load.draw(self.rng, type(connection)) if op.kind in connection.kinds]
                if isinstance(connection, Tracking):  # a second read would replace a stale entry
                    ops = [op for op in ops if op.key not in connection.cached] or ops[:1]
                self.execute(ops[:connection.depth_max])

    def connect(self) -> Connection | None:
        if not self.connection:
            self.node = self.rng.choice(self.bed.nodes)
            try:
                self.connection = self.rng.choice(self.protocols)(self.bed, self.node)
            except OSError:
                return None
        return self.connection

    def disconnect(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None

    def execute(self, ops: list[Op]) -> None:
        connection = self.connection
        assert connection
        start, name = time.monotonic(), f"{connection.name} at {self.node}"
        for op in ops:
            op.client, op.start = name, start
        self.load.history += ops
        try:
            connection.execute(ops)
        except OSError:
            self.disconnect()
        except BadReply as problem:
            raise self.bed.fail(Violation(f"{name}: {problem}")) from problem
        self.answered.update(connection.name for op in ops if op.outcome is Outcome.DONE)
        if self.load.ordered:
            self.serialize(ops)

    def serialize(self, ops: list[Op]) -> None:
        """Moves the start of each operation after the reply to the previous one, so the checker demands that order.

        This is valid only because no other client uses the keys.
        """
        for op in ops:
            op.start = max(op.start, self.last_end + 1e-9)
            if op.outcome is Outcome.DONE:
                self.last_end = op.end = max(op.end, op.start)

    def execute_once(self, ops: list[Op]) -> None:
        for first in range(0, len(ops), 100):
            self.bed.wait_until(lambda: None if self.connect() else "no node accepts a connection")
            self.execute(ops[first:first + 100])
        self.disconnect()

    def execute_with_retries(self, ops: list[Op]) -> None:
        """Repeats each operation until it has succeeded. Use it only when faults have ended, or are ending."""
        def attempt() -> str | None:
            if self.connect():
                self.execute(batch)
            batch[:] = [Op(op.kind, op.key, op.size, target=op.target) for op in batch
                        if op.outcome is not Outcome.DONE]
            return f"{batch[0].kind.name} {batch[0].key!r} still fails without faults" if batch else None

        for first in range(0, len(ops), 100):
            batch = ops[first:first + 100]
            self.bed.wait_until(attempt)
        self.disconnect()
