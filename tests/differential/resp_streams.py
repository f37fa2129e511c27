"""Sends a stream of commands to Redis and to a node, and compares every reply, also within transactions."""
import contextlib

import resp_ends
from resp_replies import check

PIPELINE = 40
OK, QUEUED, ABORTED = b"+OK\r\n", b"+QUEUED\r\n", b"*-1\r\n"


def watch_ends(name, reply):
    return name == "EXEC" and b"without MULTI" not in reply or name in ("DISCARD", "UNWATCH") and reply == OK or \
        reply == b"+RESET\r\n"


def only_missing_keys_changed(pair, stream):
    """Whether watch-missing in resp_deviations.py explains why Redis aborted the EXEC that ends the stream.

    The stream runs on Redis again. Each watched key is also watched by a connection of its own, which shows whether
    the key has changed.
    """
    start_afresh(pair)
    watchers = {}  # (database, key): (connection, whether the key existed)
    with contextlib.ExitStack() as connections:
        for args in stream[:-1]:
            name, reply = args[0].upper(), pair.redis.ask(*args)
            if watch_ends(name, reply):
                watchers.clear()
            if name != "WATCH" or reply != OK:
                continue
            database = pair.redis.ask("CLIENT", "INFO").split(b" db=")[1].split()[0]
            for key in {*args[1:]} - {key for where, key in watchers if where == database}:
                end = connections.enter_context(contextlib.closing(resp_ends.End(pair.redis_address)))
                watchers[database, key] = end, end.ask_all([["SELECT", database], ["WATCH", key], ["EXISTS", key]])[-1]
        changed = [(before, end.ask("EXISTS", key)) for (_, key), (end, before) in watchers.items()
                   if end.ask_all([["MULTI"], ["EXEC"]])[-1] == ABORTED]
    return set(changed) == {(b":0\r\n", b":0\r\n")}


def start_afresh(pair):
    pair.renew()
    pair.both("FLUSHALL")


def is_refused_for_slots(pair, name, ours, queued, watches):
    """With resp.non_atomic: plain, only what depends on a condition may be refused."""
    if name == "EXEC" and watches and (ours.startswith(b"-CROSSSLOT") or b"a flush cannot be atomic" in ours):
        return pair.has_slots if ours.startswith(b"-CROSSSLOT") else pair.is_flush_beyond_scope
    names = [args[0].upper() for args in queued] if name == "EXEC" else [name]
    return "MSETNX" in names and b"-CROSSSLOT" in ours and pair.has_slots


def compare_until_deviation(pair, stream):
    """Returns how many commands were compared: all, or those up to one that only one end has executed."""
    queued, watches = [], False
    for start in range(0, len(stream), PIPELINE):
        part = stream[start:start + PIPELINE]
        for at, (args, theirs, ours) in enumerate(zip(part, pair.redis.ask_all(part), pair.node.ask_all(part)), start):
            name = args[0].upper()
            if name == "EXEC" and theirs == ABORTED != ours and only_missing_keys_changed(pair, stream[:at + 1]):
                assert ours.startswith(b"*%d\r\n" % len(queued)), ours
                return at + 1
            if is_refused_for_slots(pair, name, ours, queued, watches):
                return at + 1
            watches = (watches or (name, theirs) == ("WATCH", OK)) and not watch_ends(name, theirs)
            check(args, theirs, ours, stream[max(0, at - 12):at], queued)
            if name == "MULTI" and theirs == OK:
                queued = []
            elif theirs == QUEUED:
                queued.append(args)
    return len(stream)


def compare_stream(pair, stream):
    """After a deviation the two ends hold different data, so both are emptied for the rest of the stream."""
    while stream:
        start_afresh(pair)
        stream = stream[compare_until_deviation(pair, stream):]
