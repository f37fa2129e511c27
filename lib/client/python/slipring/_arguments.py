"""Checks of arguments, made before anything is sent. slipring._native checks keys and values."""
import math
from datetime import timedelta
from typing import Any, Optional, Tuple, Union

from . import _library as c
from ._library import Level, Mode, Op
from ._records import Operation, Seconds
from .errors import BadArgument

U32_MAX, U64_MAX = (1 << 32) - 1, (1 << 64) - 1
I64_MIN, I64_MAX = -(1 << 63), (1 << 63) - 1


def _number(name: str, number: int, least: int, most: int) -> int:
    """The library would cut off what does not fit."""
    if not isinstance(number, int) or isinstance(number, bool):
        raise TypeError(f"{name} must be a whole number, not {type(number).__name__}")
    if not least <= number <= most:
        raise BadArgument(f"{name} {number}: not from {least} to {most}")
    return number


def _flags(flags: int) -> int:
    return flags if type(flags) is int and not flags else _number("flags", flags, 0, U32_MAX)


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


def _delta(op: int, delta: int) -> int:
    if op == Op.INCRBY:
        return _number("delta", delta, I64_MIN, I64_MAX)
    if isinstance(delta, int) and delta < 0:
        raise BadArgument(f"delta {delta}: incr and decr count without a sign; negative numbers need incrby")
    return _number("delta", delta, 0, U64_MAX)


def _fields(operation: Operation) -> Tuple[Any, ...]:
    """An operation as slipring._native takes it."""
    op = Op(operation.op)
    return (op, b"" if op == Op.PING else operation.key, operation.value, _ttl_ms(operation.ttl),
            _flags(operation.flags), Mode(operation.mode), _number("version", operation.version, 0, U64_MAX),
            _delta(op, operation.delta), _number("initial", operation.initial, 0, U64_MAX))
