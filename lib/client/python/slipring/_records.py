"""The values that the methods of a Cache take and return."""
from datetime import timedelta
from typing import NamedTuple, Optional, Tuple, Union

from ._library import Mode, Op
from .errors import Error

Key = Union[str, bytes, bytearray, memoryview]
Value = Union[str, bytes, bytearray, memoryview]
Seconds = Union[int, float, timedelta]


class Item(NamedTuple):
    """A value and what the node keeps with it."""
    value: bytes
    flags: int    # the application's, 32 bits
    version: int  # for cas() and delete()


class Meta(NamedTuple):
    """What the node keeps with a value."""
    size: int             # bytes
    flags: int            # the application's, 32 bits
    version: int          # for cas() and delete()
    ttl: Optional[float]  # seconds left; None: never expires


class Topology(NamedTuple):
    """How a node is divided."""
    epoch: int              # of the ring
    slot_count: int         # 16384
    ports: Tuple[int, ...]  # UDP port of each worker


class Counters(NamedTuple):
    """What a Cache has done so far."""
    frames_sent: int
    frames_received: int
    operations: int  # completed
    retries: int     # operations sent again
    challenges: int  # cookies asked for and refreshed
    strays: int      # answers to nothing in flight: late or doubled
    bad_frames: int  # unreadable, or with a wrong tag
    rtt_us: int      # smoothed round trip to worker 0, microseconds; 0: unknown


class Cluster(NamedTuple):
    """The cluster as a handle knows it."""
    epoch: int         # of the topology in force; 0: none yet
    member_count: int  # 0: a single node
    owner_count: int   # owners of each slot; 0 with a single node
    lanes: int         # workers talked to
    topologies: int    # that took effect
    failovers: int     # times that a node was found silent
    hedges: int        # reads asked of a second node as well
    hedge_wins: int    # of those, answered by the second first


class Node(NamedTuple):
    """A node that a handle knows."""
    host: str          # as given to Cache, or its address
    port: int          # UDP port of its first worker
    id: int            # slipring.ring.member_id() of its name; 0: no topology named it
    index: int         # type: ignore[assignment]  # in versions
    worker_count: int
    state: int         # 1 alive, 2 suspected, 3 dead, 4 joining, 5 leaving, 6 left; 0: not told
    slots: int         # of which it is the first owner
    rtt: float         # seconds, smoothed; 0.0: unknown
    failures: int      # times in a row that it was found silent; 0: up, as far as known
    in_flight: int     # operations sent to it and not answered


class Operation(NamedTuple):
    """One operation of Cache.run() or compose_frame(); what it does not use is left out."""
    op: Op
    key: Key = b""
    value: Value = b""
    mode: Mode = Mode.PLAIN
    ttl: Optional[Seconds] = None  # SET, TOUCH, GAT, INCRBY, and Mode.CREATE; None: never expires
    version: int = 0               # Mode.CAS
    delta: int = 1                 # INCR, DECR; INCRBY: with a sign
    initial: int = 0               # Mode.CREATE
    flags: int = 0                 # SET


class Reply(NamedTuple):
    """What came back for an Operation; what it does not return is 0 or empty."""
    error: Optional[Error]  # None: it succeeded
    value: bytes = b""
    version: int = 0
    number: int = 0
    flags: int = 0
    size: int = 0
    ttl: Optional[float] = None
