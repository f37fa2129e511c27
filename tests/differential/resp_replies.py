"""When Redis' reply and a node's say the same. Only times may differ, and the order of a hash with pages."""
import time

import resp_ends
from collection_commands import comparable, split_array

MS_PER_UNIT = {"TTL": 1000, "PTTL": 1, "EXPIRETIME": 1000, "PEXPIRETIME": 1}
LAG_MS = 1500  # between the questions to the two ends
DEADLINE_MAX_MS = (1 << 48) - 1  # expiry-of-48-bits in resp_deviations.py
FLAT_MAX = 4096  # bytes of a hash without pages


def same_time(name, theirs, ours):
    """Compares two replies to the command `name` of MS_PER_UNIT."""
    if not theirs[:1] == ours[:1] == b":" or b":-" in (theirs[:2], ours[:2]):
        return theirs == ours  # -1 and -2 are not times
    unit = MS_PER_UNIT[name]
    latest = DEADLINE_MAX_MS - (int(time.time() * 1000) if name.endswith("TTL") else 0)
    return abs(min(int(theirs[1:]) * unit, latest) - int(ours[1:]) * unit) < LAG_MS + unit


def same_in_pages(name, theirs, ours):
    """A hash with pages has no order, and its HSCAN has a cursor."""
    if name == "HSCAN":
        (_, whole), (cursor, page) = comparable([name], theirs), comparable([name], ours)
        return page == whole if cursor == b"$1\r\n0\r\n" else set(page) <= set(whole)
    if name in ("HGETALL", "HKEYS", "HVALS"):
        return comparable([name], theirs) == comparable([name], ours)
    return (name, theirs, ours) == ("OBJECT", b"$8\r\nlistpack\r\n", b"$9\r\nhashtable\r\n")


def same(args, theirs, ours, queued=()):
    """`queued`: the commands that an EXEC runs."""
    name = args[0].upper()
    if name == "WAIT" and theirs == b":0\r\n":  # this Redis has no replicas
        return ours in (theirs, b":%d\r\n" % resp_ends.replicas)
    if theirs == ours:
        return True
    if name in MS_PER_UNIT:
        return same_time(name, theirs, ours)
    if not theirs[:1] == ours[:1] != b"-":
        return False
    if name == "EXEC":
        (their_head, their_parts), (our_head, our_parts) = split_array(theirs), split_array(ours)
        return their_head == our_head == b"*%d\r\n" % len(queued) and all(map(same, queued, their_parts, our_parts))
    return (resp_ends.TINY_PAGES or len(theirs) > FLAT_MAX) and same_in_pages(name, theirs, ours)


def check(args, theirs, ours, context=(), queued=()):
    assert same(args, theirs, ours, queued), \
        f"{args!r}\n redis:    {theirs!r}\n slipring: {ours!r}\n after: {context!r}"
