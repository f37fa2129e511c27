"""Waiting under gevent and eventlet. Their hubs get the few methods of an asyncio loop that a Driver needs.

All greenlets of a thread share one handle, so a thousand of them need no more sockets than one.
"""
import socket
import sys
from functools import lru_cache
from typing import Any, Callable, MutableMapping, Optional, Type, Union

from ._driver import Driver
from ._pool import Call, Pool


class Gevent:
    PACKAGE = "gevent"

    def __init__(self, hub: Any) -> None:
        import gevent.event
        self.hub, self.create_future, self.call_later = hub, gevent.event.AsyncResult, gevent.spawn_later

    def add_reader(self, fd: int, callback: Callable[[], None]) -> None:
        self._reader = self.hub.loop.io(fd, 1)
        self._reader.start(callback)

    def remove_reader(self, fd: int) -> None:
        self._reader.stop()
        self._reader.close()

    def call_soon(self, callback: Callable[[], None]) -> None:
        self.hub.loop.run_callback(callback)


class EventletFuture:
    def __init__(self, event: Any) -> None:
        self.done, self.set_result, self.wait = event.ready, event.send, event.wait


class Eventlet:
    PACKAGE = "eventlet.hubs"

    def __init__(self, hub: Any) -> None:
        import eventlet.event
        self.hub, self._event, self.call_later = hub, eventlet.event.Event, hub.schedule_call_global

    def create_future(self) -> EventletFuture:
        return EventletFuture(self._event())

    def add_reader(self, fd: int, callback: Callable[[], None]) -> None:
        # The last two are for a descriptor that is closed while it is watched, which a Driver never does.
        self._reader = self.hub.add(self.hub.READ, fd, lambda _: callback(), lambda *_: None, lambda: None)

    def remove_reader(self, fd: int) -> None:
        self.hub.remove(self._reader)
        del self._reader

    def call_soon(self, callback: Callable[[], None]) -> None:
        self.call_later(0, callback)


Hub = Union[Type[Gevent], Type[Eventlet]]


@lru_cache(maxsize=4)
def _maker_of(socket_class: Any) -> Optional[Hub]:
    packages = {base.__module__.partition(".")[0] for base in getattr(socket_class, "__mro__", ())}
    return Gevent if "gevent" in packages else Eventlet if "eventlet" in packages else None


def patcher() -> Optional[Hub]:
    """The library that has patched Python's sockets, and so makes other clients cooperative too."""
    return _maker_of(socket.socket)


def run(call: Call, pool: Pool, drivers: MutableMapping[int, Driver], kind: Hub) -> Any:
    """Runs a call while the other greenlets go on. A Timeout or a kill() cancels it."""
    hub = sys.modules[kind.PACKAGE].get_hub()
    # A watcher that lingered would keep gevent.wait() from returning.
    driver = drivers.get(id(hub)) or drivers.setdefault(id(hub), Driver(kind(hub), pool, lingers=False))
    try:
        driver.start(call).wait()
    except BaseException:
        driver.cancel(call)
        raise
    return call.result()
