"""The functions with which slipring._native makes the less common results."""
from typing import Any, Dict, List, Optional, Union

from ._library import TTL_NEVER
from ._records import Item, Meta, Reply
from .errors import Error, SomeFailed, error_of


def reply(status: int, value: bytes, version: int, number: int, flags: int, size: int, ttl_ms: int) -> Reply:
    """The functions below that take a record have these arguments. The value of a failure is its sentence."""
    if status:
        return Reply(error_of(status, value.decode("utf-8", "replace")))
    return Reply(None, value, version, number, flags, size, None if ttl_ms == TTL_NEVER else ttl_ms / 1000)


def item(*record: Any) -> Item:
    found = reply(*record)
    return Item(found.value, found.flags, found.version)


def meta(*record: Any) -> Meta:
    found = reply(*record)
    return Meta(found.size, found.flags, found.version, found.ttl)


def stats(*record: Any) -> Dict[str, Union[int, str]]:
    lines = (line.partition(" ") for line in reply(*record).value.decode("utf-8", "replace").splitlines())
    return {name: int(value) if value.isascii() and value.isdigit() else value for name, _, value in lines}


def fail_some(keys: List[Any], errors: Dict[Any, Error], found: Optional[Dict[Any, bytes]]) -> None:
    raise SomeFailed(len(set(keys)), errors, found)
