"""Waiting under gevent and eventlet. Their hubs get the few methods of an asyncio loop that a Driver needs.

All greenlets of a thread share one handle, so a thousand of them need no more sockets than one.
"""
import importlib
import socket
from typing import Any, Callable, MutableMapping, Optional, Type, Union

from ._driver import Driver
from ._pool import Call, Pool


class Gevent:
    def __init__(self) -> None:
        self._gevent = importlib.import_module("gevent")
        self.create_future = importlib.import_module("gevent.event").AsyncResult
        self.call_later = self._gevent.spawn_later
        self.hub = self._gevent.get_hub()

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
    def __init__(self) -> None:
        self._event = importlib.import_module("eventlet.event").Event
        self.hub = importlib.import_module("eventlet.hubs").get_hub()
        self.call_later = self.hub.schedule_call_global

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


def patcher() -> Optional[Hub]:
    """The library that has patched Python's sockets, and so makes other clients cooperative too."""
    packages = {base.__module__.partition(".")[0] for base in getattr(socket.socket, "__mro__", ())}
    return Gevent if "gevent" in packages else Eventlet if "eventlet" in packages else None


def run(call: Call, pool: Pool, drivers: MutableMapping[int, Driver], kind: Hub) -> Any:
    """Runs a call while the other greenlets go on. A Timeout or a kill() cancels it."""
    loop = kind()
    # A watcher that lingered would keep gevent.wait() from returning.
    driver = drivers.get(id(loop.hub)) or drivers.setdefault(id(loop.hub), Driver(loop, pool, lingers=False))
    try:
        driver.start(call).wait()
    except BaseException:
        driver.cancel(call)
        raise
    return call.result()
