"""The library's handles behind a Cache.

Only one thread may use a handle at a time. So a call or an event loop takes an idle handle or opens one, and gives it
back afterwards. list.pop() and list.append() are atomic, and so there is no lock, which a child of fork() could also
inherit locked.
"""
from contextlib import suppress
from contextvars import ContextVar
from typing import Any, List, Tuple

from ._records import Cluster, Counters, Node

Handle = Any  # of slipring._native, like a Call
Call = Any


class Pool:
    """Has as many handles as were needed at the same time. They share the addresses that any of them has learnt."""

    def __init__(self, first: Handle) -> None:
        self._idle, self._all = [first], [first]
        self._original = first.copy()  # is never used, and so has no sockets for a child of fork() to close
        self.guarantees = ContextVar("slipring.guarantees", default=0)  # reads + 4 * writes + 16 * durable
        self.is_closed = False

    def check_open(self) -> None:
        if self.is_closed:
            raise ValueError("the cache is closed")

    def take(self) -> Handle:
        """A handle for the caller alone. It never waits."""
        while True:
            try:
                handle = self._idle.pop()
            except IndexError:
                handle = self._original.copy()
                self._all.append(handle)
            if handle.is_ready():
                return handle
            self.discard(handle)  # this is a child of fork(), and the handle is its parent's

    def give(self, handle: Handle) -> None:
        self._idle.append(handle)
        if self.is_closed:
            self.close()

    def discard(self, handle: Handle) -> None:
        with suppress(ValueError):  # garbage is finalized in any order
            self._all.remove(handle)
        handle.close()

    def sum_up(self) -> Tuple[Counters, Cluster]:
        """The figures of all handles. A handle that a thread waits in has those of an earlier sum."""
        self.check_open()
        counters, clusters = zip(*(handle.figures() for handle in [self._original, *self._all]))
        newest = Cluster(*max(clusters))
        return (Counters(*map(sum, zip(*counters)))._replace(rtt_us=max(Counters(*one).rtt_us for one in counters)),
                Cluster(*map(sum, zip(*clusters)))._replace(epoch=newest.epoch, member_count=newest.member_count,
                                                            owner_count=newest.owner_count))

    def nodes(self) -> List[Node]:
        """As the handle with the newest topology knows them."""
        self.check_open()
        handles = sorted(self._all, key=lambda handle: tuple(handle.figures()[1]), reverse=True)
        known = next(filter(None, (handle.nodes() for handle in handles)), None) or self._original.copy().nodes()
        return [Node(*fields) for fields in known]

    def close(self) -> None:
        """Handles that are in use are closed when they are given back."""
        self.is_closed = True
        self._original.close()
        with suppress(IndexError):
            while True:
                self.discard(self._idle.pop())
