"""The rows of `bench/run peers` for pub/sub: one publisher, and subscribers that check every message."""
from __future__ import annotations

import contextlib
import functools
import time
from collections.abc import Sequence
from typing import NamedTuple

from beside import in_turn
from cpu_guard import stopped, undisturbed
from peers_client import RespClient, command
from peers_servers import MEMCACHED, Lines, Server, Servers
from places import SERVER_CPU

CHANNEL, PAYLOAD = "news", "m" * 64
SUBSCRIBE_BATCH = 1000


class Audience(NamedTuple):
    label: str
    subscribers: int
    other_channels: int
    depth: int     # of the publisher's pipeline
    messages: int  # in one turn


def expect(client: RespClient, reply: bytes) -> None:
    """Reads no further than `reply` reaches."""
    received = b""
    while len(received) < len(reply) and (more := client.connection.recv(len(reply) - len(received))):
        received += more
    if received != reply:
        raise client.unexpected(received)


def subscribe(client: RespClient, channels: Sequence[str]) -> None:
    for first in range(0, len(channels), SUBSCRIBE_BATCH):
        part = channels[first:first + SUBSCRIBE_BATCH]
        client.connection.sendall(command("SUBSCRIBE", *part))
        client.receive(b":%d\r\n" % (first + len(part)))


def publish(publisher: RespClient, subscribers: Sequence[RespClient], depth: int, pipelines: int) -> float:
    """Messages per second. The server has the next pipeline while the subscribers read the last one."""
    request, delivered = (command(verb, CHANNEL, PAYLOAD) * depth for verb in ("PUBLISH", "message"))
    begun = time.monotonic()
    publisher.connection.sendall(request)
    for left in reversed(range(pipelines)):
        expect(publisher, b":%d\r\n" % len(subscribers) * depth)
        if left:
            publisher.connection.sendall(request)
        for subscriber in subscribers:
            expect(subscriber, delivered)
    return pipelines * depth / (time.monotonic() - begun)


def rate_of(server: Server, audience: Audience, scale: float) -> float:
    with contextlib.ExitStack() as stack:
        publisher, other, *subscribers = (stack.enter_context(server.resp()) for _ in range(2 + audience.subscribers))
        subscribe(other, [f"other:{number}" for number in range(audience.other_channels)])
        for subscriber in subscribers:
            subscribe(subscriber, [CHANNEL])
        rate: float = undisturbed(server.product, [server.pid], {SERVER_CPU}, functools.partial(
            publish, publisher, subscribers, audience.depth, max(2, int(audience.messages * scale) // audience.depth)))
        for client in (other, *subscribers):
            client.call("RESET")  # so that the next turn does not count them
    return rate


def rates(servers: Servers, rows: dict[str, list[Audience]], scale: float, turns: int) -> dict[str, Lines]:
    results: dict[str, Lines] = {row: {audience.label: {} for audience in lines} for row, lines in rows.items()}
    with servers.one_of_each({"memory": "1G"}, 64) as started:
        measured = {server.product: server for server in started if server.product != MEMCACHED}
        for turn in range(turns):
            for row, audience in ((row, audience) for row, lines in rows.items() for audience in lines):
                for server in (measured[product] for product in in_turn(list(measured), turn)):
                    with stopped([other.pid for other in started if other is not server]):
                        figures = results[row][audience.label]
                        figures.setdefault(server.product, []).append(rate_of(server, audience, scale))
    return results
