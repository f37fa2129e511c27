"""Builds the library's batches, and reads their results.

A call through ctypes costs more than a key's share of a round trip. So all keys of a batch go to the library as one
string, and the loops over them run inside Python's built-in functions wherever possible.
"""
import ctypes
import struct
import sys
from array import array
from io import BytesIO
from itertools import compress
from typing import Any, Dict, Iterable, List, Mapping, Optional, Tuple

from . import _library as c
from ._arguments import U32_MAX, _key, _number, _request, _ttl_ms, _value
from ._library import Op, Status, load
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
_WORD = struct.calcsize("N")
_LENGTH_WORD = c.Result.value_len.offset // _WORD
_IS_OK = b"\1".ljust(256, b"\0")  # by status
# Many short values are read faster from one string, although that copies them two more times.
_JOINED_KEYS_MIN, _JOINED_LEN_MAX = 12, 512
_FEW_ENOUGH_TO_REPEAT = 128
_GET = ctypes.pointer(c.Request(op=Op.GET))
_SET = int(Op.SET)
_NOT_FOUND = int(Status.NOT_FOUND)


def _join_keys(keys: List[Any]) -> Tuple[bytes, bytes]:
    """The keys one behind the other, and their lengths."""
    try:
        joined = b"".join(keys) if keys and type(keys[0]) is bytes else "".join(keys).encode()
        lengths = bytes(map(len, keys))
        if sum(lengths) == len(joined):  # else len() has not counted bytes
            return joined, lengths
    except (TypeError, ValueError):
        pass
    keys = list(map(_key, keys))
    return b"".join(keys), bytes(map(len, keys))


def _join_values(values: List[Any]) -> Tuple[bytes, bytes]:
    """The same for values."""
    try:
        joined = "".join(values).encode() if values and type(values[0]) is str else b"".join(values)
        lengths = list(map(len, values))
        if sum(lengths) == len(joined):
            return joined, array("I", lengths).tobytes()
    except (TypeError, OverflowError):
        pass
    values = list(map(_value, values))
    return b"".join(values), array("I", map(len, values)).tobytes()


def listed(keys: Iterable[Key]) -> List[Key]:
    """Asking twice for a key does no harm, unless there are so many that their values could fill the memory."""
    given = list(keys)
    return given if len(given) <= _FEW_ENOUGH_TO_REPEAT else list(dict.fromkeys(given))


def of_get(key: bytes) -> c.Batch:
    return c.Batch(1, _GET, key, bytes((len(key),)))


def of_gets(keys: List[Key]) -> c.Batch:
    return c.Batch(len(keys), _GET, *_join_keys(keys))


def of_sets(keys: List[Key], values: Mapping[Any, Value], ttl: Optional[Seconds], flags: int) -> c.Batch:
    request = c.Request(_SET, ttl_ms=_ttl_ms(ttl), flags=_number("flags", flags, 0, U32_MAX))
    return c.Batch(len(keys), ctypes.pointer(request), *_join_keys(keys), *_join_values(list(values.values())))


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


def raise_failures(batch: c.Batch, keys: List[Key], found: Optional[Dict[Any, bytes]] = None) -> None:
    if batch.failures:
        results = zip(keys, _results(batch, _VALUE))
        errors = {key: _error(*result) for key, result in results if result[0] > _NOT_FOUND}
        raise SomeFailed(len(set(keys)), errors, found)


def read_value(batch: c.Batch, default: Any) -> Any:
    (status, at, length), = _results(batch, _VALUE)
    if status > _NOT_FOUND:
        raise _error(status, at, length)
    return default if status else MEMORY[at:at + length]


def _read_joined(batch: c.Batch, keys: List[Key], at: int) -> Dict[Any, bytes]:
    results = MEMORY[batch.results:batch.results + batch.count * _RESULT.size]
    lengths = memoryview(results).cast("N")[_LENGTH_WORD::_RESULT.size // _WORD].tolist()
    pairs = zip(keys, map(BytesIO(MEMORY[at:at + batch.values_len]).read, lengths))
    statuses = results[::_RESULT.size]  # their lowest bytes; the library supports only little-endian machines
    return dict(compress(pairs, statuses.translate(_IS_OK)) if _NOT_FOUND in statuses else pairs)


def read_values(batch: c.Batch, keys: List[Key]) -> Dict[Any, bytes]:
    if len(keys) >= _JOINED_KEYS_MIN and not batch.failures and batch.values_len <= len(keys) * _JOINED_LEN_MAX:
        if at := load().slipring_batch_join(batch):
            return _read_joined(batch, keys, at)
    memory, results = MEMORY, zip(keys, _results(batch, _VALUE))
    found = {key: memory[at:at + length] for key, (status, at, length) in results if not status}
    if batch.failures:
        raise_failures(batch, keys, found)
    return found


def read_replies(batch: c.Batch, _: None) -> List[Reply]:
    return [Reply(_error(status, at, length)) if status else
            Reply(None, MEMORY[at:at + length], version, number, flags, size, ttl_of(ttl_ms))
            for status, at, length, size, version, ttl_ms, number, flags in _results(batch, _RESULT)]
