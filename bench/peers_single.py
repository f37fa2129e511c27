"""The rows of `bench/run peers` that compare single servers: rates, memory and hit ratios."""
from __future__ import annotations

import contextlib
import functools
import time
from collections.abc import Sequence
from typing import NamedTuple

from beside import in_turn
from cpu_guard import avoiding, stopped, undisturbed
from harness import BenchError
from peers_client import KEY, Exchange, repeat_exchanges
from peers_profile import Profiles
from peers_servers import CONNECTIONS, MEMCACHED, NODE, TIMEOUT_S, Figures, Lines, Server, Servers
from peers_traces import Trace
from places import SERVER_CPU

RATE_KEYS = 100
ITEMS, ITEM_VALUE_LEN = 2000000, 32
IDLE_S = 0.3
CACHE_MIB = 32
REPLAY_BATCH = 200
POLICIES = ("allkeys-lru", "allkeys-lfu")
TEXT = ", memcached text"  # ends the label of a line
# Takes a free lock, and releases its own. So every call reads and writes, in the same way for any number of clients.
LOCK_SCRIPT = """
if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end
return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])
"""


class Load(NamedTuple):
    label: str
    op: str
    value_len: int
    depth: int  # of the pipeline
    requests: int  # in one turn


def resp_rate(server: Server, load: Load, scale: float) -> float:
    count = int(load.requests * scale)
    if load.op == "EVALSHA":
        with server.resp() as client:
            digest = client.call("SCRIPT", "LOAD", LOCK_SCRIPT).split()[1].decode()
        return server.benchmark(count, load.depth, "-r", RATE_KEYS, "EVALSHA", digest, 1, "lock:__rand_int__",
                                "t" * load.value_len, 30000)
    return server.benchmark(count, load.depth, "-t", load.op, "-d", load.value_len, "-r", RATE_KEYS)


def text_rate(server: Server, load: Load, scale: float) -> float:
    """redis-benchmark cannot speak to memcached, so the node and memcached are compared with a client of our own."""
    pipelines, value = max(int(load.requests * scale) // load.depth, CONNECTIONS), b"v" * load.value_len
    with contextlib.ExitStack() as stack:
        exchanges = []
        for i in range(CONNECTIONS):
            client = server.text()
            stack.enter_context(client)
            keys = [KEY % ((i * load.depth + k) % RATE_KEYS) for k in range(load.depth)]
            exchanges.append(Exchange(client, load.op, keys, value))
        seconds = repeat_exchanges(exchanges, pipelines, TIMEOUT_S)
    return pipelines * load.depth / seconds


def load_rates(servers: Sequence[Server], load: Load, scale: float, turns: int, profiles: Profiles | None) -> Lines:
    by_product = {server.product: server for server in servers}
    lines: Lines = {}
    if load.op == "GET":
        for server in servers:
            with server.client() as client:
                client.store(RATE_KEYS, load.value_len)
    protocols = [(load.label, resp_rate, [name for name in by_product if name != MEMCACHED])]
    if load.op != "EVALSHA":
        protocols.append((load.label + TEXT, text_rate, [NODE, MEMCACHED]))
    for label, rate, products in protocols:
        lines[label] = {product: [] for product in products}
        for turn in range(turns):
            for product in in_turn(products, turn):
                server = by_product[product]
                measure = functools.partial(rate, server, load, scale)
                pids = [server.pid, server.relay] if server.relay else [server.pid]
                with stopped([other.pid for other in servers if other is not server]):
                    lines[label][product].append(undisturbed(product, pids, {SERVER_CPU}, measure))
                    if profiles and rate is resp_rate and turn == turns - 1:
                        with avoiding({SERVER_CPU}):
                            profiles.take(label, product, [server.pid], measure)
    return lines


def rates(servers: Servers, loads: dict[str, Load], scale: float, turns: int,
          profiles: Profiles | None) -> dict[str, Lines]:
    """Requests per second. The measured server has one CPU, its client has another, and the others are stopped."""
    with servers.one_of_each({"memory": "1G"}, 1024) as started:
        return {row: load_rates(started, load, scale, turns, profiles) for row, load in loads.items()}


def resident_mib(server: Server, count: int) -> tuple[float, float]:
    """Of the whole process: when it is idle, and when it holds so many items."""
    time.sleep(IDLE_S)
    idle = server.resident_mib()
    with server.client() as client:
        client.store(count, ITEM_VALUE_LEN)
        if (held := client.item_count()) != count:
            raise BenchError(f"{server.product} holds only {held} of {count} items")
    return idle, server.resident_mib()


def memory(servers: Servers, scale: float) -> Lines:
    """The peers stand beside both tables."""
    count = max(1, int(ITEMS * scale))
    settings = {"memory": "256M", "expected_item_size": str(len(KEY % 0) + ITEM_VALUE_LEN)}
    peers = {}
    for product in (*servers.like_redis, MEMCACHED):
        with servers.peer(product, *("-m", 1024) * (product == MEMCACHED)) as server:
            peers[product] = resident_mib(server, count)
    lines: Lines = {}
    sizings: dict[str, dict[str, str]] = {"compact": {}, "rte_hash": {"items_max": str(ITEMS)}}  # that does not grow
    for table, sizing in sizings.items():
        sizes = dict(peers)
        for product in servers.builds:
            with servers.node({**settings, **sizing, "table": table}, product) as server:
                sizes[product] = resident_mib(server, count)
        for i, when in ((1, f"with {count} items of 16 + {ITEM_VALUE_LEN} B"), (0, "when idle")):
            lines[f"MiB resident {when}, {table}"] = {product: [both[i]] for product, both in sizes.items()}
    return lines


def replay(servers: Sequence[Server], trace: Trace) -> list[float]:
    """Returns each server's hits in per cent. A key that misses is stored, as an application does with a cache.

    All servers get each batch together. Their clocks then advance alike, which matters because eviction in Valkey,
    Redis and memcached depends on time. A key that occurs twice in a batch misses at most once.
    """
    value, misses = b"v" * trace.value_len, [0] * len(servers)
    missed: list[dict[bytes, None]] = [{} for _ in servers]  # of the previous batch, in order
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(server.client()) for server in servers]
        for first in range(0, len(trace.keys), REPLAY_BATCH):
            keys = [b"%016d" % (key % 10**16) for key in trace.keys[first:first + REPLAY_BATCH]]
            for client, absent in zip(clients, missed):
                client.connection.sendall(client.sets(absent, value) + client.multiget(keys))
            for i, client in enumerate(clients):
                missed[i] = dict.fromkeys(client.receive_misses(len(missed[i]), keys, value))
                misses[i] += len(missed[i])
    return [100 * (1 - count / len(trace.keys)) for count in misses]


def hits(servers: Servers, traces: Sequence[Trace]) -> Lines:
    """Every trace starts with new servers. For Valkey and Redis the better of LRU and LFU counts."""
    variants = [("--maxmemory", f"{CACHE_MIB}mb", "--maxmemory-policy", policy) for policy in POLICIES]
    lines: Lines = {}
    for trace in traces:
        settings = {"memory": f"{CACHE_MIB}M", "expected_item_size": str(16 + trace.value_len), "table": "compact"}
        best: Figures = {}
        with servers.one_of_each(settings, CACHE_MIB, *variants) as started:
            for server, percent in zip(started, replay(started, trace)):
                best[server.product] = max(best.get(server.product, []), [percent])
        lines[f"% hits in {CACHE_MIB} MiB, {trace.name}, {trace.value_len} B"] = best
    return lines
