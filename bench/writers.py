"""Clients that write a few keys continuously, and record the longest gap between acknowledgements."""
from __future__ import annotations

import binascii
import contextlib
import os
import select
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterable

from harness import ROOT

sys.path.insert(0, os.path.join(ROOT, "tests/system"))
import native  # noqa: E402
import rack  # noqa: E402

INTERVAL_S = 0.01  # between two writes of a key through one node
TIMEOUT_S = 2.0  # a write without a reply after this time counts as lost


def key_of(slot: int) -> bytes:
    """A key in this slot."""
    return next(key for i in range(1 << 20) if binascii.crc_hqx(key := b"gap:%d" % i, 0) % 16384 == slot)


class Writer:
    """A client of one node. It never retries, because the next write follows soon."""

    def __init__(self, lab: rack.Lab, node: str) -> None:
        self.node, self.client = node, lab.client(node)
        self.client.call(native.PING)
        self.client.sock.setblocking(False)
        self.waiting: dict[int, tuple[int, float]] = {}  # sequence: slot, when it was sent

    def send(self, slot: int, key: bytes, now: float) -> None:
        while self.waiting and now - next(iter(self.waiting.values()))[1] > TIMEOUT_S:
            del self.waiting[next(iter(self.waiting))]
        sequence = self.client.sequence
        floor = next(iter(self.waiting), sequence)
        write = native.operation(native.SET, key, b"%d" % sequence, native.set_extras())
        with contextlib.suppress(OSError):  # treated as a lost packet
            self.client.sock.send(self.client.frame(write, window=sequence - floor))
        self.waiting[sequence] = slot, now
        self.client.sequence += 1

    def receive(self) -> tuple[int, int] | None:
        """Returns (slot, status) of an answered write, or None for any other packet."""
        try:
            answer = self.client.receive()
        except OSError:  # an ICMP error for an earlier write
            return None
        slot, _ = self.waiting.pop(answer.sequence, (None, 0.0))
        return None if slot is None or not answer.results else (slot, answer.results[0].status)


class Writers(threading.Thread):
    """A thread that writes through several nodes. The main thread calls all methods but run and handle_reply."""

    def __init__(self, lab: rack.Lab, nodes: Iterable[str]) -> None:
        super().__init__(daemon=True)
        self.writers = [Writer(lab, node) for node in nodes]
        self.lock, self.ending = threading.Lock(), threading.Event()
        self.keys: list[tuple[int, bytes]] = []  # slot, key
        self.names: dict[int, str] = {}
        self.since = 0.0
        self.refused: Counter[int] = Counter()  # by status
        self.last: dict[tuple[str, int], float] = {}  # time of the last acknowledgement, by node and slot
        self.gaps: dict[tuple[str, int], float] = {}  # longest time between two acknowledgements
        self.start()

    def set_slots(self, slots: dict[int, str]) -> None:
        """Writes one key in each of these slots from now on. longest() reports a slot by the name given here."""
        keys = [(slot, key_of(slot)) for slot in slots]
        with self.lock:
            self.keys, self.names = keys, slots

    def begin(self) -> None:
        """Resets all gaps, and measures new ones from now."""
        with self.lock:
            self.since = time.monotonic()
            self.last = {(writer.node, slot): self.since for writer in self.writers for slot in self.names}
            self.gaps = dict.fromkeys(self.last, 0.0)
            self.refused.clear()

    def all_resumed(self) -> bool:
        """Whether every key was acknowledged recently through every node."""
        now = time.monotonic()
        with self.lock:
            return now - self.since > 0.1 and all(now - last < 5 * INTERVAL_S for last in self.last.values())

    def longest(self) -> tuple[float, str, str]:
        """Returns the longest gap in milliseconds, the node that the client used, and the name of the slot."""
        with self.lock:
            gap, (node, slot) = max((gap, of) for of, gap in self.gaps.items())
            return gap * 1000, node, self.names[slot]

    def end(self) -> None:
        self.ending.set()
        self.join(5)

    def run(self) -> None:
        poll, by_fd = select.poll(), {writer.client.sock.fileno(): writer for writer in self.writers}
        for fd in by_fd:
            poll.register(fd, select.POLLIN)
        due, turn = time.monotonic(), 0
        while not self.ending.is_set():
            now = time.monotonic()
            if now >= due:
                with self.lock:
                    keys = self.keys
                if keys:
                    for writer in self.writers:
                        writer.send(*keys[turn % len(keys)], now)
                due, turn = max(due + INTERVAL_S / max(1, len(keys)), now - INTERVAL_S), turn + 1
            for fd, _ in poll.poll(max(0.0, due - time.monotonic()) * 1000):
                self.handle_reply(by_fd[fd])

    def handle_reply(self, writer: Writer) -> None:
        answered = writer.receive()
        now = time.monotonic()
        if not answered:
            return
        slot, status = answered
        with self.lock:
            if status != native.OK:
                self.refused[status] += 1
            elif (of := (writer.node, slot)) in self.last:
                self.gaps[of] = max(self.gaps[of], now - self.last[of])
                self.last[of] = now
