"""What the waiting Cache and that of asyncio have in common: their options, and the guarantees of a `with` block."""
from contextlib import contextmanager
from typing import Any, ContextManager, Iterator, Optional, Sequence, TypeVar, Union

from . import _library as c
from ._arguments import U64_MAX, _level, _number, _shared_key, _us
from ._library import Level, load
from ._pool import Pool
from ._records import Seconds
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


def _protect(options: c.Options, key: Union[bytes, str, None], sealed: Optional[bool]) -> None:
    if key is None:
        if sealed:
            raise BadArgument("sealed needs a key")
    elif sealed or sealed is None:
        load().slipring_options_seal(options, _shared_key(key))
    else:
        options.shared_key[:] = _shared_key(key)
        options.authenticate = True


class Client:
    """The base of slipring.Cache, which describes the arguments, and of slipring.asyncio.Cache."""

    def __init__(self, host: Union[str, Sequence[str]], port: int = c.PORT, timeout: Seconds = 2.0,
                 key: Union[bytes, str, None] = None, *, try_timeout: Optional[Seconds] = None, window: int = 256,
                 spin: bool = False, seed: int = 0, hedge: int = 0, hedge_after: int = 100,
                 sealed: Optional[bool] = None) -> None:
        self._c = load()
        options = c.Options()
        self._c.slipring_options_init(options)
        options.port = _number("port", port, 1, 65535)
        options.deadline_us = _us("timeout", timeout)
        options.try_timeout_us = min(options.try_timeout_us, options.deadline_us) if try_timeout is None \
            else _us("try_timeout", try_timeout)
        options.window = _number("window", window, 1, c.WINDOW_MAX)
        options.spin = bool(spin)
        options.seed = _number("seed", seed, 0, U64_MAX)
        options.hedge_percent = _number("hedge", hedge, 0, 50)
        options.hedge_after_percent = _number("hedge_after", hedge_after, 10, 1000)
        _protect(options, key, sealed)
        self.host, self.port = _hosts(host), port
        self._pool = Pool(self.host, options)
        self._start()

    def _start(self) -> None:
        """The subclass's part of __init__."""

    def __repr__(self) -> str:
        module = type(self).__module__.replace("slipring.cache", "slipring")
        return f"<{module}.{type(self).__name__} {self.host}:{self.port}{' closed' if self._pool.is_closed else ''}>"

    @contextmanager
    def _choosing(self: _Self, **changes: Any) -> Iterator[_Self]:
        if self._pool.is_closed:
            raise ValueError("the cache is closed")
        chosen = self._pool.guarantees
        before = chosen.get()
        token = chosen.set(before._replace(**changes))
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
        return self._choosing(reads=reads, writes=reads if write is None else _level(write))

    def durable(self: _Self, on: bool = True) -> ContextManager[_Self]:
        """Writes within `with` return only when they are synced to the node's disk. That needs persistence.mode batch
        or always; otherwise they raise NoDurability, and nothing was executed. It has the same scope as at().

            with cache.durable():
                cache.set("order:17", b"paid")
        """
        return self._choosing(durable=bool(on))
