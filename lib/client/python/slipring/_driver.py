"""Runs the calls of one event loop on one handle. The loop is asyncio's, or that of gevent or eventlet (_green.py)."""
import math
import time
from typing import Any, Dict, List

from ._pool import Call, Handle, Pool


class Driver:
    """Submits calls, and polls when the handle's descriptor is readable or its timer is due.

    Only the loop and the running calls may refer to a driver, and its own references must make no other cycle. So it
    gives its handle back when the loop is closed or dropped.
    """

    def __init__(self, loop: Any, pool: Pool, lingers: bool) -> None:
        """A driver that lingers keeps its handle while no call runs, which saves two system calls for each."""
        self._handle: Handle = None
        self.loop, self._pool, self._lingers = loop, pool, lingers
        self._fd = -1
        self._running: Dict[Call, Any] = {}  # their futures
        self._closing: List[Any] = []  # futures that wait until no call runs
        self._is_alone = True  # the last call has begun while no other was running
        self._is_poll_scheduled = False
        self._timer_due = math.inf

    def _attach(self) -> None:
        handle = self._pool.take()
        try:
            self._fd = handle.fileno()
            self.loop.add_reader(self._fd, self._poll)
        except BaseException:
            self._pool.give(handle)
            raise
        self._handle = handle

    def _give_back(self) -> None:
        handle, self._handle = self._handle, None
        if handle:
            (self._pool.discard if self._running else self._pool.give)(handle)

    def _detach(self) -> None:
        """Calls are running only in a child of fork(). They belong to its parent, and fail here."""
        if self._handle:
            self.loop.remove_reader(self._fd)
        self._give_back()
        futures = [*self._running.values(), *self._closing]
        self._running, self._closing = {}, []
        for future in futures:
            if not future.done():
                future.set_result(None)

    def start(self, call: Call) -> Any:
        """Returns a future, which is done when the call has its result."""
        self._pool.check_open()
        if not (self._handle and self._handle.is_ready()):
            self._detach()
            self._attach()
        self._handle.submit(call, self._pool.guarantees.get())
        was_alone, self._is_alone = self._is_alone, not self._running
        future = self._running[call] = self.loop.create_future()
        # Calls that come one after the other need not wait for the loop's next turn.
        if was_alone and self._is_alone:
            self._poll()
        else:
            self._poll_soon()
        return future

    def cancel(self, call: Call) -> None:
        if call in self._running:
            self._handle.cancel(call)
            self._poll_soon()

    def _poll_soon(self) -> None:
        """The other tasks that are ready run first, and so their operations share datagrams."""
        if not self._is_poll_scheduled:
            self._is_poll_scheduled = True
            self.loop.call_soon(self._on_soon)

    def _on_soon(self) -> None:
        self._is_poll_scheduled = False
        self._poll()

    def _on_timer(self, due: float) -> None:
        if due == self._timer_due:  # otherwise an earlier timer has replaced this one
            self._timer_due = math.inf
            self._poll()

    def _poll(self) -> None:
        if not self._handle:
            return
        ended, timeout_ms = self._handle.poll()
        for call in ended:
            future = self._running.pop(call, None)  # a signal's exception may have interrupted start()
            if future is not None and not future.done():
                future.set_result(None)
        if timeout_ms == 0:
            self._poll_soon()
        elif timeout_ms > 0:
            self._poll_later(timeout_ms / 1000)
        elif not self._lingers or not self._handle.is_ready():
            self._detach()

    def _poll_later(self, seconds: float) -> None:
        due = time.monotonic() + seconds
        # A timer that fires too early costs one poll, which is cheaper than a new timer for each call.
        if due < self._timer_due - 0.001:
            self._timer_due = due
            self.loop.call_later(seconds, self._on_timer, due)

    def close(self) -> Any:
        """Gives the handle back when the running calls have ended. Returns a future, which is done then."""
        future = self.loop.create_future()
        self._lingers = False
        self._closing.append(future)
        if not self._running:
            self._detach()
        return future

    def __del__(self) -> None:
        self._give_back()
