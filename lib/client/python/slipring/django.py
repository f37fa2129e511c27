"""A cache backend for Django.

    CACHES = {"default": {"BACKEND": "slipring.django.SlipringCache", "LOCATION": "n1,n2"}}

OPTIONS are the keyword arguments of slipring.Cache. Keys are stored below "django:", and clear() deletes only those of
its own KEY_PREFIX. An integer of 64 bits is stored as a decimal number, which the node can add to. Other values are
pickled.
"""
import hashlib
import pickle
import re
import zlib
from typing import Any, Dict, Iterable, List, Mapping, Optional, Sequence, Union

from asgiref.sync import sync_to_async
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache, default_key_func

from ._arguments import I64_MAX, I64_MIN
from ._library import KEY_MAX, TTL_MS_MAX, VALUE_MAX, Op, Status
from ._records import Operation
from .cache import Cache
from .errors import Exists, NotANumber, NotFound, NotStored, OutOfMemory, Refused, SomeFailed, TooLarge

__all__ = ["SlipringCache"]
_NAMESPACE = b"django:"
_KEPT_OF_LONG_KEY = KEY_MAX - 64  # bytes, followed by the key's SHA-256
_COUNTERS = range(I64_MIN, I64_MAX + 1)
_PLAIN_PREFIX = re.compile(rb"(?!#)[^:]{0,%d}" % (_KEPT_OF_LONG_KEY - len(_NAMESPACE) - 1))
_ZLIB = b"\x78"  # the first byte of a compressed value; a pickle begins with 0x80

# Django makes a backend for each thread, and under ASGI for each request. Those with the same settings share a Cache.
_caches: Dict[str, Cache] = {}


class _Lazy(Cache):
    """It is made during a request, which must not wait for a name server beyond its timeout."""

    def _resolves_at_once(self) -> bool:
        return False


def _encode(text: str) -> bytes:
    return text.encode("utf-8", "surrogatepass")


def _digest(data: bytes) -> bytes:
    return hashlib.sha256(data).hexdigest().encode()


def _dump(value: Any) -> bytes:
    if type(value) is int and value in _COUNTERS:
        return b"%d" % value
    data = pickle.dumps(value, pickle.HIGHEST_PROTOCOL)
    return data if len(data) <= VALUE_MAX else zlib.compress(data)


def _load(data: bytes) -> Any:
    if data.lstrip(b"-").isdigit():
        number = int(data)
        return number - (1 << 64) if number > I64_MAX else number  # release 0.4.0 has stored two's complements
    return pickle.loads(zlib.decompress(data) if data.startswith(_ZLIB) else data)


class SlipringCache(BaseCache):
    """LOCATION is a host, "host:port", several of them separated by commas, or a list of them."""

    def __init__(self, location: Union[str, Sequence[str]], params: Mapping[str, Any]) -> None:
        super().__init__(params)
        self._hosts = (location.replace(";", ",").replace(" ", "") if isinstance(location, str) else location) \
            or "localhost"
        # BaseCache has taken these two, which mean nothing to a node.
        self._options = {name: value for name, value in (params.get("OPTIONS") or {}).items()
                         if name not in ("MAX_ENTRIES", "CULL_FREQUENCY")}
        self._identity = repr((self._hosts, sorted(self._options.items())))
        # clear() deletes what begins with _own. A prefix such as "shop:sessions" would begin like the keys of "shop",
        # and a key function need not put the prefix first. Such caches have the prefix's digest before their keys.
        prefix = _encode(f"{self.key_prefix}")
        is_plain = self.key_func is default_key_func and _PLAIN_PREFIX.fullmatch(prefix)
        self._own = b"%s%s:" % (_NAMESPACE, prefix if is_plain else b"#" + _digest(prefix)[:16])
        self._start = _NAMESPACE if is_plain else self._own

    @property
    def client(self) -> Cache:
        """The slipring.Cache, for at() and durable(). It is made at first use, so that `manage.py` needs no node."""
        return _caches.get(self._identity) or _caches.setdefault(self._identity, _Lazy(self._hosts, **self._options))

    def _key(self, key: Any, version: Optional[int]) -> bytes:
        text = f"{self.make_key(key, version)}"
        self.validate_key(text)  # warns of keys that memcached would refuse, as all of Django's backends do
        made = self._start + _encode(text)
        # A shortened key has the full length, and so never equals one that is stored as it is.
        return made if len(made) < KEY_MAX else made[:_KEPT_OF_LONG_KEY] + _digest(made)

    def _ttl(self, timeout: Any) -> Optional[float]:
        """None never expires; 0 has expired already."""
        if timeout is DEFAULT_TIMEOUT:
            timeout = self.default_timeout
        return None if timeout is None else min(max(float(timeout), 0), TTL_MS_MAX / 1000)

    def _delete(self, keys: Iterable[bytes]) -> int:
        errors = [reply.error for reply in self.client.run(Operation(Op.DELETE, key) for key in keys)]
        for error in errors:
            if error and not isinstance(error, NotFound):
                raise error
        return errors.count(None)

    def get(self, key: Any, default: Any = None, version: Optional[int] = None) -> Any:
        data = self.client.get(self._key(key, version))
        return default if data is None else _load(data)

    def get_many(self, keys: Iterable[Any], version: Optional[int] = None) -> Dict[Any, Any]:
        given = {self._key(key, version): key for key in keys}
        return {given[key]: _load(data) for key, data in self.client.mget(given).items()}

    def has_key(self, key: Any, version: Optional[int] = None) -> bool:
        return self._key(key, version) in self.client

    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> None:
        key, ttl = self._key(key, version), self._ttl(timeout)
        if ttl == 0:
            self._delete([key])
            return
        try:
            self.client.set(key, _dump(value), ttl=ttl)
        except (TooLarge, OutOfMemory):
            self._delete([key])  # the old value must not be served
            raise

    def set_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                 version: Optional[int] = None) -> List[Any]:
        """Returns the keys whose values found no room."""
        given, ttl = {self._key(key, version): key for key in data}, self._ttl(timeout)
        if ttl == 0:
            self._delete(given)
            return []
        values = {key: _dump(data[given[key]]) for key in given}
        failed = [key for key, value in values.items() if len(value) > VALUE_MAX]
        try:
            self.client.mset({key: value for key, value in values.items() if len(value) <= VALUE_MAX}, ttl=ttl)
        except SomeFailed as some:
            if not all(isinstance(error, OutOfMemory) for error in some.errors.values()):
                raise
            failed += some.errors
        if failed:
            self._delete(failed)
        return [given[key] for key in failed]

    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> bool:
        key, ttl = self._key(key, version), self._ttl(timeout)
        if ttl == 0:
            return key not in self.client
        try:
            self.client.add(key, _dump(value), ttl=ttl)
        except NotStored:
            return False
        return True

    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> bool:
        key, ttl = self._key(key, version), self._ttl(timeout)
        if ttl == 0:
            return self._delete([key]) == 1
        try:
            self.client.touch(key, ttl)
        except NotFound:
            return False
        return True

    def delete(self, key: Any, version: Optional[int] = None) -> bool:
        try:
            self.client.delete(self._key(key, version))
        except NotFound:
            return False
        return True

    def delete_many(self, keys: Iterable[Any], version: Optional[int] = None) -> None:
        self._delete(self._key(key, version) for key in keys)

    def incr(self, key: Any, delta: Any = 1, version: Optional[int] = None) -> Any:
        """Atomic, and keeps the key's expiry. decr() comes here too. A counter has 64 bits, with a sign."""
        stored = self._key(key, version)
        try:
            if isinstance(delta, int) and delta in _COUNTERS:
                try:
                    return self.client.incrby(stored, delta, create=False)
                except (NotANumber, Refused) as error:
                    # During a rolling upgrade, a node may not know incrby.
                    if error.status not in (Status.NOT_A_NUMBER, Status.BAD_REQUEST):
                        raise
            return self._add_here(stored, delta)
        except NotFound:
            raise ValueError(f"Key '{key}' not found") from None

    def _add_here(self, key: bytes, delta: Any) -> Any:
        """For floats, decimals and very large integers."""
        while True:
            meta = self.client.meta(key)  # first, so that the version also covers the TTL
            total, ttl = _load(self.client[key]) + delta, None if meta.ttl is None else max(meta.ttl, 0.001)
            try:
                self.client.cas(key, _dump(total), meta.version, ttl=ttl)
            except Exists:
                continue
            return total

    def clear(self) -> None:
        """Deletes the keys of this cache's KEY_PREFIX, and no others."""
        self.client.delete_prefix(self._own)

    # Django's own versions of these handle one key at a time, and its aincr() is not atomic.

    async def aget_many(self, keys: Iterable[Any], version: Optional[int] = None) -> Any:
        return await sync_to_async(self.get_many)(keys, version)

    async def aset_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                        version: Optional[int] = None) -> Any:
        return await sync_to_async(self.set_many)(data, timeout, version)

    async def adelete_many(self, keys: Iterable[Any], version: Optional[int] = None) -> None:
        await sync_to_async(self.delete_many)(keys, version)

    async def aincr(self, key: Any, delta: Any = 1, version: Optional[int] = None) -> Any:
        return await sync_to_async(self.incr)(key, delta, version)
