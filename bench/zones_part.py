"""bench/run zones: writes of three replicated nodes that are far apart, or that lose packets.

One connection streams SETs of any key to n1, as a bulk load does. The client is in n1's namespace, so only the packets
between the nodes are delayed or lost. The nodes use kernel sockets.
"""
from __future__ import annotations

import contextlib
import itertools
import select
import socket
import time
from argparse import Namespace
from typing import Any, NamedTuple

from beside import builds, in_turn
from harness import BenchError, headline, median, table
from peers_client import KEY, RespClient
from peers_servers import BESIDE, NODE, RESP_PORT, TIMEOUT_S, lab_of, set_flags
from replication_part import await_replication

SETTINGS = {"memory": "512M", "cluster.lease_time": "500ms", "cluster.gossip_interval": "500ms"}
CHUNK_BYTES, CHUNKS = 1 << 20, 4
WARM_UP_S = 0.5  # opens the congestion windows
SMALL, LARGE = 64, 16384


class Path(NamedTuple):
    round_trip_ms: float = 0
    loss_percent: float = 0

    def label(self, value_len: int) -> str:
        if self.round_trip_ms:
            return f"SETs of {value_len} B in a round trip of {self.round_trip_ms:g} ms"
        return f"MB/s in SETs of {value_len} B, {self.loss_percent:g} % loss"

    def figure(self, sets_per_s: float, value_len: int) -> float:
        return sets_per_s * (self.round_trip_ms / 1000 if self.round_trip_ms else value_len / 1e6)


PATHS = (Path(round_trip_ms=5), Path(round_trip_ms=20), Path(), Path(loss_percent=1), Path(loss_percent=5))


def impair(lab: Any, path: Path) -> None:
    """A round trip passes the cables of two nodes, each twice. All of n1's packets pass its cable once."""
    lab("heal")
    for node in lab.nodes() if path.round_trip_ms else ():
        lab("delay", node, path.round_trip_ms / 4)
    if path.loss_percent:
        lab("loss", "n1", f"{path.loss_percent}%")
    await_replication(lab)


def stream_sets(lab: Any, value_len: int, seconds: float) -> float:
    """Returns the acknowledged SETs per second, after the warm-up."""
    with lab.socket(kind=socket.SOCK_STREAM, where="n1") as connection:
        connection.connect((lab.address("n1"), RESP_PORT))
        connection.setblocking(False)
        client, count = RespClient(NODE, connection), CHUNK_BYTES // (value_len + 50)
        keys = [KEY % number for number in range(count * CHUNKS)]
        chunks = itertools.cycle([client.sets(keys[first::CHUNKS], b"v" * value_len) for first in range(CHUNKS)])
        unsent, received, begun = memoryview(b""), 0, time.monotonic() + WARM_UP_S
        while (now := time.monotonic()) < begun + seconds:
            readable, writable, _ = select.select([connection], [connection], [], TIMEOUT_S)
            if not readable and not writable:
                raise BenchError("the node neither takes SETs nor answers them")
            if readable:
                replies = connection.recv(1 << 20)
                if not replies or replies.strip(client.stored):
                    raise client.unexpected(replies)
                received += len(replies) * (now >= begun)
            if writable:
                unsent = unsent or memoryview(next(chunks))
                unsent = unsent[connection.send(unsent):]
    return received / len(client.stored) / seconds


def part_zones(args: Namespace) -> dict[str, Any]:
    lines: dict[str, dict[str, list[float]]] = {}
    with contextlib.ExitStack() as stack:
        options = ("--cluster", "--nodes=3", "--rf=3", "--sockets", *set_flags(SETTINGS))
        labs = {product: stack.enter_context(lab_of(f"z{product[0]}", *options, build=build))
                for product, build in zip((NODE, BESIDE), builds(args))}
        for path in PATHS:
            for lab in labs.values():
                impair(lab, path)
            for value_len, turn in itertools.product((SMALL, LARGE), range(args.repeat)):
                for product in in_turn(list(labs), turn):
                    rate = stream_sets(labs[product], value_len, args.seconds)
                    lines.setdefault(path.label(value_len), {}).setdefault(product, []).append(
                        path.figure(rate, value_len))
    rows = [["one connection, medians", *labs, *["ratio"] * (len(labs) - 1)]]
    for label, figures in lines.items():
        medians = [median(figures[product]) for product in labs]
        rows.append([label, *(f"{value:.1f}" for value in medians),
                     *(f"{medians[0] / value:.2f}" for value in medians[1:])])
    table(rows)
    headline(PATHS[0].label(SMALL), median(lines[PATHS[0].label(SMALL)][NODE]))
    return {"settings": SETTINGS, "rows": lines}
