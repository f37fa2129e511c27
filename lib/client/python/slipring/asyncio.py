"""Slipring for asyncio.

    from slipring.asyncio import Cache

    cache = Cache("localhost")

    async def greet():
        await cache.set("greeting", "hello", ttl=60)
        return await cache.get("greeting")
"""
from __future__ import annotations

import asyncio
import functools
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Callable, Coroutine, List, TypeVar

from ._client import Client
from ._driver import Driver
from ._pool import Call
from ._records import Cluster, Node
from .cache import Cache as _Blocking

if TYPE_CHECKING:  # Python has these since 3.10
    from typing import Concatenate, ParamSpec
    _P = ParamSpec("_P")

__all__ = ["Cache"]
_T = TypeVar("_T")


def _awaiting(
        operation: Callable[Concatenate[Any, _P], _T]) -> Callable[Concatenate[Any, _P], Coroutine[Any, Any, _T]]:
    """Makes a coroutine of an operation of slipring.Cache."""
    @functools.wraps(operation)
    async def wait(self: Any, /, *arguments: _P.args, **named: _P.kwargs) -> Any:
        call, loop = operation(self, *arguments, **named), asyncio.get_running_loop()
        driver = self._drivers.get(id(loop)) or self._add_driver(loop)
        try:
            await driver.start(call)
        except asyncio.CancelledError:
            driver.cancel(call)
            raise
        return call.result()  # type: ignore[attr-defined]
    return wait


class Cache(Client):
    """As slipring.Cache, with the same arguments, results and errors, but its operations are coroutines.

    It can be made before a loop runs, and before fork(). The first call resolves the hosts' names, within its timeout.
    Each event loop has sockets of its own, which serve another loop when it is closed or dropped. Calls that run at the
    same time share datagrams.

    A call may be cancelled at any time. Its answer never reaches another call. A cancelled write may have been
    executed, but is not sent again.
    """

    def _add_driver(self, loop: asyncio.AbstractEventLoop) -> Driver:
        return self._drivers.setdefault(id(loop), Driver(loop, self._pool, lingers=True))

    def _run(self, call: Call) -> Call:
        """The coroutine waits for it."""
        return call

    def _close_drivers(self) -> None:
        for reference in self._drivers.valuerefs():  # type: ignore[attr-defined]
            if driver := reference():
                with suppress(RuntimeError):  # its loop is closed
                    driver.loop.call_soon_threadsafe(driver.close)

    async def close(self) -> None:
        """Waits for the running calls of this loop, and closes the sockets. Other calls then raise ValueError."""
        self._pool.close()
        self._close_drivers()
        if own := self._drivers.get(id(asyncio.get_running_loop())):
            await own.close()

    def __del__(self) -> None:
        if hasattr(self, "_drivers"):  # __init__ may have failed
            self._close_drivers()

    async def __aenter__(self) -> Cache:
        return self

    async def __aexit__(self, *reason: Any) -> None:
        await self.close()

    get = _awaiting(_Blocking.get)
    get_item = _awaiting(_Blocking.get_item)
    get_and_touch = _awaiting(_Blocking.get_and_touch)
    set = _awaiting(_Blocking.set)
    add = _awaiting(_Blocking.add)
    replace = _awaiting(_Blocking.replace)
    cas = _awaiting(_Blocking.cas)
    delete = _awaiting(_Blocking.delete)
    touch = _awaiting(_Blocking.touch)
    incr = _awaiting(_Blocking.incr)
    decr = _awaiting(_Blocking.decr)
    incrby = _awaiting(_Blocking.incrby)
    append = _awaiting(_Blocking.append)
    prepend = _awaiting(_Blocking.prepend)
    meta = _awaiting(_Blocking.meta)
    mget = _awaiting(_Blocking.mget)
    mset = _awaiting(_Blocking.mset)
    run = _awaiting(_Blocking.run)
    delete_prefix = _awaiting(_Blocking.delete_prefix)
    ping = _awaiting(_Blocking.ping)
    stats = _awaiting(_Blocking.stats)
    topology = _awaiting(_Blocking.topology)
    owner = _awaiting(_Blocking.owner)

    async def cluster(self) -> Cluster:
        """What this Cache knows of the cluster, and what it has done about silence; asks nobody."""
        return self._pool.sum_up()[1]

    async def nodes(self) -> List[Node]:
        """The nodes that this Cache knows: of a cluster all, once the first operation is done. Asks nobody."""
        return self._pool.nodes()
