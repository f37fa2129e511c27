"""Compares reads and updates of collections of several sizes with Valkey and Redis, over loopback and without root."""
from __future__ import annotations

import contextlib
import functools
import hashlib
import random
import select
import shutil
import socket
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from beside import builds, in_turn
from blocking_part import cluster, cpu_seconds
from cpu_guard import stopped, undisturbed
from harness import BenchError, headline, median, output, read, table, wait_for
from peers_client import RespClient, command
from places import SERVER_CPU
from sockets_part import HOST, NODE, Server, free_ports, node, redis, serving

SIZES = (10, 1000, 100_000, 1_000_000)
COPIED_SIZE = 100_000  # of the large collections with three copies
MANY_KEYS = {10: 2000, 100: 200}  # of each type, by their number of elements
CONNECTIONS, DEPTH, BATCHES, FILL_BATCH = 16, 16, 8192, 1000
Address = tuple[str, int]
Words = list[object]


class Load(NamedTuple):
    """`make` gives the commands for the keys with a tag, and one element. Their replies have `lines` lines."""
    make: Callable[[str, int], list[Words]]
    lines: int
    writes: bool


def member(number: int) -> str:
    return f"m:{number:012}"


SIZE = object()  # in a command, stands for the collection's number of elements
ADD_ENTRIES = ("for i = ARGV[1], ARGV[2] - 1 do "
               "redis.call('XADD', KEYS[1], '*', 'event', 'done', 'job', string.format('m:%012d', i)) end")
FILLS: dict[str, tuple[str, Callable[[int], Words]]] = {
    "hash": ("HSET", lambda i: [member(i), f"{i:010}"]), "set": ("SADD", lambda i: [member(i)]),
    "zset": ("ZADD", lambda i: [i, member(i)]), "list": ("RPUSH", lambda i: [member(i)])}
KINDS = (*FILLS, "stream")


def add_entry(key: str, length: object, number: int) -> Words:
    return ["XADD", key, "MAXLEN", "~", length, "*", "event", "done", "job", member(number)]


LOADS = {
    "HGET": Load(lambda tag, i: [["HGET", tag + "hash", member(i)]], 2, False),
    "HSET": Load(lambda tag, i: [["HSET", tag + "hash", member(i), f"{random.randrange(10 ** 10):010}"]], 1, True),
    "SISMEMBER": Load(lambda tag, i: [["SISMEMBER", tag + "set", member(i)]], 1, False),
    "SREM, SADD": Load(lambda tag, i: [["SREM", tag + "set", member(i)], ["SADD", tag + "set", member(i)]], 2, True),
    "ZSCORE": Load(lambda tag, i: [["ZSCORE", tag + "zset", member(i)]], 2, False),
    "ZRANGE of 10": Load(lambda tag, _: [["ZRANGE", tag + "zset", 0, 9, "WITHSCORES"]], 41, False),
    "ZADD": Load(lambda tag, i: [["ZADD", tag + "zset", random.randrange(100_000), member(i)]], 1, True),
    "ZINCRBY": Load(lambda tag, i: [["ZINCRBY", tag + "zset", random.randint(-1000, 1000), member(i)]], 2, True),
    "LINDEX": Load(lambda tag, i: [["LINDEX", tag + "list", i]], 2, False),
    "RPUSH, LPOP": Load(lambda tag, i: [["RPUSH", tag + "list", member(i)], ["LPOP", tag + "list"]], 3, True),
    "XADD MAXLEN ~": Load(lambda tag, i: [add_entry(tag + "stream", SIZE, i)], 2, True),
    "XRANGE of 10": Load(lambda tag, _: [["XRANGE", tag + "stream", "-", "+", "COUNT", 10]], 121, False),
    # An XACK would need the id. The stream is long enough for the entries of all pipelines.
    "XADD, XREADGROUP": Load(lambda tag, i: [add_entry(tag + "jobs", CONNECTIONS * DEPTH, i), [
        "XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "NOACK", "STREAMS", tag + "jobs", ">"]], 19, True)}
LOCK = ("if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end "
        "return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])")
LOCK_DIGEST = hashlib.sha1(LOCK.encode(), usedforsecurity=False).hexdigest()
# These run only on many small keys.
EVERYDAY_LOADS = {
    "INCR": Load(lambda tag, _: [["INCR", tag + "count"]], 1, True),
    "lock script": Load(lambda tag, _: [["EVALSHA", LOCK_DIGEST, 1, tag + "lock", "owner", 300_000]], 1, True),
    "mixed pipeline": Load(lambda tag, i: [["SET", tag + "text", "v" * 64], ["SISMEMBER", tag + "set", member(i)],
                                           ["GET", tag + "text"], ["ZINCRBY", tag + "zset", 1, member(i)]], 6, True),
    "MULTI of 3": Load(lambda tag, i: [["MULTI"], ["INCR", tag + "count"], ["HSET", tag + "hash", member(i), "0" * 10],
                                       ["EXPIRE", tag + "count", 100_000], ["EXEC"]], 8, True)}

# With copies. They stay operations, so that replicas need no reply for a retry.
COUNTER_LOADS = {"INCR": EVERYDAY_LOADS["INCR"],
                 "EXPIRE": Load(lambda tag, _: [["EXPIRE", tag + "hash", random.randrange(10 ** 5, 10 ** 6)]], 1, True)}


class Batches(NamedTuple):
    """Pipelines, each of as many commands, whose replies have as many lines."""
    texts: list[bytes]
    commands: int
    lines: int


class Target(NamedTuple):
    address: Address
    pids: list[int]


class Result(NamedTuple):
    rate: float
    cpu_us: float  # of all the target's processes


def connect(address: Address) -> RespClient:
    return RespClient(str(address), socket.create_connection(address, 60))


def resident_bytes(pid: int) -> int:
    return int(read(f"/proc/{pid}/statm").split()[1]) * 4096


def grow(client: RespClient, tag: str, kind: str, first: int, end: int) -> None:
    if kind in FILLS:
        name, element = FILLS[kind]
        client.call(name, tag + kind, *(word for i in range(first, end) for word in element(i)))
        return
    client.call("EVAL", ADD_ENTRIES, 1, tag + kind, first, end)
    client.ask("XGROUP", "CREATE", tag + "jobs", "g", "$", "MKSTREAM")  # it may exist


def fill(target: Target, size: int, grown_from: int) -> dict[str, float]:
    """Grows one collection of each type. Returns the resident bytes that each new element has cost."""
    costs = {}
    with connect(target.address) as client:
        for kind in KINDS:
            before = resident_bytes(target.pids[0])
            for first in range(grown_from, size, FILL_BATCH):
                grow(client, "{c}", kind, first, min(first + FILL_BATCH, size))
            time.sleep(1.5 if size == SIZES[-1] else 0)  # for servers to return what they have freed
            costs[kind] = (resident_bytes(target.pids[0]) - before) / (size - grown_from)
    return costs


def fill_many(target: Target, tags: list[str], size: int) -> None:
    with connect(target.address) as client:
        client.call("SCRIPT", "LOAD", LOCK)
        for tag in tags:
            for kind in KINDS:
                grow(client, tag, kind, 0, size)


def prepare(load: Load, tags: list[str], size: int, seconds: float) -> Batches:
    each = len(load.make("", 0))
    elements = DEPTH // each
    texts = [b"".join(command(*(size if word is SIZE else word for word in words)) for _ in range(elements)
                      for words in load.make(random.choice(tags), random.randrange(size)))
             for _ in range(max(CONNECTIONS, int(BATCHES * min(seconds, 1))))]
    return Batches(texts, elements * each, elements * load.lines)


def drive(target: Target, batches: Batches, seconds: float) -> Result:
    with contextlib.ExitStack() as stack:
        left = {stack.enter_context(socket.create_connection(target.address, 60)): 0 for _ in range(CONNECTIONS)}
        ready, sent, began, cpu = list(left), 0, time.monotonic(), sum(map(cpu_seconds, target.pids))
        while True:
            for connection in ready if sent < CONNECTIONS or time.monotonic() < began + seconds else ():
                connection.sendall(batches.texts[sent % len(batches.texts)])
                left[connection], sent = batches.lines, sent + 1
            if not any(left.values()):
                break
            ready = []
            for connection in select.select(list(left), [], [], 60)[0]:
                reply = connection.recv(1 << 16)
                if not reply or any(error in reply for error in (b"-ERR", b"-OOM", b"-TRYAGAIN", b"-NOSCRIPT")):
                    raise BenchError(f"{target.address}: {reply[:200]!r}")
                left[connection] -= reply.count(b"\n")
                ready += [connection] * (left[connection] == 0)
        took, cpu = time.monotonic() - began, sum(map(cpu_seconds, target.pids)) - cpu
    return Result(sent * batches.commands / took, cpu * 1e6 / (sent * batches.commands))


def measure(targets: dict[str, Target], args: Namespace, load: Load, size: int,
            tags: list[str] | None = None) -> dict[str, Result]:
    """The medians of the turns."""
    batches = prepare(load, tags or ["{c}"], size, args.seconds)
    results: dict[str, list[Result]] = {name: [] for name in targets}
    for turn in range(args.repeat):
        for name in in_turn(list(targets), turn):
            with stopped([pid for other in targets.values() if other is not targets[name] for pid in other.pids]):
                results[name].append(undisturbed(name, targets[name].pids, {SERVER_CPU}, functools.partial(
                    drive, targets[name], batches, args.seconds)))
    return {name: Result(*map(median, zip(*turns))) for name, turns in results.items()}


@contextlib.contextmanager
def single_servers(args: Namespace, peers: list[str]) -> Iterator[dict[str, Target]]:
    with contextlib.ExitStack() as stack:
        servers = {NODE: stack.enter_context(node(builds(args)[0], "--memory=1G")),
                   **{name: stack.enter_context(redis(name)) for name in peers}}
        yield {name: Target((HOST, server.ports["RESP"]), [server.pid]) for name, server in servers.items()}


def key_count(args: Namespace, size: int) -> int:
    return MANY_KEYS[size] if args.seconds >= 0.1 else MANY_KEYS[size] // 20


def many_keys(args: Namespace, peers: list[str]) -> dict[str, Any]:
    """The client may be the limit of these rates, so the CPU times are compared too."""
    rows = [[f"many keys: commands/s, {DEPTH} deep", NODE, *peers, "relative to the fastest peer", "by CPU time"]]
    runs: dict[str, dict[str, Result]] = {}
    with single_servers(args, peers) as targets:
        for size in MANY_KEYS:
            tags = [f"{{{size}:{number}}}" for number in range(key_count(args, size))]
            for target in targets.values():
                fill_many(target, tags, size)
            for label, load in {**LOADS, **EVERYDAY_LOADS}.items():
                if label in ("INCR", "lock script") and size > min(MANY_KEYS):
                    continue
                name = f"{label}, {size} elements each"
                runs[name] = measure(targets, args, load, size, tags)
                ours, *theirs = runs[name].values()
                rows.append([name, *(f"{result.rate:.0f}" for result in (ours, *theirs)),
                             f"{ours.rate / max(result.rate for result in theirs):.2f}",
                             f"{min(result.cpu_us for result in theirs) / max(ours.cpu_us, 0.01):.2f}"])
    table(rows)
    return {"many_keys": runs}


def cost_of_size(target: Target, args: Namespace, load: Load, size: int) -> float:
    """CPU time relative to the smallest size. The two take turns, because the machine's speed changes."""
    fill_many(target, ["{small}"], SIZES[0])
    large, small = prepare(load, ["{c}"], size, args.seconds), prepare(load, ["{small}"], SIZES[0], args.seconds)
    ratio = median([drive(target, large, args.seconds).cpu_us / max(drive(target, small, args.seconds).cpu_us, 0.01)
                    for _ in range(2 * args.repeat)])
    with connect(target.address) as client:
        client.call("DEL", *("{small}" + kind for kind in KINDS))
    return float(ratio)


def one_copy(args: Namespace, peers: list[str], sizes: list[int]) -> dict[str, Any]:
    rows = [[f"requests/s, {DEPTH} deep", NODE, *peers, "relative to the fastest peer", "node's CPU us"]]
    runs: dict[str, dict[str, Result]] = {}
    with single_servers(args, peers) as targets:
        for smaller, size in zip([0, *sizes], sizes):
            memory = {name: fill(target, size, smaller) for name, target in targets.items()}
            for label, load in LOADS.items():
                results = runs[f"{label}, {size} elements"] = measure(targets, args, load, size)
                rates = [result.rate for result in results.values()]
                rows.append([f"{label}, {size} elements", *(f"{rate:.0f}" for rate in rates),
                             f"{rates[0] / max(rates[1:]):.2f}", f"{results[NODE].cpu_us:.2f}"])
        growth = {label: cost_of_size(targets[NODE], args, load, sizes[-1])
                  for label, load in LOADS.items() if load.writes}
    table(rows)
    table([["resident bytes per element", *memory], *([kind, *(f"{costs[kind]:.0f}" for costs in memory.values())]
                                                      for kind in KINDS)])
    for label, ratio in growth.items():
        headline(f"{label}: CPU time among {sizes[-1]} elements, relative to {SIZES[0]}", ratio)
    return {"one_copy": runs, "memory": memory, "growth": growth}


@contextlib.contextmanager
def replicated_peer(name: str, has_log: bool) -> Iterator[Target]:
    """A primary with two replicas. Unlike a leader here, it answers without waiting for them."""
    def start(*options: object) -> Server:
        ports, folder = free_ports("RESP"), stack.enter_context(tempfile.TemporaryDirectory())
        return stack.enter_context(serving([
            name, "--bind", HOST, "--port", ports["RESP"], "--save", "", "--dir", folder, "--appendonly",
            "yes" if has_log else "no", "--auto-aof-rewrite-percentage", 0, *options], ports))

    with contextlib.ExitStack() as stack:
        primary = start("--repl-diskless-sync-delay", 0)
        address = (HOST, primary.ports["RESP"])
        replicas = [start("--repl-diskless-load", "swapdb", "--replicaof", *address) for _ in range(2)]
        with connect(address) as client:
            wait_for(lambda: client.ask("INFO", "replication").count(b"state=online") == 2, 60, "two replicas")
        yield Target(address, [server.pid for server in (primary, *replicas)])


@contextlib.contextmanager
def replicated_node(build: str, has_log: bool) -> Iterator[Target]:
    """The leader of the collections' slot."""
    flags = ["--memory=1G", *["--persistence.mode=batch"] * has_log]
    with cluster(build, *flags) as ((host, port), pids), connect((host, port)) as client:
        slot = int(client.call("CLUSTER", "KEYSLOT", "{c}")[1:])
        client.call("SET", "{c}", "")

        def leads(address: Address) -> bool:
            with connect(address) as other:
                return other.call("CLUSTER", "COUNTKEYSINSLOT", slot) == b":1\r\n"
        yield Target(next(filter(leads, ((host, port + n) for n in range(len(pids))))), pids)


def measure_copies(targets: dict[str, Target], args: Namespace, batches: Batches) -> dict[str, Result]:
    """The idle system keeps running, because a cluster that is stopped would start a failover."""
    pids = [pid for target in targets.values() for pid in target.pids]
    results: dict[str, list[Result]] = {name: [] for name in targets}
    for turn in range(args.repeat):
        for name in in_turn(list(targets), turn):
            results[name].append(undisturbed(name, pids, {SERVER_CPU}, functools.partial(
                drive, targets[name], batches, args.seconds)))
            if name != NODE:  # replicas that lag must not catch up during the node's turn
                with connect(targets[name].address) as client:
                    client.call("SET", "{c}", "")
                    client.call("WAIT", 2, 0)
    return {name: Result(*map(median, zip(*turns))) for name, turns in results.items()}


def three_copies(args: Namespace, peer: str, large: int, has_log: bool) -> dict[str, Any]:
    """All three processes of a system share one CPU, so a rate counts the work of the replicas too."""
    setup = "three copies and logs" if has_log else "three copies"
    runs: dict[str, dict[str, Result]] = {}
    with replicated_node(builds(args)[0], has_log) as ours, replicated_peer(peer, has_log) as theirs:
        targets = {NODE: ours, peer: theirs}
        for size in (*MANY_KEYS, large):
            tags = [f"{{c}}{size}:{number}" for number in range(key_count(args, size))] if size in MANY_KEYS else []
            for target in targets.values():
                if tags:
                    fill_many(target, tags, size)
                else:
                    fill(target, size, 0)
            runs.update((f"{label}, {size} elements, {setup}",
                         measure_copies(targets, args, prepare(load, tags or ["{c}"], size, args.seconds)))
                        for label, load in {**LOADS, **(COUNTER_LOADS if size == min(MANY_KEYS) else {})}.items()
                        if load.writes)
    table([[f"commands/s, {DEPTH} deep", NODE, peer, "ratio", "by CPU time"],
           *([label, f"{run[NODE].rate:.0f}", f"{run[peer].rate:.0f}", f"{run[NODE].rate / run[peer].rate:.2f}",
              f"{run[peer].cpu_us / max(run[NODE].cpu_us, 0.01):.2f}"] for label, run in runs.items())])
    return {setup.replace(" ", "_"): runs}


def part_collections(args: Namespace) -> dict[str, Any]:
    """A run of less than a tenth of a second only tries the benchmark out, with smaller collections."""
    peers = [name for name in ("valkey-server", "redis-server") if shutil.which(name)]
    if not peers:
        raise BenchError("redis-server is not on PATH: run `scripts/deps`")
    sizes = list(SIZES if args.seconds >= 0.1 else SIZES[:2])
    return {**many_keys(args, peers), **one_copy(args, peers, sizes),
            **three_copies(args, peers[0], min(sizes[-1], COPIED_SIZE), has_log=False),
            **three_copies(args, peers[0], min(sizes[-1], COPIED_SIZE), has_log=True),
            "versions": {name: output(name, "--version") for name in peers}}
