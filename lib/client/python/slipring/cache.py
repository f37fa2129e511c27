"""Cache: a client of a node or a cluster, whose calls wait for their answers."""
import socket
import time
from typing import Any, Dict, Iterable, List, Mapping, Optional, Sequence, Union

from . import _green, _results
from ._arguments import U32_MAX, U64_MAX, _delta, _fields, _flags, _number, _ttl_ms
from ._client import Client
from ._library import (AS_NODE, AS_NOTHING, AS_NUMBER, AS_RECORD, AS_TOPOLOGY, AS_VALUE, AS_VERSION, DELETE_PREFIX, OWNER,
                       PING_WORKER, STATS, TOPOLOGY, WORKERS_MAX, Mode, Op, load)
from ._pool import Call
from ._records import Cluster, Item, Key, Meta, Node, Operation, Reply, Seconds, Topology, Value
from .errors import BadArgument, NotFound

# Looking up a member of an enum is slow.
_GET, _SET = int(Op.GET), int(Op.SET)
_FEW_ENOUGH_TO_REPEAT = 128


def _counting(op: Op, key: Key, delta: int, initial: Optional[int], ttl: Optional[Seconds]) -> Sequence[Any]:
    """The fields of incr() or decr()."""
    if initial is not None:
        return op, key, b"", _ttl_ms(ttl), 0, Mode.CREATE, 0, _delta(op, delta), _number("initial", initial, 0, U64_MAX)
    if ttl is not None:
        raise BadArgument("ttl needs initial: an existing number keeps its TTL (see touch)")
    return op, key, b"", 0, 0, 0, 0, _delta(op, delta)


class Cache(Client):
    """A client of a Slipring cache: one node or a cluster.

    host: a name, an IPv4 or an IPv6 address, "host:port", "[address]:port", several of them separated by commas, or a sequence
      of them: any node of a cluster will do, and the others are asked for. A name stands for all its
      addresses. Names are resolved here (under gevent and eventlet by the first operation), and again
      while no node answers; contact is made by the first operation. Operations go
      straight to the node that owns their key, and by way of another while that is silent.
    port: UDP port of the first worker, of hosts without one.
    timeout: seconds after which an operation gives up, 0.0001 to 4294; for values over one frame
      (about 1400 bytes): seconds without progress. Time in which a busy event loop cannot send hardly counts.
    key: the shared key or a user's, 32 bytes or 64 hexadecimal digits: frames are encrypted.
      sealed: False only signs them, which needs the shared key.
    try_timeout: seconds until the first repeat, 0.0001 to 60; measured round
      trips shorten it. window: operations in flight per worker, 1 to 4096. spin: wait by asking
      the socket again and again, for the lowest latency and a whole CPU. seed: of retry jitter;
      0 is random. hedge: at most so many reads in a hundred, 0 to 50, are asked of a second node
      when the first is late, that is after hedge_after percent of what 95 % of its reads take.

    Raises NoHost, Unreachable (no socket) and BadArgument.

    Threads and processes: one Cache serves all threads, and the children of fork(). Calls that run at
    the same time have sockets of their own, and do not wait for each other. If gevent or eventlet has
    patched Python's sockets, the other greenlets go on during a call, and those of a thread share sockets.

    Errors of every operation: BadKey, BadArgument, TooLarge and TypeError before anything is sent;
    Timeout, Unreachable and Busy when nothing was changed; OutcomeUnknown when a write was sent and
    its answer lost. Lost datagrams are sent again until then, and a write is executed at most once
    however often it was sent.
    """

    __iter__ = None  # a node does not list its keys

    _plain_socket: Any = None  # socket.socket, when it was last found not to be patched

    def _resolves_at_once(self) -> bool:
        return not _green.patcher()

    def close(self) -> None:
        """Closes the sockets; calls that are running end first. Closing twice is allowed; other calls then raise
        ValueError."""
        self._pool.close()

    def __enter__(self) -> "Cache":
        return self

    def __exit__(self, *reason: Any) -> None:
        self.close()

    def _run(self, call: Call) -> Any:
        """Waits for a call. slipring.asyncio borrows the operations below and has another _run, so each of them must
        return what this returns, and use nothing else of this class."""
        pool = self._pool
        if socket.socket is not self._plain_socket:  # a web server may patch it after it has loaded the application
            if patcher := _green.patcher():
                return _green.run(call, pool, self._drivers, patcher)
            self._plain_socket = socket.socket
        handle = pool.take()
        try:
            return handle.run(call, pool.guarantees.get())
        finally:
            pool.give(handle)

    # --- one key -------------------------------------------------------------------------

    def get(self, key: Key, default: Any = None) -> Any:
        """The value as bytes, or `default` when there is no such key. Raises Changed for a large
        value that was overwritten again and again while it was read."""
        return self._run(self._one(AS_VALUE, default, _GET, key))

    def get_item(self, key: Key) -> Item:
        """Value, flags and version. Raises NotFound, Changed."""
        return self._run(self._one(AS_RECORD, _results.item, _GET, key))

    def get_and_touch(self, key: Key, ttl: Optional[Seconds] = None, default: Any = None) -> Any:
        """As get(), and gives the key a new TTL in seconds; None: it never expires."""
        return self._run(self._one(AS_VALUE, default, Op.GAT, key, b"", _ttl_ms(ttl)))

    def set(self, key: Key, value: Value, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """Stores a value of at most 1 MiB, a str as UTF-8, and returns the item's version. ttl: seconds, rounded up to
        milliseconds, at most 100 years; None: it never expires. flags: 32 bits that the node keeps
        with it. Raises OutOfMemory."""
        return self._run(self._one(AS_VERSION, None, _SET, key, value, _ttl_ms(ttl), _flags(flags)))

    def add(self, key: Key, value: Value, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """As set(), but only when the key is missing; else raises NotStored."""
        return self._run(self._one(AS_VERSION, None, _SET, key, value, _ttl_ms(ttl), _flags(flags), Mode.ADD))

    def replace(self, key: Key, value: Value, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """As set(), but only when the key is there; else raises NotStored."""
        return self._run(self._one(AS_VERSION, None, _SET, key, value, _ttl_ms(ttl), _flags(flags), Mode.REPLACE))

    def cas(self, key: Key, value: Value, version: int, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """As set(), but only while the item's version is `version`, as get_item() or meta() told it;
        else raises Exists (a Changed), or NotFound."""
        return self._run(self._one(AS_VERSION, None, _SET, key, value, _ttl_ms(ttl), _flags(flags), Mode.CAS,
                                   _number("version", version, 1, U64_MAX)))

    def delete(self, key: Key, *, version: Optional[int] = None) -> None:
        """Deletes a key; with a version only that one. Raises NotFound, Exists (a Changed)."""
        condition = () if version is None else (b"", 0, 0, Mode.CAS, _number("version", version, 1, U64_MAX))
        return self._run(self._one(AS_NOTHING, None, Op.DELETE, key, *condition))

    def touch(self, key: Key, ttl: Optional[Seconds] = None) -> None:
        """Gives a key a new TTL in seconds; None: it never expires. Raises NotFound."""
        return self._run(self._one(AS_NOTHING, None, Op.TOUCH, key, b"", _ttl_ms(ttl)))

    def incr(self, key: Key, delta: int = 1, *, initial: Optional[int] = None, ttl: Optional[Seconds] = None) -> int:
        """Adds delta (0 to 2^64-1) to an unsigned decimal number and returns the sum, which wraps at
        2^64. A missing key becomes `initial`, with the TTL, and delta is then not added; without
        `initial` it raises NotFound. Raises NotANumber. Executed at most once, however often the
        network made the library send it. These are memcached's rules; incrby() has those of Redis."""
        return self._run(self._one(AS_NUMBER, None, *_counting(Op.INCR, key, delta, initial, ttl)))

    def decr(self, key: Key, delta: int = 1, *, initial: Optional[int] = None, ttl: Optional[Seconds] = None) -> int:
        """As incr(), but subtracts, and stops at 0."""
        return self._run(self._one(AS_NUMBER, None, *_counting(Op.DECR, key, delta, initial, ttl)))

    def incrby(self, key: Key, delta: int = 1, *, ttl: Optional[Seconds] = None, create: bool = True) -> int:
        """As Redis's INCRBY: adds delta, which may be negative, to a decimal number of 64 bits with a sign, and returns
        the sum. A missing key counts as 0; with create=False it raises NotFound. A key that has no expiry gets the
        TTL, which needs `create`. Raises NotANumber, Overflow. Executed at most once."""
        return self._run(self._one(AS_NUMBER, None, Op.INCRBY, key, b"", _ttl_ms(ttl), 0,
                                   Mode.PLAIN if create else Mode.REPLACE, 0, _delta(Op.INCRBY, delta)))

    def append(self, key: Key, value: Value) -> int:
        """Adds at most 1024 bytes at the end of a value and returns its version. Raises NotStored when
        there is none, TooLarge."""
        return self._run(self._one(AS_VERSION, None, Op.APPEND, key, value))

    def prepend(self, key: Key, value: Value) -> int:
        """As append(), but at the start."""
        return self._run(self._one(AS_VERSION, None, Op.PREPEND, key, value))

    def meta(self, key: Key) -> Meta:
        """Size, flags, version and TTL left, without the value and without counting as a read, so it
        does not keep a key from being evicted. Raises NotFound."""
        return self._run(self._one(AS_RECORD, _results.meta, Op.META, key))

    # --- many keys -----------------------------------------------------------------------

    def mget(self, keys: Iterable[Key]) -> Dict[Any, bytes]:
        """The values of the keys that are there, {key as it was given: value}. Many go in one frame.
        Raises SomeFailed when the node did not answer for some; it holds the values of the others."""
        given = list(keys)
        if len(given) > _FEW_ENOUGH_TO_REPEAT:  # the values of one key, asked for again and again, could fill the memory
            given = list(dict.fromkeys(given))
        return self._run(self._each(_results.fail_some, given))

    def mset(self, values: Mapping[Any, Value], *, ttl: Optional[Seconds] = None, flags: int = 0) -> None:
        """Stores many values, {key: value}, all with one TTL and flags; as many are in flight as the
        window allows. All are checked before the first is sent. Raises SomeFailed, which names the
        keys that failed; the others were stored."""
        return self._run(self._each(_results.fail_some, list(values), list(values.values()), _ttl_ms(ttl),
                                    _flags(flags)))

    def run(self, operations: Iterable[Operation]) -> List[Reply]:
        """Many operations in flight at once, in any order; replies stand in the order given, failures as
        their `error`. All are checked before the first is sent; a mode that does not go with its
        operation is its reply's BadArgument. What a signal handler raises meanwhile, as Ctrl-C does, is
        raised when all have ended."""
        return self._run(self._many(_results.reply, list(map(_fields, operations))))

    def delete_prefix(self, prefix: Key) -> int:
        """Deletes all keys that begin with a prefix, on all nodes, and returns their number. It walks every key of
        the cache. Keys that are stored meanwhile may stay."""
        return self._run(self._one(AS_NUMBER, None, DELETE_PREFIX, prefix))

    # --- the node ------------------------------------------------------------------------

    def ping(self, worker: int = 0) -> float:
        """Seconds of one round trip to a worker, 0 to the node's last (see topology)."""
        begin = time.perf_counter()
        return self._run(self._one(AS_RECORD, lambda *_: time.perf_counter() - begin, PING_WORKER, b"", b"", 0, 0, 0, 0,
                                   _number("worker", worker, 0, WORKERS_MAX - 1)))

    def stats(self, group: str = "") -> Dict[str, Union[int, str]]:
        """The node's statistics, {name: number, or text}. Groups: "" for everything, drops, store,
        workers, sockets, memcached. Raises NotFound for another."""
        if "\0" in group:
            raise BadArgument(f"group {group!r}: not a name")
        return self._run(self._one(AS_RECORD, _results.stats, STATS, group))

    def topology(self) -> Topology:
        """Epoch, slots, and the UDP port of each worker; asks the node."""
        return self._run(self._one(AS_TOPOLOGY, Topology, TOPOLOGY, b""))

    def owner(self, key: Key, rank: int = 0) -> Node:
        """The node that operations on a key are sent to; rank 1 the next one. Asks for the topology when
        there is none yet. Raises NotFound when the key has no owner of that rank."""
        return self._run(self._one(AS_NODE, Node, OWNER, key, b"", 0, 0, 0, 0, _number("rank", rank, 0, U32_MAX)))

    def cluster(self) -> Cluster:
        """What this Cache knows of the cluster, and what it has done about silence; asks nobody."""
        return self._pool.sum_up()[1]

    def nodes(self) -> List[Node]:
        """The nodes that this Cache knows: of a cluster all, once the first operation is done; before,
        the hosts given. Asks nobody."""
        return self._pool.nodes()

    # --- as a dict -----------------------------------------------------------------------

    def __getitem__(self, key: Key) -> bytes:
        """cache[key]; raises NotFound, which is a KeyError."""
        return self.get_item(key).value

    def __setitem__(self, key: Key, value: Value) -> None:
        """cache[key] = value, which never expires."""
        self.set(key, value)

    def __delitem__(self, key: Key) -> None:
        """del cache[key]; raises NotFound, which is a KeyError."""
        self.delete(key)

    def __contains__(self, key: Key) -> bool:
        """key in cache, without counting as a read."""
        try:
            self.meta(key)
        except NotFound:
            return False
        return True


def slot(key: Key) -> int:
    """Slot 0 to 16383 of a key: CRC-16 of the key or of its {tag}, as Redis Cluster has it. Any thread."""
    return load().one(AS_NOTHING, None, _GET, key).slot()


def compose_frame(operations: Sequence[Operation], client: int, cookie: int = 0) -> bytes:
    """The bytes of one request frame with these operations, for packet generators and tests: client is
    the client id and cookie as a node gave it, both 64 bits; the sequence is 1. Raises BadArgument
    when they do not fit one frame. No handle, any thread."""
    call = load().many(None, list(map(_fields, operations)))
    frame = call.compose(_number("client", client, 0, U64_MAX), _number("cookie", cookie, 0, U64_MAX))
    if not frame:
        raise BadArgument(f"{len(operations)} operations: none, invalid, or more than fit one frame")
    return frame
