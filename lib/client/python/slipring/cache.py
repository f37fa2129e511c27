"""Cache: a client of a node or a cluster, whose calls wait for their answers."""
import ctypes
import time
from typing import Any, Callable, Dict, Iterable, List, Mapping, Optional, Sequence, Tuple, TypeVar, Union

from . import _batch
from . import _library as c
from ._arguments import U32_MAX, U64_MAX, _counting, _key, _number, _request, _ttl_ms, _value
from ._batch import MEMORY, ttl_of
from ._client import Client
from ._library import Op, Status, load
from ._records import Cluster, Counters, Item, Key, Meta, Node, Operation, Reply, Seconds, Topology, Value
from .errors import BadArgument, NotFound

_NOT_FOUND = int(Status.NOT_FOUND)
_T = TypeVar("_T")


def _node_of(told: c.Node) -> Node:
    return Node(told.host.decode("utf-8", "replace"), told.port, told.id, told.index, told.worker_count, told.state,
                told.slots, told.rtt_us / 1e6, told.failures, told.in_flight)


class Cache(Client):
    """A client of a Slipring cache: one node or a cluster.

    host: a name, an IPv4 or an IPv6 address, "host:port", "[address]:port", several of them separated by commas, or a sequence
      of them: any node of a cluster will do, and the others are asked for. Names are resolved
      here, and again while no node answers; contact is made by the first operation. Operations go
      straight to the node that owns their key, and by way of another while that is silent.
    port: UDP port of the first worker, of hosts without one.
    timeout: seconds after which an operation gives up, 0.0001 to 4294; for values over one frame
      (about 1400 bytes): seconds without progress.
    key: the shared key or a user's, 32 bytes or 64 hexadecimal digits: frames are encrypted.
      sealed: False only signs them, which needs the shared key.
    try_timeout: seconds until the first repeat, 0.0001 to 60; measured round
      trips shorten it. window: operations in flight per worker, 1 to 4096. spin: wait by asking
      the socket again and again, for the lowest latency and a whole CPU. seed: of retry jitter;
      0 is random. hedge: at most so many reads in a hundred, 0 to 50, are asked of a second node
      when the first is late, that is after hedge_after percent of what 95 % of its reads take.

    Raises NoHost, Unreachable (no socket) and BadArgument.

    Threads and processes: one Cache serves all threads, and the children of fork(). Calls that run at
    the same time have sockets of their own, and do not wait for each other.

    Errors of every operation: BadKey, BadArgument, TooLarge and TypeError before anything is sent;
    Timeout, Unreachable and Busy when nothing was changed; OutcomeUnknown when a write was sent and
    its answer lost. Lost datagrams are sent again until then, and a write is executed at most once
    however often it was sent.
    """

    __iter__ = None  # a node does not list its keys

    def _start(self) -> None:
        self._pool.give(self._pool.take())  # a name that does not resolve is reported at once

    def close(self) -> None:
        """Closes the sockets; calls that are running end first. Closing twice is allowed; other calls then raise
        ValueError."""
        self._pool.close()

    def __enter__(self) -> "Cache":
        return self

    def __exit__(self, *reason: Any) -> None:
        self.close()

    def _call(self, function: Any, *arguments: Any) -> Tuple[bytes, c.Result]:
        """A synchronous call with a result; the value is copied while it is there."""
        result, handle = c.Result(), self._pool.take()
        try:
            status = function(handle.pointer, *arguments, result)
            if status:
                raise handle.error(status)
            at = result.value
            return MEMORY[at:at + result.value_len] if at else b"", result
        finally:
            self._pool.give(handle)

    def _do(self, function: Any, *arguments: Any) -> None:
        """A synchronous call that answers with its status alone."""
        handle = self._pool.take()
        try:
            status = function(handle.pointer, *arguments)
            if status:
                raise handle.error(status)
        finally:
            self._pool.give(handle)

    def _run(self, batch: c.Batch, read: Callable[[c.Batch, Any], _T], keys: Any) -> _T:
        handle = self._pool.take()
        try:
            status = self._c.slipring_batch_run(handle.pointer, batch)
            if status:
                raise handle.error(status)
            return read(batch, keys)
        finally:
            self._c.slipring_batch_free(batch)
            self._pool.give(handle)

    # --- one key -------------------------------------------------------------------------

    def get(self, key: Key, default: Any = None) -> Any:
        """The value as bytes, or `default` when there is no such key. Raises Changed for a large
        value that was overwritten again and again while it was read."""
        key, handle = _key(key), self._pool.take()
        try:
            result = handle.result
            status = self._c.slipring_get(handle.pointer, key, len(key), result)
            if status == _NOT_FOUND:
                return default
            if status:
                raise handle.error(status)
            at = result.value
            return MEMORY[at:at + result.value_len] if at else b""
        finally:
            self._pool.give(handle)

    def get_item(self, key: Key) -> Item:
        """Value, flags and version. Raises NotFound, Changed."""
        key = _key(key)
        value, result = self._call(self._c.slipring_get, key, len(key))
        return Item(value, result.flags, result.version)

    def get_and_touch(self, key: Key, ttl: Optional[Seconds] = None, default: Any = None) -> Any:
        """As get(), and gives the key a new TTL in seconds; None: it never expires."""
        key, ttl_ms = _key(key), _ttl_ms(ttl)
        try:
            return self._call(self._c.slipring_gat, key, len(key), ttl_ms)[0]
        except NotFound:
            return default

    def _store(self, function: Any, key: Key, value: Value, ttl: Optional[Seconds], flags: int, *more: int) -> int:
        key, value, ttl_ms = _key(key), _value(value), _ttl_ms(ttl)
        _number("flags", flags, 0, U32_MAX)
        handle = self._pool.take()
        try:
            status = function(handle.pointer, key, len(key), value, len(value), flags, ttl_ms, *more, handle.result)
            if status:
                raise handle.error(status)
            return handle.result.version
        finally:
            self._pool.give(handle)

    def set(self, key: Key, value: Value, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """Stores a value of at most 1 MiB, a str as UTF-8, and returns the item's version. ttl: seconds, rounded up to
        milliseconds, at most 100 years; None: it never expires. flags: 32 bits that the node keeps
        with it. Raises OutOfMemory."""
        return self._store(self._c.slipring_set, key, value, ttl, flags)

    def add(self, key: Key, value: Value, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """As set(), but only when the key is missing; else raises NotStored."""
        return self._store(self._c.slipring_add, key, value, ttl, flags)

    def replace(self, key: Key, value: Value, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """As set(), but only when the key is there; else raises NotStored."""
        return self._store(self._c.slipring_replace, key, value, ttl, flags)

    def cas(self, key: Key, value: Value, version: int, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """As set(), but only while the item's version is `version`, as get_item() or meta() told it;
        else raises Exists (a Changed), or NotFound."""
        _number("version", version, 1, U64_MAX)
        return self._store(self._c.slipring_cas, key, value, ttl, flags, version)

    def delete(self, key: Key, *, version: Optional[int] = None) -> None:
        """Deletes a key; with a version only that one. Raises NotFound, Exists (a Changed)."""
        key = _key(key)
        self._do(self._c.slipring_delete, key, len(key), 0 if version is None else _number("version", version, 1, U64_MAX))

    def touch(self, key: Key, ttl: Optional[Seconds] = None) -> None:
        """Gives a key a new TTL in seconds; None: it never expires. Raises NotFound."""
        key, ttl_ms = _key(key), _ttl_ms(ttl)
        self._do(self._c.slipring_touch, key, len(key), ttl_ms)

    def _count(self, op: Op, key: Key, delta: int, initial: Optional[int], ttl: Optional[Seconds]) -> int:
        operation, key = _counting(op, key, delta, initial, ttl), _key(key)
        if initial is None:
            function = self._c.slipring_incr if op == Op.INCR else self._c.slipring_decr
            return self._call(function, key, len(key), delta)[1].number
        if op == Op.INCR:
            return self._call(self._c.slipring_incr_create, key, len(key), delta, initial, _ttl_ms(ttl))[1].number
        reply = self.run([operation])[0]
        if reply.error:
            raise reply.error
        return reply.number

    def incr(self, key: Key, delta: int = 1, *, initial: Optional[int] = None, ttl: Optional[Seconds] = None) -> int:
        """Adds delta (0 to 2^64-1) to an unsigned decimal number and returns the sum, which wraps at
        2^64. A missing key becomes `initial`, with the TTL, and delta is then not added; without
        `initial` it raises NotFound. Raises NotANumber. Executed at most once, however often the
        network made the library send it."""
        return self._count(Op.INCR, key, delta, initial, ttl)

    def decr(self, key: Key, delta: int = 1, *, initial: Optional[int] = None, ttl: Optional[Seconds] = None) -> int:
        """As incr(), but subtracts, and stops at 0."""
        return self._count(Op.DECR, key, delta, initial, ttl)

    def append(self, key: Key, value: Value) -> int:
        """Adds at most 1024 bytes at the end of a value and returns its version. Raises NotStored when
        there is none, TooLarge."""
        key, value = _key(key), _value(value, c.APPEND_MAX)
        return self._call(self._c.slipring_append, key, len(key), value, len(value))[1].version

    def prepend(self, key: Key, value: Value) -> int:
        """As append(), but at the start."""
        key, value = _key(key), _value(value, c.APPEND_MAX)
        return self._call(self._c.slipring_prepend, key, len(key), value, len(value))[1].version

    def meta(self, key: Key) -> Meta:
        """Size, flags, version and TTL left, without the value and without counting as a read, so it
        does not keep a key from being evicted. Raises NotFound."""
        key = _key(key)
        result = self._call(self._c.slipring_meta, key, len(key))[1]
        return Meta(result.total_len, result.flags, result.version, ttl_of(result.ttl_ms))

    # --- many keys -----------------------------------------------------------------------

    def mget(self, keys: Iterable[Key]) -> Dict[Any, bytes]:
        """The values of the keys that are there, {key as it was given: value}. Many go in one frame.
        Raises SomeFailed when the node did not answer for some; it holds the values of the others."""
        given = _batch.listed(keys)
        return self._run(_batch.of_gets(given), _batch.read_values, given)

    def mset(self, values: Mapping[Any, Value], *, ttl: Optional[Seconds] = None, flags: int = 0) -> None:
        """Stores many values, {key: value}, all with one TTL and flags; as many are in flight as the
        window allows. All are checked before the first is sent. Raises SomeFailed, which names the
        keys that failed; the others were stored."""
        given = list(values)
        self._run(_batch.of_sets(given, values, ttl, flags), _batch.raise_failures, given)

    def run(self, operations: Iterable[Operation]) -> List[Reply]:
        """Many operations in flight at once, in any order; replies stand in the order given, failures as
        their `error`. All are checked before the first is sent; a mode that does not go with its
        operation is its reply's BadArgument. What a signal handler raises meanwhile, as Ctrl-C does, is
        raised when all have ended."""
        return self._run(_batch.of_operations(operations), _batch.read_replies, None)

    def delete_prefix(self, prefix: Key) -> int:
        """Deletes all keys that begin with a prefix, on all nodes, and returns their number. It walks every key of
        the cache. Keys that are stored meanwhile may stay."""
        prefix, deleted = _key(prefix), ctypes.c_uint64()
        self._do(self._c.slipring_delete_prefix, prefix, len(prefix), deleted)
        return deleted.value

    # --- the node ------------------------------------------------------------------------

    def ping(self, worker: int = 0) -> float:
        """Seconds of one round trip to a worker, 0 to the node's last (see topology)."""
        _number("worker", worker, 0, c.WORKERS_MAX - 1)
        begin = time.perf_counter()
        self._do(self._c.slipring_ping, worker)
        return time.perf_counter() - begin

    def stats(self, group: str = "") -> Dict[str, Union[int, str]]:
        """The node's statistics, {name: number, or text}. Groups: "" for everything, drops, store,
        workers, sockets, memcached. Raises NotFound for another."""
        if "\0" in group:
            raise BadArgument(f"group {group!r}: not a name")
        text = self._call(self._c.slipring_stats, group.encode())[0].decode("utf-8", "replace")
        lines = (line.partition(" ") for line in text.splitlines())
        return {name: int(value) if value.isascii() and value.isdigit() else value for name, _, value in lines}

    def topology(self) -> Topology:
        """Epoch, slots, and the UDP port of each worker; asks the node."""
        told = c.Topology()
        self._do(self._c.slipring_topology, ctypes.byref(told))
        return Topology(told.epoch, told.slot_count, tuple(told.ports[:told.worker_count]))

    def cluster(self) -> Cluster:
        """What this Cache knows of the cluster, and what it has done about silence; asks nobody."""
        return self._pool.sum_up()[1]

    def nodes(self) -> List[Node]:
        """The nodes that this Cache knows: of a cluster all, once the first operation is done; before,
        the hosts given. Asks nobody."""
        handle = self._pool.take()
        try:
            count = self._c.slipring_nodes(handle.pointer, None, 0)
            told = (c.Node * count)()
            self._c.slipring_nodes(handle.pointer, told, count)
        finally:
            self._pool.give(handle)
        return [_node_of(one) for one in told]

    def owner(self, key: Key, rank: int = 0) -> Node:
        """The node that operations on a key are sent to; rank 1 the next one. Asks for the topology when
        there is none yet. Raises NotFound when the key has no owner of that rank."""
        key, told = _key(key), c.Node()
        self._do(self._c.slipring_owner, key, len(key), _number("rank", rank, 0, U32_MAX), ctypes.byref(told))
        return _node_of(told)

    def counters(self) -> Counters:
        """What this Cache has done so far; asks nobody. Calls of other threads may be counted later."""
        return self._pool.sum_up()[0]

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
    key = _key(key)
    return load().slipring_slot(key, len(key))


def compose_frame(operations: Sequence[Operation], client: int, cookie: int = 0) -> bytes:
    """The bytes of one request frame with these operations, for packet generators and tests: client is
    the client id and cookie as a node gave it, both 64 bits; the sequence is 1. Raises BadArgument
    when they do not fit one frame. No handle, any thread."""
    _number("client", client, 0, U64_MAX)
    _number("cookie", cookie, 0, U64_MAX)
    requests = (c.Request * len(operations))(*(_request(operation) for operation in operations))
    frame = ctypes.create_string_buffer(2048)
    length = load().slipring_compose_frame(requests, len(operations), client, cookie, frame, len(frame))
    if length == 0:
        raise BadArgument(f"{len(operations)} operations: none, invalid, or more than fit one frame")
    return frame.raw[:length]
