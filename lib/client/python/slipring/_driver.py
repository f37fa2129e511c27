"""Runs one handle in one asyncio event loop."""
import asyncio
import ctypes
from typing import Any, Callable, Dict, Optional, Tuple, TypeVar

from . import _library as c
from ._library import Status, load
from ._pool import Handle, Pool

_T = TypeVar("_T")


class Driver:
    """Submits batches, and polls when the handle's descriptor is readable or its timer is due."""

    def __init__(self, loop: asyncio.AbstractEventLoop, pool: Pool) -> None:
        self._handle: Optional[Handle] = None
        # By the address of the batch. An entry keeps the batch alive for the library, also if its call was cancelled.
        self._running: Dict[int, Tuple[c.Batch, "asyncio.Future[Any]", Callable[[c.Batch, Any], Any], Any]] = {}
        self._c, self._loop, self._pool = load(), loop, pool
        self._opening: Optional["asyncio.Future[Handle]"] = None
        self._fd = -1
        self._is_poll_scheduled = False
        self._timer: Optional[asyncio.TimerHandle] = None
        self._timer_due = 0.0
        self._closed: Optional["asyncio.Future[None]"] = None  # made when closing begins

    async def _open(self) -> Handle:
        """Concurrent first calls share one handle. Another thread opens it, because resolving a name blocks."""
        if self._opening is None:
            self._opening = self._loop.run_in_executor(None, self._pool.open)
        opening = self._opening
        try:
            handle = await asyncio.shield(opening)
        finally:
            if opening.done() and self._opening is opening:
                self._opening = None
        if self._handle is None and handle.pointer:
            self._fd = self._c.slipring_fd(handle.pointer)
            if self._fd < 0:
                error = handle.error(Status.UNREACHABLE)
                self._pool.discard(handle)
                raise error
            self._handle = handle
            self._loop.add_reader(self._fd, self._poll)
        if self._pool.is_closed:
            self.begin_closing()
            raise ValueError("the cache is closed")
        return self._handle or await self._open()

    async def run(self, batch: c.Batch, read: Callable[[c.Batch, Any], _T], keys: Any) -> _T:
        handle = self._handle or await self._open()
        guarantees = self._pool.guarantees.get()
        if handle.guarantees is not guarantees:
            handle.choose(guarantees)
        address = ctypes.addressof(batch)
        future: "asyncio.Future[_T]" = self._loop.create_future()
        self._running[address] = (batch, future, read, keys)
        status = self._c.slipring_batch_submit(handle.pointer, batch)
        if status:
            del self._running[address]
            raise handle.error(status)
        self._poll_soon()
        try:
            return await future
        except asyncio.CancelledError:
            if address in self._running:
                self._c.slipring_batch_cancel(handle.pointer, batch)
                self._poll_soon()
            raise

    def _poll_soon(self) -> None:
        """The other tasks that are ready run first, and so their operations share datagrams."""
        if not self._is_poll_scheduled:
            self._is_poll_scheduled = True
            self._loop.call_soon(self._on_soon)

    def _on_soon(self) -> None:
        self._is_poll_scheduled = False
        self._poll()

    def _on_timer(self) -> None:
        self._timer = None
        self._poll()

    def _poll(self) -> None:
        handle = self._handle
        if handle is None:
            return
        self._c.slipring_poll(handle.pointer, 0)
        while address := self._c.slipring_batch_next(handle.pointer):
            self._finish(*self._running.pop(address))
        if self._closed and not self._running:
            self.begin_closing()
            return
        self._schedule(self._c.slipring_timeout_ms(handle.pointer))

    def _finish(self, batch: c.Batch, future: "asyncio.Future[Any]", read: Callable[[c.Batch, Any], Any],
                keys: Any) -> None:
        try:
            if not future.cancelled():
                future.set_result(read(batch, keys))
        except Exception as error:
            future.set_exception(error)
        finally:
            self._c.slipring_batch_free(batch)

    def _schedule(self, timeout_ms: int) -> None:
        if timeout_ms == 0:
            self._poll_soon()
        if timeout_ms <= 0:
            return
        due = self._loop.time() + timeout_ms / 1000
        # A timer that fires too early costs one poll, which is cheaper than a new timer for each call.
        if self._timer is None or due < self._timer_due:
            if self._timer:
                self._timer.cancel()
            self._timer, self._timer_due = self._loop.call_at(due, self._on_timer), due

    def count(self) -> None:
        if self._handle:
            self._handle.count()

    def begin_closing(self) -> "asyncio.Future[None]":
        """The handle is closed, and the future done, when the running calls have ended."""
        if self._closed is None:
            self._closed = self._loop.create_future()
        if self._handle and not self._running:
            self._loop.remove_reader(self._fd)
            if self._timer:
                self._timer.cancel()
            self.abandon()
        if self._handle is None and not self._closed.done():
            self._closed.set_result(None)
        return self._closed

    def abandon(self) -> None:
        """Closes the handle without touching the loop, which may be closed already."""
        handle, self._handle = self._handle, None
        if handle:
            self._pool.discard(handle)
        while self._running:
            self._c.slipring_batch_free(self._running.popitem()[1][0])

    def __del__(self) -> None:
        self.abandon()
