"""The rows of `bench/run peers` in which all servers promise the same: a write is answered when both replicas have it.

A Valkey or Redis client gets that by ending each pipeline with WAIT 2, which redis-benchmark cannot do. So a client of
our own keeps one pipeline in flight on each connection, and checks every reply.
"""
from __future__ import annotations

import contextlib
import functools
import itertools
import random
import selectors
import time
from collections.abc import Iterator
from typing import NamedTuple

from beside import in_turn
from harness import BenchError
from peers_client import RespClient, command
from peers_replicated import RATE_KEYS, Copies, RedisCopies, guarded
from peers_servers import CONNECTIONS, TIMEOUT_S, Lines

MEMBERS, MEMBERS_PER_COMMAND = 100000, 500
DISTINCT_BYTES = 8 << 20  # of the pipelines that are composed in advance


class Writes(NamedTuple):
    label: str
    value_len: int  # 0: new scores for the members of one sorted set
    depth: int
    requests: int
    any_key: bool = False


def fill(group: Copies, members: int) -> None:
    with group.entry.resp() as client:
        for first in range(0, members, MEMBERS_PER_COMMAND):
            pairs = ((i, f"m{i}") for i in range(first, min(members, first + MEMBERS_PER_COMMAND)))
            client.call("ZADD", f"{{{group.local_tag()}}}set", *itertools.chain.from_iterable(pairs))
    group.await_sync()


def pipelines(group: Copies, writes: Writes, members: int) -> tuple[list[bytes], bytes]:
    """Returns the pipelines, and the reply that each one must get."""
    dice, prefix = random.Random(1), "key:" if writes.any_key else f"{{{group.local_tag()}}}"

    def write() -> bytes:
        if writes.value_len:
            return command("SET", f"{prefix}{dice.randrange(RATE_KEYS):012}", b"v" * writes.value_len)
        return command("ZADD", f"{prefix}set", dice.randrange(members), f"m{dice.randrange(members)}")
    wait, waited = (command("WAIT", 2, 0), b":2\r\n") if isinstance(group, RedisCopies) else (b"", b"")
    count = 1 + min(writes.requests, DISTINCT_BYTES // (writes.value_len + 100)) // writes.depth
    reply = RespClient.stored if writes.value_len else b":0\r\n"
    return [b"".join(write() for _ in range(writes.depth)) + wait for _ in range(count)], reply * writes.depth + waited


def pipelines_per_s(group: Copies, work: Iterator[bytes], reply: bytes, count: int) -> float:
    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
        clients = [stack.enter_context(group.entry.resp()) for _ in range(CONNECTIONS)]
        awaited, unsent, begun = dict.fromkeys(clients, reply), count - CONNECTIONS, time.monotonic()
        for client in clients:
            selector.register(client.connection, selectors.EVENT_READ, client)
            client.connection.sendall(next(work))
        while awaited:
            if not (events := selector.select(TIMEOUT_S)):
                raise BenchError(f"no reply from {group.entry.product}")
            for client in (key.data for key, _ in events):
                rest, got = awaited.pop(client), client.connection.recv(len(reply))
                if not got or not rest.startswith(got):
                    raise client.unexpected(got)
                if got != rest:
                    awaited[client] = rest[len(got):]
                elif unsent > 0:
                    client.connection.sendall(next(work))
                    awaited[client], unsent = reply, unsent - 1
        took = time.monotonic() - begun
    return count / took


def rates_of(groups: dict[str, Copies], writes: Writes, size: float, length: float, turns: int) -> Lines:
    members, count = max(1, int(MEMBERS * size)), max(CONNECTIONS, int(writes.requests * length) // writes.depth)
    rates: dict[str, list[float]] = {product: [] for product in groups}
    measures = {}
    for product, group in groups.items():
        if not writes.value_len:
            fill(group, members)
        work, reply = pipelines(group, writes, members)
        measures[product] = functools.partial(pipelines_per_s, group, itertools.cycle(work), reply, count)
    for turn in range(turns):
        for product in in_turn(list(groups), turn):
            rates[product].append(guarded(groups, product, measures[product]) * writes.depth)
    return {writes.label: rates}
