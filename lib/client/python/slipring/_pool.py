"""The library's handles behind a Cache.

Only one thread may use a handle at a time. So a call takes an idle handle or opens one, and gives it back afterwards.
list.pop() and list.append() are atomic, and so there is no lock, which a child of fork() could also inherit locked.
"""
import ctypes
from contextlib import suppress
from contextvars import ContextVar
from operator import attrgetter
from typing import List, NamedTuple, Optional, Tuple

from . import _library as c
from ._library import Level, Status, load
from ._records import Cluster, Counters
from .errors import Error, error_of


class Guarantees(NamedTuple):
    """What at() and durable() have chosen."""
    reads: Level = Level.DEFAULT
    writes: Level = Level.DEFAULT
    durable: bool = False


_DEFAULT = Guarantees()


class Handle:
    """A struct slipring."""
    __slots__ = ("_c", "pointer", "result", "guarantees", "counters", "cluster")

    def __init__(self, host: str, options: c.Options) -> None:
        self._c = load()
        self.result = c.Result()  # reused by the fastest calls
        self.guarantees: Optional[Guarantees] = _DEFAULT
        self.counters, self.cluster = c.Counters(), c.Cluster()  # as of the last count()
        self.pointer = ctypes.c_void_p(self._c.slipring_open(host.encode(), options))
        if not self.pointer:
            raise error_of(Status.NO_MEMORY)
        status = self._c.slipring_ready(self.pointer)
        if status:
            error = self.error(status)
            self.close()
            raise error

    def error(self, status: int) -> Error:
        return error_of(status, self._c.slipring_error(self.pointer).decode("utf-8", "replace"))

    def choose(self, guarantees: Guarantees) -> None:
        self.guarantees = None  # a signal handler may interrupt this
        self._c.slipring_levels(self.pointer, guarantees.reads, guarantees.writes)
        self._c.slipring_durable(self.pointer, guarantees.durable)
        self.guarantees = guarantees

    def count(self) -> None:
        self._c.slipring_counters(self.pointer, self.counters)
        self._c.slipring_cluster(self.pointer, self.cluster)

    def close(self) -> None:
        pointer, self.pointer = self.pointer, ctypes.c_void_p()  # first: whatever interrupts this, nobody closes twice
        if pointer:
            self._c.slipring_close(pointer)


class Pool:
    """Has as many handles as calls have run at the same time."""

    def __init__(self, host: str, options: c.Options) -> None:
        self._idle: List[Handle] = []
        self._all: List[Handle] = []
        self._c, self._host, self._options = load(), host, options
        self.guarantees = ContextVar("slipring.guarantees", default=_DEFAULT)
        self.is_closed = False

    def take(self) -> Handle:
        """A handle for the caller alone, with the caller's guarantees."""
        while True:
            try:
                handle = self._idle.pop()
            except IndexError:
                handle = self.open()
                break
            if not self._c.slipring_ready(handle.pointer):
                break
            self.discard(handle)  # this is a child of fork(), and the handle is its parent's
        guarantees = self.guarantees.get()
        if handle.guarantees is not guarantees:
            handle.choose(guarantees)
        return handle

    def give(self, handle: Handle) -> None:
        self._idle.append(handle)
        if self.is_closed:
            self.close()

    def open(self) -> Handle:
        """A new handle. Resolving the hosts' names may take a while."""
        if self.is_closed:
            raise ValueError("the cache is closed")
        handle = Handle(self._host, self._options)
        self._all.append(handle)
        return handle

    def discard(self, handle: Handle) -> None:
        with suppress(ValueError):  # garbage is finalized in any order
            self._all.remove(handle)
        handle.close()

    def sum_up(self) -> Tuple[Counters, Cluster]:
        """The figures of all handles. A handle that is in a call cannot be read, and so has those of an earlier sum."""
        if self.is_closed:
            raise ValueError("the cache is closed")
        handles = list(self._all)
        for handle in handles:
            try:
                self._idle.remove(handle)
            except ValueError:
                continue
            handle.count()
            self.give(handle)
        counters = {name: sum(getattr(one.counters, name) for one in handles) for name in Counters._fields}
        counters["rtt_us"] = max((one.counters.rtt_us for one in handles), default=0)
        cluster = {name: sum(getattr(one.cluster, name) for one in handles) for name in Cluster._fields}
        newest = max((one.cluster for one in handles), key=attrgetter("epoch"), default=c.Cluster())
        cluster.update(epoch=newest.epoch, member_count=newest.member_count, owner_count=newest.owner_count)
        return Counters(**counters), Cluster(**cluster)

    def close(self) -> None:
        """Handles that are in a call are closed when they are given back."""
        self.is_closed = True
        while True:
            try:
                handle = self._idle.pop()
            except IndexError:
                return
            self.discard(handle)

    def __del__(self) -> None:
        self.close()
        # An interrupted call may not have given its handle back. A parent's thread may have left one half changed.
        for handle in self._all:
            if handle.pointer and not self._c.slipring_ready(handle.pointer):
                handle.close()
