"""What the waiting Cache and that of asyncio have in common: their options, and the guarantees of a `with` block."""
from contextlib import contextmanager
from typing import ContextManager, Iterator, MutableMapping, Optional, Sequence, TypeVar, Union
from weakref import WeakValueDictionary

from . import _library as c
from ._arguments import U64_MAX, _level, _number, _shared_key, _us
from ._driver import Driver
from ._library import Level, load
from ._pool import Pool
from ._records import Counters, Seconds
from .errors import BadArgument

_Self = TypeVar("_Self", bound="Client")


def _hosts(host: Union[str, Sequence[str]]) -> str:
    if isinstance(host, (list, tuple)) and all(isinstance(one, str) for one in host):
        host = ",".join(host)
    if not isinstance(host, str):
        raise TypeError(f"host must be str or a sequence of str, not {type(host).__name__}")
    if not host or "\0" in host:
        raise BadArgument(f"host {host!r}: not a name or an address")
    return host


class Client:
    """The base of slipring.Cache, which describes the arguments, and of slipring.asyncio.Cache."""

    def __init__(self, host: Union[str, Sequence[str]], port: int = c.PORT, timeout: Seconds = 2.0,
                 key: Union[bytes, str, None] = None, *, try_timeout: Optional[Seconds] = None, window: int = 256,
                 spin: bool = False, seed: int = 0, hedge: int = 0, hedge_after: int = 100,
                 sealed: Optional[bool] = None) -> None:
        if sealed and key is None:
            raise BadArgument("sealed needs a key")
        native = load()
        self.host, self.port = _hosts(host), _number("port", port, 1, 65535)
        self._pool = Pool(native.open(
            self.host, self._resolves_at_once(), port, _us("timeout", timeout),
            0 if try_timeout is None else _us("try_timeout", try_timeout), _number("window", window, 1, c.WINDOW_MAX),
            spin, _number("seed", seed, 0, U64_MAX), _number("hedge", hedge, 0, 50),
            _number("hedge_after", hedge_after, 10, 1000), b"" if key is None else _shared_key(key),
            sealed or sealed is None))
        self._one, self._each, self._many = native.one, native.each, native.many
        self._drivers: MutableMapping[int, Driver] = WeakValueDictionary()  # by the id of their loop

    def _resolves_at_once(self) -> bool:
        """Whether __init__ waits for the name server. Otherwise the first call does, within its timeout."""
        return False

    def __repr__(self) -> str:
        module = type(self).__module__.replace("slipring.cache", "slipring")
        return f"<{module}.{type(self).__name__} {self.host}:{self.port}{' closed' if self._pool.is_closed else ''}>"

    @contextmanager
    def _choosing(self: _Self, bits: int, mask: int) -> Iterator[_Self]:
        self._pool.check_open()
        chosen = self._pool.guarantees
        before = chosen.get()
        token = chosen.set(before & ~mask | bits)
        try:
            yield self
        finally:
            try:
                chosen.reset(token)
            except ValueError:  # a generator has left the block in another context
                chosen.set(before)

    def at(self: _Self, read: Union[Level, str, None] = None,
           write: Union[Level, str, None] = None) -> ContextManager[_Self]:
        """Operations within `with` have these consistency levels: "one", "quorum" or "all", or a Level. `write` is
        `read` when it is left out. Too few replicas are NoQuorum or NotAllInSync, and nothing was executed.

            with cache.at("all"):
                cache.set("balance", b"100")

        The levels hold only for the calling thread or task, and for the tasks that it creates within the block.
        """
        reads = _level(read)
        return self._choosing(reads + 4 * (reads if write is None else _level(write)), mask=15)

    def durable(self: _Self, on: bool = True) -> ContextManager[_Self]:
        """Writes within `with` return only when they are synced to the node's disk. That needs persistence.mode batch
        or always; otherwise they raise NoDurability, and nothing was executed. It has the same scope as at().

            with cache.durable():
                cache.set("order:17", b"paid")
        """
        return self._choosing(16 * bool(on), mask=16)

    def counters(self) -> Counters:
        """What this Cache has done so far; asks nobody. Calls of other threads may be counted later."""
        return self._pool.sum_up()[0]
