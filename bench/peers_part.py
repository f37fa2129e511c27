"""bench/run peers: a node beside Valkey, Redis and memcached."""
from __future__ import annotations

import argparse
from collections.abc import Iterator
from typing import Any

import peers_cables
import peers_large
import peers_promises
import peers_pubsub
import peers_replicated
import peers_single
import peers_traces
from beside import builds
from harness import BenchError, median, output, table
from peers_profile import Profiles
from peers_promises import Writes
from peers_pubsub import Audience
from peers_servers import (BESIDE, MEMCACHED, NODE, PROGRAMS, VALKEY, Figures, Lines, Servers,
                           installed_peers, lab_of)
from peers_single import Load
from peers_vhost import VhostServers

TURNS = 3
SMOKE_SCALE = 0.01
SMOKE_SETTINGS = {"cluster.lease_time": "500ms"}  # a busy machine must not cost a leader its lease
SINGLE_LOADS = {"get-1k": Load("GET/s of 1 kB, 16 deep", "GET", 1000, 16, 100000),
                "get-100k": Load("GET/s of 100 kB", "GET", 100000, 1, 1500),
                "get-1m": Load("GET/s of 1 MB", "GET", 1000000, 1, 160),
                "set-100k": Load("SET/s of 100 kB", "SET", 100000, 1, 1500),
                "set-1m": Load("SET/s of 1 MB", "SET", 1000000, 1, 160),
                "lock": Load("lock scripts/s", "EVALSHA", 16, 1, 40000),
                "lock-16": Load("lock scripts/s, 16 deep", "EVALSHA", 16, 16, 200000)}
LARGE_LOADS = {"get-16m": Load("MB/s in GETs of 16 MB", "GET", 16000000, 1, 60),
               "set-16m": Load("MB/s in SETs of 16 MB", "SET", 16000000, 1, 60)}
AUDIENCES = {"fanout": [Audience("PUBLISH/s to 100 subscribers, 16 deep", 100, 0, 16, 10000),
                        Audience("PUBLISH/s to 100 subscribers", 100, 0, 1, 600)],
             "channels": [Audience("PUBLISH/s to one, 256 deep, 100 000 other channels", 1, 100000, 256, 500000),
                          Audience("PUBLISH/s to one, 256 deep", 1, 0, 256, 500000)]}
LED_LOADS = {"copies-64": Load("SET/s of 64 B, 32 deep, three copies", "SET", 64, 32, 400000),
             "copies-1k": Load("SET/s of 1 kB, 32 deep, three copies", "SET", 1000, 32, 100000),
             "copies-16k": Load("SET/s of 16 kB, three copies", "SET", 16000, 1, 10000)}
ANY_KEY_LOADS = {"any-get": Load("GET/s of 64 B, three copies, any key", "GET", 64, 1, 60000),
                 "any-get-64": Load("GET/s of 64 B, 32 deep, three copies, any key", "GET", 64, 32, 1000000),
                 "any-get-1k": Load("GET/s of 1 kB, 32 deep, three copies, any key", "GET", 1000, 32, 300000),
                 "any-get-16k": Load("GET/s of 16 kB, three copies, any key", "GET", 16000, 1, 20000),
                 "any-set-64": Load("SET/s of 64 B, 32 deep, three copies, any key", "SET", 64, 32, 300000)}
REPLICATED_LOADS = {**LED_LOADS, **ANY_KEY_LOADS}
PROMISED = {"wait-64": Writes("SET/s of 64 B, 16 deep, three copies, WAIT", 64, 16, 300000),
            "wait-1k": Writes("SET/s of 1 kB, 16 deep, three copies, WAIT", 1000, 16, 100000),
            "wait-16k": Writes("SET/s of 16 kB, three copies, WAIT", 16000, 1, 10000),
            "wait-zadd": Writes("ZADD/s among 100 000, 16 deep, three copies, WAIT", 0, 16, 80000),
            "wait-any-64": Writes("SET/s of 64 B, 16 deep, three copies, WAIT, any key", 64, 16, 200000, True)}
WITH_COPIES = [*REPLICATED_LOADS, *PROMISED]
ROWS = [*SINGLE_LOADS, *LARGE_LOADS, *AUDIENCES, *WITH_COPIES, "resync", "memory", "hits"]


def row_names(text: str) -> list[str]:
    for name in text.split(","):
        if name not in ROWS:
            raise argparse.ArgumentTypeError(f"no row '{name}'; there are {', '.join(ROWS)}")
    return text.split(",")


def setting(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not key or not equals:
        raise argparse.ArgumentTypeError(f"needs KEY=VALUE, not '{text}'")
    return key, value


def share(text: str) -> float:
    if not 0 < float(text) <= 1:
        raise argparse.ArgumentTypeError(f"needs a number above 0 and at most 1, not '{text}'")
    return float(text)


def add_peers_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group("options of peers")
    group.add_argument("--rows", type=row_names, default=ROWS, metavar="ROW,...",
                       help=f"measure only these of the rows {', '.join(ROWS)}")
    group.add_argument("--trace", action="append", default=[], metavar="PATH[:BYTES]",
                       help="for hits, replay this file (ARC's text or Scarab's binary format) instead of generated "
                       f"traces, with values of BYTES ({peers_traces.VALUE_LEN}); may be repeated")
    group.add_argument("--scale", type=share, metavar="SHARE",
                       help=f"use this share of all requests and items (1; with --smoke {SMOKE_SCALE}, in one turn)")
    group.add_argument("--set", type=setting, action="append", default=[], metavar="KEY=VALUE",
                       help="a setting for every Slipring node; may be repeated")
    group.add_argument("--vhost", action="store_true",
                       help="put the single node on a vhost port, and the other single servers behind an equal relay")
    group.add_argument("--sockets", action="store_true",
                       help="in the rows with three copies, run the nodes on kernel sockets instead of AF_XDP")
    group.add_argument("--cable", choices=peers_cables.CABLES, default=peers_cables.PLAIN,
                       help="for those rows, with --sockets: carry frames of 9000 bytes, or pass large ones uncut")
    group.add_argument("--profile", action="store_true",
                       help="after each rate, run one more turn under perf and print who used the CPUs")


def measure(args: argparse.Namespace, peers: list[str], profiles: Profiles | None) -> Iterator[tuple[str, Lines]]:
    """Yields each chosen row with its lines. --seconds scales the rates' turns, but not the amounts of data."""
    brief = args.smoke and not args.scale
    size, turns = (SMOKE_SCALE, 1) if brief else (args.scale or 1, max(1, min(args.repeat, TURNS)))
    length = size * args.seconds
    traces = [peers_traces.from_file(argument, size) for argument in args.trace]  # a bad file fails before the rest
    single = {row: load for row, load in SINGLE_LOADS.items() if row in args.rows}
    replicated = {row: load for row, load in REPLICATED_LOADS.items() if row in args.rows}
    promised = {row: writes for row, writes in PROMISED.items() if row in args.rows}
    if args.cable != peers_cables.PLAIN and (not args.sockets or set(args.rows) - {*WITH_COPIES, "resync"}):
        raise BenchError(f"--cable {args.cable} needs --sockets, and --rows of {', '.join(WITH_COPIES)}, resync")
    with lab_of("peers", "--empty", 4) as lab:
        peers_cables.fit(lab, 4, args.cable)
        servers = (VhostServers if args.vhost else Servers)(lab, peers, dict(args.set), builds(args))
        if single:
            yield from peers_single.rates(servers, single, length, turns, profiles).items()
        if large := {row: load for row, load in LARGE_LOADS.items() if row in args.rows}:
            yield from peers_large.rates(servers, large, length, turns, profiles).items()
        if audiences := {row: lines for row, lines in AUDIENCES.items() if row in args.rows}:
            yield from peers_pubsub.rates(servers, audiences, length, turns).items()
        if replicated or promised or "resync" in args.rows:
            settings = SMOKE_SETTINGS if args.smoke else {}
            with peers_replicated.three_copies(servers, settings, args.cable, args.sockets) as groups:
                for row, load in replicated.items():
                    yield row, peers_replicated.rates_of(groups, load, row in ANY_KEY_LOADS, length, turns, profiles)
                for row, writes in promised.items():
                    yield row, peers_promises.rates_of(groups, writes, size, length, turns)
                if "resync" in args.rows:
                    yield "resync", peers_replicated.resync(groups, size, turns)
        if "memory" in args.rows:
            yield "memory", peers_single.memory(servers, size)
        if "hits" in args.rows:
            yield "hits", peers_single.hits(servers, traces or peers_traces.generated(size))


def relative(row: str, figures: Figures, peer: str) -> float:
    ours, theirs = median(figures[NODE]), median(figures[peer])
    return float(ours - theirs if row == "hits" else ours / theirs)


def show(results: dict[str, Lines], peers: list[str]) -> None:
    rows = [["medians", NODE, *peers, *(f"to {peer}" for peer in peers)]]
    for row, lines in results.items():
        form, digits = "+.1f" if row == "hits" else ".2f", 1 if row in ("hits", "memory") else 0
        for label, figures in lines.items():
            rows.append([label,
                         *(f"{median(figures[name]):.{digits}f}" if name in figures else "-"
                           for name in (NODE, *peers)),
                         *(f"{relative(row, figures, peer):{form}}" if peer in figures else "-" for peer in peers)])
    table(rows)


def part_peers(args: argparse.Namespace) -> dict[str, Any]:
    profiles = Profiles() if args.profile else None
    peers = installed_peers()
    if VALKEY not in peers:
        print(f"  {PROGRAMS[VALKEY]} is not on PATH, so it is left out")
    results: dict[str, Lines] = {}
    try:
        for row, lines in measure(args, peers, profiles):
            results[row] = lines
    finally:  # a row that fails does not hide those before it
        if results:
            encrypted = [peers_replicated.VALKEY_TLS] * (VALKEY in peers and bool(results.keys() & WITH_COPIES))
            show(results, [*[BESIDE] * bool(args.beside), *peers, *encrypted])
        if profiles:
            profiles.show()
    return {"rows": results, "settings": dict(args.set), "vhost": args.vhost, "sockets": args.sockets,
            "cable": args.cable,
            **({"profiles": profiles.shares} if profiles else {}),
            "versions": {peer: output(PROGRAMS[peer], "-V" if peer == MEMCACHED else "--version") for peer in peers}}
