"""Checks of arguments, made before anything is sent."""
import math
from datetime import timedelta
from typing import Optional, Union

from . import _library as c
from ._library import Level, Mode, Op
from ._records import Key, Operation, Seconds, Value
from .errors import BadArgument, BadKey, TooLarge

U32_MAX, U64_MAX = (1 << 32) - 1, (1 << 64) - 1


def _bytes(name: str, given: Value) -> bytes:
    """A str becomes UTF-8."""
    if isinstance(given, str):
        return given.encode()
    if not isinstance(given, (bytes, bytearray, memoryview)):
        raise TypeError(f"a {name} must be str or bytes, not {type(given).__name__}")
    return bytes(given)


def _key(key: Key) -> bytes:
    checked = key.encode() if type(key) is str else key if type(key) is bytes else _bytes("key", key)
    if not 1 <= len(checked) <= c.KEY_MAX:
        raise BadKey(f"the key has {len(checked)} bytes; keys have 1 to {c.KEY_MAX}")
    return checked


def _value(value: Value, limit: int = c.VALUE_MAX) -> bytes:
    checked = value if type(value) is bytes else _bytes("value", value)
    if len(checked) > limit:
        raise TooLarge(f"the value has {len(checked)} bytes; the limit is {limit}")
    return checked


def _number(name: str, number: int, least: int, most: int) -> int:
    """ctypes would cut off what does not fit."""
    if not isinstance(number, int) or isinstance(number, bool):
        raise TypeError(f"{name} must be a whole number, not {type(number).__name__}")
    if not least <= number <= most:
        raise BadArgument(f"{name} {number}: not from {least} to {most}")
    return number


def _level(level: Union[Level, str, None]) -> Level:
    if level is None:
        return Level.DEFAULT
    if isinstance(level, str):
        if level in ("one", "quorum", "all"):
            return Level[level.upper()]
        raise BadArgument(f"level {level!r}: not one, quorum or all")
    return Level(level)


def _seconds(name: str, seconds: Seconds) -> float:
    if isinstance(seconds, timedelta):
        return seconds.total_seconds()
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise TypeError(f"{name} must be a number of seconds or a timedelta, not {type(seconds).__name__}")
    return seconds


def _ttl_ms(ttl: Optional[Seconds]) -> int:
    """Milliseconds, rounded up; 0 is the library's word for never."""
    if ttl is None:
        return 0
    seconds = _seconds("ttl", ttl)
    if not 0 < seconds <= c.TTL_MS_MAX / 1000:  # NaN fails, too
        raise BadArgument(f"ttl {seconds}: must be over 0 s and at most {c.TTL_MS_MAX // 1000} s; None never expires")
    return min(math.ceil(seconds * 1000), c.TTL_MS_MAX)


def _us(name: str, seconds: Seconds) -> int:
    seconds = _seconds(name, seconds)
    if not 0.0001 <= seconds <= U32_MAX / 1e6:
        raise BadArgument(f"{name} {seconds}: not from 0.0001 s to {U32_MAX // 1000000} s")
    return round(seconds * 1e6)


def _shared_key(key: Union[bytes, str]) -> bytes:
    if isinstance(key, str):
        try:
            key = bytes.fromhex(key.lstrip("\ufeff"))  # the mark that Windows puts before a text
        except ValueError:
            raise BadArgument("key: a str must be 64 hexadecimal digits") from None
    if not isinstance(key, (bytes, bytearray)):
        raise TypeError(f"key must be bytes or str, not {type(key).__name__}")
    if len(key) != c.SHARED_KEY_LEN:
        raise BadArgument(f"key: {len(key)} bytes, not {c.SHARED_KEY_LEN}")
    return bytes(key)


def _counting(op: Op, key: Key, delta: int, initial: Optional[int], ttl: Optional[Seconds]) -> Operation:
    """The operation of incr() or decr()."""
    _number("delta", delta, 0, U64_MAX)
    if initial is not None:
        _number("initial", initial, 0, U64_MAX)
        return Operation(op, key, mode=Mode.CREATE, delta=delta, initial=initial, ttl=ttl)
    if ttl is not None:
        raise BadArgument("ttl needs initial: an existing number keeps its TTL (see touch)")
    return Operation(op, key, delta=delta)


_ADDS = (Op.APPEND, Op.PREPEND)


def _request(operation: Operation) -> c.Request:
    op = Op(operation.op)
    key = b"" if op == Op.PING else _key(operation.key)
    value = _value(operation.value, c.APPEND_MAX if op in _ADDS else c.VALUE_MAX)
    return c.Request(op=op, mode=Mode(operation.mode), key=key, key_len=len(key), value=value, value_len=len(value),
                     ttl_ms=_ttl_ms(operation.ttl), version=_number("version", operation.version, 0, U64_MAX),
                     delta=_number("delta", operation.delta, 0, U64_MAX),
                     initial=_number("initial", operation.initial, 0, U64_MAX),
                     flags=_number("flags", operation.flags, 0, U32_MAX))
