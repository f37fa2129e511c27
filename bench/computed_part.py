"""Compares fields that expire, HyperLogLogs, places, SORT and LCS with Valkey, over loopback and without root."""
from __future__ import annotations

import random
import shutil
import time
from argparse import Namespace
from typing import Any

from collections_part import Load, Target, Words, connect, measure, member, resident_bytes, single_servers
from harness import BenchError, output, table
from sockets_part import NODE

KEYS, SIZE, PLACES, SMALL_HASHES = 200, 100, 2000, 100_000
PEER = "valkey-server"


def place() -> Words:
    """Within about 20 km."""
    return [f"{13.2 + random.random() * 0.3:.6f}", f"{52.4 + random.random() * 0.2:.6f}"]


def one(*words: object) -> list[Words]:
    return [list(words)]


LOADS = {
    "HTTL, of a plain hash": Load(lambda tag, i: one("HTTL", tag + "plain", "FIELDS", 1, member(i)), 2, False),
    "HGET": Load(lambda tag, i: one("HGET", tag + "dated", member(i)), 2, False),
    "HTTL": Load(lambda tag, i: one("HTTL", tag + "dated", "FIELDS", 1, member(i)), 2, False),
    "HEXPIRE": Load(lambda tag, i: one("HEXPIRE", tag + "dated", 9000, "FIELDS", 1, member(i)), 2, True),
    "HSETEX": Load(lambda tag, i: one("HSETEX", tag + "dated", "EX", 9000, "FIELDS", 1, member(i), i), 1, True),
    "HSETEX for 20 ms": Load(lambda tag, _: one("HSETEX", tag + "dated", "PX", 20, "FIELDS", 1, random.random(), 1),
                             1, True),
    "PFADD, 100 elements": Load(lambda tag, i: one("PFADD", tag + "sparse", i), 1, True),
    "PFADD, 20,000 elements": Load(lambda tag, _: one("PFADD", tag + "dense", random.randrange(20_000)), 1, True),
    "PFADD, DEL": Load(lambda tag, i: [*(["PFADD", tag + "new", i + n] for n in range(15)), ["DEL", tag + "new"]],
                       16, True),
    "PFCOUNT": Load(lambda tag, _: one("PFCOUNT", tag + "dense"), 1, False),
    "PFCOUNT of two": Load(lambda tag, _: one("PFCOUNT", tag + "dense", tag + "sparse"), 1, False),
    "GEOADD": Load(lambda tag, i: one("GEOADD", tag + "places", *place(), member(i)), 1, True),
    "GEOPOS": Load(lambda tag, i: one("GEOPOS", tag + "places", member(i)), 6, False),
    "GEOSEARCH, nearest 10": Load(lambda tag, _: one("GEOSEARCH", tag + "places", "FROMLONLAT", *place(),
                                                     "BYRADIUS", 4, "km", "COUNT", 10), 21, False),
    "SORT": Load(lambda tag, _: one("SORT", tag + "list", "LIMIT", 0, 10), 21, False),
    "LCS": Load(lambda tag, _: one("LCS", tag + "a", tag + "b"), 2, False)}


def fill(target: Target, tags: list[str]) -> None:
    pairs = [word for i in range(SIZE) for word in (member(i), i)]
    with connect(target.address) as client:
        client.call("PFADD", "dense", *range(20_000))
        for tag in tags:
            random.seed(tag)
            client.call("HSET", tag + "plain", *pairs)
            client.call("HSETEX", tag + "dated", "EX", 9000, "FIELDS", SIZE, *pairs)
            client.call("PFADD", tag + "sparse", *range(SIZE))
            client.call("COPY", "dense", tag + "dense")
            client.call("GEOADD", tag + "places", *(word for i in range(PLACES) for word in (*place(), member(i))))
            client.call("RPUSH", tag + "list", *random.sample(range(10_000), SIZE))
            client.call("MSET", *(word for key in "ab" for word in (tag + key, random.randbytes(SIZE // 2).hex())))


def bytes_per_field(target: Target, hashes: int, fields: int) -> float:
    before, batch = resident_bytes(target.pids[0]), min(fields, 1000)
    with connect(target.address) as client:
        for first in range(0, hashes * fields, batch):
            client.call("HSETEX", f"{fields}:{first // fields}", "EX", 9000, "FIELDS", batch,
                        *(word for i in range(first, first + batch) for word in (member(i), f"{i:010}")))
    time.sleep(1.5 if hashes * fields >= SMALL_HASHES else 0)  # for servers to return what they have freed
    return (resident_bytes(target.pids[0]) - before) / (hashes * fields)


def part_computed(args: Namespace) -> dict[str, Any]:
    """A run of less than a tenth of a second only tries the benchmark out, with fewer keys."""
    if not shutil.which(PEER):
        raise BenchError(f"{PEER} is not on PATH: `scripts/deps test` installs it in build/clients")
    scale = 1 if args.seconds >= 0.1 else 20
    tags = [f"{{{number}}}" for number in range(KEYS // scale)]
    with single_servers(args, [PEER]) as targets:
        memory = {label: [bytes_per_field(target, hashes, fields) for target in targets.values()]
                  for label, hashes, fields in (("hashes of 3 fields", SMALL_HASHES // scale, 3),
                                                ("one large hash", 1, 5 * SMALL_HASHES // scale))}
        for target in targets.values():
            fill(target, tags)
        runs = {label: measure(targets, args, load, SIZE, tags) for label, load in LOADS.items()}
    table([["commands/s", NODE, PEER, "ratio", "by CPU time"],
           *([label, f"{run[NODE].rate:.0f}", f"{run[PEER].rate:.0f}", f"{run[NODE].rate / run[PEER].rate:.2f}",
              f"{run[PEER].cpu_us / max(run[NODE].cpu_us, 0.01):.2f}"] for label, run in runs.items())])
    table([["resident bytes per field that expires", NODE, PEER],
           *([label, *(f"{cost:.0f}" for cost in costs)] for label, costs in memory.items())])
    return {"runs": runs, "memory": memory, "versions": {PEER: output(PEER, "--version")}}
