"""The record of one client operation, and values that identify the write that stored them."""
import enum
import itertools
import math
import random
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

VALUE_MAX = 1 << 20
LONG_TTL_S = 3600  # outlasts a round
NOISE = random.Random(0).randbytes(3 * VALUE_MAX)
serials = itertools.count(1)


class Kind(enum.Enum):
    GET = enum.auto()
    SET = enum.auto()
    ADD = enum.auto()  # stores only if the key is missing
    REPLACE = enum.auto()  # stores only if the key exists
    DELETE = enum.auto()
    EXPIRE_NOW = enum.auto()  # deletes by a TTL that has already ended
    TOUCH = enum.auto()  # sets the TTL to LONG_TTL_S
    RESET = enum.auto()  # sets a counter to 0
    INCR = enum.auto()
    COUNT = enum.auto()  # reads a counter
    FLUSH = enum.auto()  # deletes all keys
    RENAME = enum.auto()  # moves the value to `target`; a hit if it succeeded
    PUSH = enum.auto()  # appends to a list
    POP = enum.auto()  # waits a while for a list's first element
    LIST = enum.auto()  # reads a list
    JOIN = enum.auto()  # creates a stream and its group, unless they exist
    APPEND = enum.auto()  # to a stream
    CONSUME = enum.auto()  # waits a while for entries that the group has not delivered yet; a miss without the group
    ACK = enum.auto()
    CLAIM = enum.auto()  # takes over pending entries
    AUDIT = enum.auto()  # reads a stream with the state of its group
    PUBLISH = enum.auto()
    LISTEN = enum.auto()  # collects the messages that have arrived


STORES = frozenset({Kind.SET, Kind.ADD, Kind.REPLACE})
REMOVALS = frozenset({Kind.DELETE, Kind.EXPIRE_NOW, Kind.FLUSH})
READS = frozenset({Kind.GET, Kind.COUNT})


class Outcome(enum.Enum):
    DONE = enum.auto()
    REFUSED = enum.auto()  # the reply said that nothing was executed
    UNKNOWN = enum.auto()  # it may take effect at any later time, or never
    NO_MEMORY = enum.auto()  # as UNKNOWN, and it may have removed the old value


class BadReply(Exception):
    """A reply that is wrong whatever other clients did."""


class Entry(NamedTuple):
    id: tuple[int, int]
    serial: int  # of its APPEND
    is_open: bool = False  # by an AUDIT: it is pending, or not delivered yet


@dataclass(slots=True, eq=False)
class Op:
    kind: Kind
    key: bytes
    size: int = 0  # of the value to store
    ttl_s: int = 0  # of the value to store; 0 if it does not expire
    target: bytes = b""  # the new name that RENAME gives the key; GET and SET use that name in place of the key
    serial: int = field(default_factory=serials.__next__)  # unique; a stored value contains it
    client: str = ""
    start: float = 0  # monotonic seconds, taken before the request is sent
    end: float = math.inf  # taken after the reply arrived; infinite while the outcome is unknown
    outcome: Outcome = Outcome.UNKNOWN
    hit: bool | None = None  # whether the key existed; None if the reply does not say
    error: str = ""  # the reply, if it was an error
    result: int | None = None  # the serial of the value that was read, or a counter's value
    balance: int = 0  # the sum of the accounts that a transaction has read
    elements: tuple[int, ...] = ()  # that a POP, a LIST or a LISTEN has returned
    entries: tuple[Entry, ...] = ()  # of a stream, that it has added, returned or acknowledged
    connection: int = 0  # of a PUBLISH or a LISTEN; unique
    process: object = None  # that has taken a PUBLISH, or an earlier one of its node

    def value(self) -> bytes:
        return b"0" if self.kind is Kind.RESET else compose_value(self.key, self.serial, self.size)

    def complete(self, hit: bool | None = None) -> None:
        self.outcome, self.hit = Outcome.DONE, hit

    def fail(self, outcome: Outcome, error: object) -> None:
        self.outcome, self.error = outcome, f" ({error})"

    def complete_store(self, stored: bool) -> None:
        if not stored and self.kind not in (Kind.ADD, Kind.REPLACE):
            raise BadReply(f"an unconditional write of {self.key!r} was not stored")
        self.complete({Kind.ADD: not stored, Kind.REPLACE: stored}.get(self.kind))

    def complete_value(self, value: bytes | None) -> None:
        """Records what a read or an increment returned. None is a miss."""
        if value is not None and self.kind is Kind.GET:
            self.result = parse_value(self.key, value)
        elif value is not None:
            if not value.isdigit():
                raise BadReply(f"counter {self.key!r} holds {value[:60]!r}")
            self.result = int(value)
        self.complete(value is not None)

    def may_have_stored(self) -> bool:
        if self.kind not in STORES or self.outcome is Outcome.REFUSED:
            return False
        return self.hit is None or self.hit == (self.kind is Kind.REPLACE)

    def __str__(self) -> str:
        what = f" #{self.serial} ({self.size} bytes, TTL {self.ttl_s})" if self.kind in STORES else ""
        what += f" #{self.serial}" if self.kind is Kind.PUBLISH else ""
        what += f" as {self.target.decode()}" if self.target else ""
        reply = {None: "", True: " hit", False: " miss"}[self.hit] + ("" if self.result is None else f" {self.result}")
        return (f"{self.start:.4f}..{self.end:.4f} {self.client}: {self.kind.name} {self.key.decode()}{what}"
                f" -> {self.outcome.name.lower()}{reply}{self.error}")


@dataclass
class Violation:
    text: str
    evidence: list[Op] = field(default_factory=list)


def compose_value(key: bytes, serial: int, size: int) -> bytes:
    """The value has `size` bytes, or just its header if that is longer."""
    header = b"%s %d %d " % (key, serial, size)
    offset = serial * 7919 % VALUE_MAX
    return header + NOISE[offset:offset + max(0, size - len(header))]


def parse_value(key: bytes, value: bytes) -> int:
    """Returns the serial of the write that stored the value, after checking every byte."""
    words = value[:len(key) + 48].split(b" ", 3)
    if len(words) == 4 and words[1].isdigit() and words[2].isdigit():
        if value == compose_value(key, int(words[1]), int(words[2])):
            return int(words[1])
    raise BadReply(f"{key!r} holds a damaged value or another key's: {len(value)} bytes, {value[:60]!r}")


def by_key(ops: Iterable[Op]) -> dict[bytes, list[Op]]:
    histories = defaultdict(list)
    for op in ops:
        histories[op.key].append(op)
    return histories
