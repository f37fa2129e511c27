"""Slipring for asyncio.

    from slipring.asyncio import Cache

    cache = Cache("localhost")

    async def greet():
        await cache.set("greeting", "hello", ttl=60)
        return await cache.get("greeting")
"""
import asyncio
from typing import Any, Awaitable, Callable, Dict, Iterable, List, Mapping, Optional, TypeVar

from . import _batch
from . import _library as c
from ._arguments import U64_MAX, _counting, _key, _number
from ._client import Client
from ._driver import Driver
from ._library import Mode, Op
from ._records import Counters, Item, Key, Meta, Operation, Reply, Seconds, Value
from .errors import NotFound

__all__ = ["Cache"]
_T = TypeVar("_T")


class Cache(Client):
    """As slipring.Cache, with the same arguments, results and errors, but its operations are coroutines.

    It can be made before a loop runs, and before fork(). Each event loop gets sockets of its own at its first call,
    which also resolves the hosts' names. Calls that begin in the same turn of the loop share datagrams.

    A call may be cancelled at any time. Its answer never reaches another call. A cancelled write may have been
    executed, but is not sent again.
    """

    def _start(self) -> None:
        self._drivers: Dict[asyncio.AbstractEventLoop, Driver] = {}

    def _add_driver(self, loop: asyncio.AbstractEventLoop) -> Driver:
        for other in list(self._drivers):
            if other.is_closed() and (driver := self._drivers.pop(other, None)):
                driver.abandon()
        driver = self._drivers[loop] = Driver(loop, self._pool)
        return driver

    def _run(self, batch: c.Batch, read: Callable[[c.Batch, Any], _T], keys: Any) -> Awaitable[_T]:
        if self._pool.is_closed:
            raise ValueError("the cache is closed")
        loop = asyncio.get_running_loop()
        return (self._drivers.get(loop) or self._add_driver(loop)).run(batch, read, keys)

    async def _do(self, operation: Operation) -> Reply:
        reply, = await self.run([operation])
        if reply.error:
            raise reply.error
        return reply

    async def close(self) -> None:
        """Waits for the running calls of this loop, and closes the sockets. Other calls then raise ValueError."""
        self._pool.close()
        own = self._drivers.get(asyncio.get_running_loop())
        for loop, driver in list(self._drivers.items()):
            if loop.is_closed():
                driver.abandon()
            elif driver is not own:
                loop.call_soon_threadsafe(driver.begin_closing)
        if own:
            await asyncio.shield(own.begin_closing())

    async def __aenter__(self) -> "Cache":
        return self

    async def __aexit__(self, *reason: Any) -> None:
        await self.close()

    async def get(self, key: Key, default: Any = None) -> Any:
        """The value as bytes, or `default` when there is no such key."""
        return await self._run(_batch.of_get(_key(key)), _batch.read_value, default)

    async def get_item(self, key: Key) -> Item:
        """Value, flags and version. Raises NotFound."""
        reply = await self._do(Operation(Op.GET, key))
        return Item(reply.value, reply.flags, reply.version)

    async def get_and_touch(self, key: Key, ttl: Optional[Seconds] = None, default: Any = None) -> Any:
        """As get(), and gives the key a new TTL in seconds; None: it never expires."""
        try:
            return (await self._do(Operation(Op.GAT, key, ttl=ttl))).value
        except NotFound:
            return default

    async def set(self, key: Key, value: Value, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """Stores a value, and returns the item's version."""
        return (await self._do(Operation(Op.SET, key, value, ttl=ttl, flags=flags))).version

    async def add(self, key: Key, value: Value, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """As set(), but only when the key is missing; else raises NotStored."""
        return (await self._do(Operation(Op.SET, key, value, Mode.ADD, ttl, flags=flags))).version

    async def replace(self, key: Key, value: Value, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """As set(), but only when the key is there; else raises NotStored."""
        return (await self._do(Operation(Op.SET, key, value, Mode.REPLACE, ttl, flags=flags))).version

    async def cas(self, key: Key, value: Value, version: int, *, ttl: Optional[Seconds] = None, flags: int = 0) -> int:
        """As set(), but only while the item's version is `version`; else raises Exists, or NotFound."""
        _number("version", version, 1, U64_MAX)
        return (await self._do(Operation(Op.SET, key, value, Mode.CAS, ttl, version, flags=flags))).version

    async def delete(self, key: Key, *, version: Optional[int] = None) -> None:
        """Deletes a key; with a version only that one. Raises NotFound, Exists."""
        await self._do(Operation(Op.DELETE, key) if version is None else
                       Operation(Op.DELETE, key, mode=Mode.CAS, version=_number("version", version, 1, U64_MAX)))

    async def touch(self, key: Key, ttl: Optional[Seconds] = None) -> None:
        """Gives a key a new TTL in seconds; None: it never expires. Raises NotFound."""
        await self._do(Operation(Op.TOUCH, key, ttl=ttl))

    async def incr(self, key: Key, delta: int = 1, *, initial: Optional[int] = None,
                   ttl: Optional[Seconds] = None) -> int:
        """Adds delta to an unsigned decimal number, and returns the sum. A missing key becomes `initial`."""
        return (await self._do(_counting(Op.INCR, key, delta, initial, ttl))).number

    async def decr(self, key: Key, delta: int = 1, *, initial: Optional[int] = None,
                   ttl: Optional[Seconds] = None) -> int:
        """As incr(), but subtracts, and stops at 0."""
        return (await self._do(_counting(Op.DECR, key, delta, initial, ttl))).number

    async def append(self, key: Key, value: Value) -> int:
        """Adds at most 1024 bytes at the end of a value, and returns its version. Raises NotStored."""
        return (await self._do(Operation(Op.APPEND, key, value))).version

    async def prepend(self, key: Key, value: Value) -> int:
        """As append(), but at the start."""
        return (await self._do(Operation(Op.PREPEND, key, value))).version

    async def meta(self, key: Key) -> Meta:
        """Size, flags, version and TTL left, without counting as a read. Raises NotFound."""
        reply = await self._do(Operation(Op.META, key))
        return Meta(reply.size, reply.flags, reply.version, reply.ttl)

    async def mget(self, keys: Iterable[Key]) -> Dict[Any, bytes]:
        """The values of the keys that are there, {key as it was given: value}. Raises SomeFailed."""
        given = _batch.listed(keys)
        return await self._run(_batch.of_gets(given), _batch.read_values, given)

    async def mset(self, values: Mapping[Any, Value], *, ttl: Optional[Seconds] = None, flags: int = 0) -> None:
        """Stores many values, {key: value}, all with one TTL and flags. Raises SomeFailed."""
        given = list(values)
        await self._run(_batch.of_sets(given, values, ttl, flags), _batch.raise_failures, given)

    async def run(self, operations: Iterable[Operation]) -> List[Reply]:
        """Many operations in flight at once, in any order; replies stand in the order given."""
        return await self._run(_batch.of_operations(operations), _batch.read_replies, None)

    async def ping(self) -> float:
        """Seconds of one round trip to a node."""
        loop = asyncio.get_running_loop()
        begin = loop.time()
        await self._do(Operation(Op.PING))
        return loop.time() - begin

    def counters(self) -> Counters:
        """What this Cache has done so far; asks nobody. Call it in a running loop; other loops may be counted later."""
        if driver := self._drivers.get(asyncio.get_running_loop()):
            driver.count()
        return self._pool.sum_up()[0]
