"""Builds the library's batches, and reads their results.

A call through ctypes costs more than a key's share of a round trip. So all keys of a batch go to the library as one
string, and the loops over them run inside Python's built-in functions wherever possible.
"""
import ctypes
import struct
import sys
from array import array
from typing import Any, Collection, Dict, Iterable, List, Mapping, Optional, Tuple

from . import _library as c
from ._arguments import U32_MAX, _bytes, _key, _number, _request, _ttl_ms, _value
from ._library import Op, Status
from ._records import Key, Operation, Reply, Seconds, Value
from .errors import Error, SomeFailed, error_of

# All addresses of the process. A slice copies the library's bytes several times as fast as ctypes.string_at().
MEMORY: Any = (ctypes.c_char * sys.maxsize).from_address(0) if sys.maxsize > U32_MAX else None
if MEMORY is None:
    class _Memory:
        """With 32 bits, no array can span all addresses."""

        def __getitem__(self, span: slice) -> bytes:
            return ctypes.string_at(span.start, span.stop - span.start)

    MEMORY = _Memory()

_RESULT = struct.Struct("@iPNNQQQI0Q")  # c.Result
_VALUE = struct.Struct(f"@iPN{_RESULT.size - struct.calcsize('@iPN')}x")  # only its status and value
_LENGTH = struct.Struct("@I")
_GET = ctypes.pointer(c.Request(op=Op.GET))
_SET = int(Op.SET)
_NOT_FOUND = int(Status.NOT_FOUND)


def _join(name: str, parts: Collection[Any]) -> Tuple[bytes, bytes]:
    """Keys or values one behind the other, and their lengths."""
    kinds = set(map(type, parts))
    if kinds == {str} and (text := "".join(parts)).isascii():
        joined = text.encode()
    else:
        if kinds != {bytes}:
            parts = [_bytes(name, part) for part in parts]
        joined = b"".join(parts)
    try:
        return joined, array("I", list(map(len, parts))).tobytes()
    except OverflowError:
        (_key if name == "key" else _value)(max(parts, key=len))
        raise


def of_get(key: bytes) -> c.Batch:
    return c.Batch(1, _GET, key, _LENGTH.pack(len(key)))


def of_gets(keys: Collection[Key]) -> c.Batch:
    return c.Batch(len(keys), _GET, *_join("key", keys))


def of_sets(keys: List[Key], values: Mapping[Any, Value], ttl: Optional[Seconds], flags: int) -> c.Batch:
    request = c.Request(_SET, ttl_ms=_ttl_ms(ttl), flags=_number("flags", flags, 0, U32_MAX))
    return c.Batch(len(keys), ctypes.pointer(request), *_join("key", keys),
                   *_join("value", list(map(values.__getitem__, keys))))


def of_operations(operations: Iterable[Operation]) -> c.Batch:
    requests = [_request(operation) for operation in operations]
    return c.Batch(len(requests), (c.Request * len(requests))(*requests))


def ttl_of(ttl_ms: int) -> Optional[float]:
    return None if ttl_ms == c.TTL_NEVER else ttl_ms / 1000


def _results(batch: c.Batch, layout: struct.Struct) -> Iterable[Any]:
    at = batch.results
    return layout.iter_unpack(MEMORY[at:at + batch.count * layout.size])


def _error(status: int, at: int, length: int) -> Error:
    return error_of(status, MEMORY[at:at + length].decode("utf-8", "replace"))


def raise_failures(batch: c.Batch, keys: Collection[Key], found: Optional[Dict[Any, bytes]] = None) -> None:
    if batch.failures:
        results = zip(keys, _results(batch, _VALUE))
        raise SomeFailed(len(keys), {key: _error(*result) for key, result in results if result[0] > _NOT_FOUND}, found)


def read_value(batch: c.Batch, default: Any) -> Any:
    (status, at, length), = _results(batch, _VALUE)
    if status > _NOT_FOUND:
        raise _error(status, at, length)
    return default if status else MEMORY[at:at + length]


def read_values(batch: c.Batch, keys: Collection[Key]) -> Dict[Any, bytes]:
    memory, results = MEMORY, zip(keys, _results(batch, _VALUE))
    found = {key: memory[at:at + length] for key, (status, at, length) in results if not status}
    if batch.failures:
        raise_failures(batch, keys, found)
    return found


def read_replies(batch: c.Batch, _: None) -> List[Reply]:
    return [Reply(_error(status, at, length)) if status else
            Reply(None, MEMORY[at:at + length], version, number, flags, size, ttl_of(ttl_ms))
            for status, at, length, size, version, ttl_ms, number, flags in _results(batch, _RESULT)]
