"""The rows of `bench/run peers` with three copies of each key: the rates of SETs and GETs, and resync.

A Slipring cluster acknowledges a write when all in-sync replicas have it. A Valkey or Redis primary does not wait for
its two replicas. A second Valkey encrypts its replication, as a cluster does; clients reach all in clear text. Servers
and clients share all CPUs. The idle servers keep running, because a cluster that is stopped would start a failover.
"""
from __future__ import annotations

import binascii
import contextlib
import functools
import itertools
import os
import random
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import peers_cables
from beside import in_turn
from cpu_guard import undisturbed
from harness import BenchError, wait_for
from peers_client import KEY, RespClient
from peers_profile import Profiles
from peers_servers import RESP_PORT, TIMEOUT_S, VALKEY, Lines, Server, Servers, lab_of, set_flags
from peers_single import Load
from replication_part import await_replication, leaders
from tls_part import make_certificate

VALKEY_TLS, TLS_PORT = "valkey-tls", 7999
RATE_KEYS = 10000
RESYNC_KEYS, RESYNC_VALUE_LEN = 300000, 1000
RESYNC_TIMEOUT_S = 120
BASELINE_S, READ_PAUSE_S, POLL_S = 0.6, 0.001, 0.05
RESYNC, RESYNC_BESIDE_READER = "MB/s of a full resync", "MB/s of a full resync beside a reader"
P99_BEFORE, P99_DURING = "p99 of the reader before it, us", "p99 during it, us"
# The snapshot goes from socket to socket at once. The values would compress to almost nothing, which real ones do not.
REDIS_OPTIONS = ("--repl-diskless-sync-delay", 0, "--repl-diskless-load", "swapdb", "--rdbcompression", "no",
                 "--client-output-buffer-limit", "replica 0 0 0")


class SlipringCopies:
    """Three nodes. Clients use n1, and n3 is the one that is resynchronized."""

    def __init__(self, product: str, lab: Any) -> None:
        self.lab = lab
        self.entry = Server(product, lab, lab.address("n1"), RESP_PORT, lab.pid("n1"))

    def pids(self) -> list[int]:
        return [self.lab.pid(node) for node in self.lab.nodes()]

    def await_sync(self) -> None:
        await_replication(self.lab)

    def local_tag(self) -> str:
        """A hash tag whose slot n1 leads, so that no write is forwarded."""
        owners = leaders(self.lab)
        tags = (f"t{i}" for i in itertools.count())
        return next(tag for tag in tags if owners[binascii.crc_hqx(tag.encode(), 0) % len(owners)][0] == "n1")

    def begin_resync(self) -> None:
        """Returns when the empty node has joined again, so the start of its process is not timed."""
        self.lab.kill("n3")
        wait_for(lambda: self.lab.states("n1")["n3"] == "Dead" and not self.is_synced(), TIMEOUT_S, "the loss of n3")
        self.lab("start", "n3", "--no-wait")
        wait_for(lambda: self.lab.states("n1")["n3"] == "Alive", TIMEOUT_S, "the return of n3")

    def is_synced(self) -> bool:
        return not self.lab.status("n1")["copies"]["slots_short"]


class RedisCopies:
    """A primary and two replicas, of which the last one is resynchronized."""

    def __init__(self, primary: Server, replicas: list[Server], last: RespClient) -> None:
        self.entry, self.replicas, self.last = primary, replicas, last

    def pids(self) -> list[int]:
        return [server.pid for server in (self.entry, *self.replicas)]

    def await_sync(self) -> None:
        with self.entry.resp() as client:
            client.call("SET", "sync", 1)  # WAIT covers only the writes up to this connection's last one
            wait_for(lambda: client.call("WAIT", 2, 1000) == b":2\r\n", TIMEOUT_S, f"replicas of {self.entry.product}")

    def local_tag(self) -> str:
        return "t0"

    def begin_resync(self) -> None:
        """A server that has been a primary has a new replication id, which rules out a partial resync."""
        self.last.call("REPLICAOF", "NO", "ONE")
        self.last.call("FLUSHALL")
        self.last.call("REPLICAOF", self.entry.host, self.entry.port)

    def is_synced(self) -> bool:
        return b"master_link_status:up" in self.last.call("INFO", "replication")


Copies = SlipringCopies | RedisCopies


@contextlib.contextmanager
def redis_copies(servers: Servers, product: str, is_encrypted: bool) -> Iterator[RedisCopies]:
    with contextlib.ExitStack() as stack:
        options: list[object] = [*REDIS_OPTIONS]
        if is_encrypted:
            cert, key = make_certificate(stack.enter_context(tempfile.TemporaryDirectory()))
            options += ["--tls-port", TLS_PORT, "--tls-replication", "yes", "--tls-cert-file", cert, "--tls-key-file",
                        key, "--tls-ca-cert-file", cert, "--tls-ciphersuites", "TLS_AES_256_GCM_SHA384"]
        start = functools.partial(servers.peer, product, *options, pinned=False)
        primary = stack.enter_context(start())
        source = (primary.host, TLS_PORT if is_encrypted else primary.port)
        replicas = [stack.enter_context(start("--replicaof", *source, node=node)) for node in ("n3", "n4")]
        last = replicas[-1].resp()
        with last:
            yield RedisCopies(primary, replicas, last)


@contextlib.contextmanager
def three_copies(servers: Servers, settings: dict[str, str], cable: str,
                 on_sockets: bool) -> Iterator[dict[str, Copies]]:
    settings = {"memory": "512M", "cluster.dead_node_removal_enabled": "false", **peers_cables.node_settings(cable),
                **settings, **servers.settings}
    options = ["--cluster", "--nodes=3", "--rf=3", "--no-huge", *set_flags(settings), *["--sockets"] * on_sockets]
    with contextlib.ExitStack() as stack:
        groups: dict[str, Copies] = {}
        for product, build in servers.builds.items():
            lab = stack.enter_context(lab_of(f"c{len(groups)}", *options, build=build))
            peers_cables.fit(lab, 3, cable)
            groups[product] = SlipringCopies(product, lab)
        for product in servers.like_redis:
            groups[product] = stack.enter_context(redis_copies(servers, product, False))
        if VALKEY in servers.like_redis:
            groups[VALKEY_TLS] = stack.enter_context(redis_copies(servers, VALKEY, True))
        for group in groups.values():
            group.await_sync()
        yield groups


def guarded(groups: dict[str, Copies], product: str, measure: Callable[[], float]) -> float:
    pids = [pid for group in groups.values() for pid in group.pids()]
    return undisturbed(product, pids, os.sched_getaffinity(0), measure)


def rates_of(groups: dict[str, Copies], load: Load, any_key: bool, scale: float, turns: int,
             profiles: Profiles | None) -> Lines:
    """With any_key the client is a plain one, which asks one node for all keys. Otherwise that node leads them."""
    rates: dict[str, list[float]] = {product: [] for product in groups}
    for group in groups.values() if load.op == "GET" else ():
        with group.entry.resp() as client:
            client.store(RATE_KEYS, load.value_len)
        group.await_sync()
    for turn in range(turns):
        for product in in_turn(list(groups), turn):
            group = groups[product]
            key = "key:__rand_int__" if any_key else f"{{{group.local_tag()}}}__rand_int__"
            measure = functools.partial(group.entry.benchmark, int(load.requests * scale), load.depth, "-r", RATE_KEYS,
                                        load.op, key, *["v" * load.value_len] * (load.op == "SET"))
            rates[product].append(guarded(groups, product, measure))
            if profiles and turn == turns - 1:
                group.await_sync()
                profiles.take(load.label, product, group.pids(), measure)
            group.await_sync()  # replicas that lag must not catch up during another product's turn
    return {load.label: rates}


def read_p99_us(client: RespClient, keys: int, done: Callable[[], bool]) -> float:
    """Reads one random key at a time until done(). An error reply counts with the time that it took."""
    latencies: list[float] = []
    deadline = time.monotonic() + RESYNC_TIMEOUT_S
    while time.monotonic() < deadline:
        poll_at = time.monotonic() + POLL_S
        while (begun := time.monotonic()) < poll_at or not latencies:
            client.ask("GET", KEY % random.randrange(keys))
            latencies.append(time.monotonic() - begun)
            time.sleep(READ_PAUSE_S)
        if done():
            return 1e6 * sorted(latencies)[len(latencies) * 99 // 100]
    raise BenchError(f"the resync of {client.name} did not end within {RESYNC_TIMEOUT_S} s")


def baseline_p99_us(client: RespClient, keys: int, seconds: float) -> float:
    end = time.monotonic() + seconds
    return read_p99_us(client, keys, lambda: time.monotonic() >= end)


def resync(groups: dict[str, Copies], scale: float, turns: int) -> Lines:
    """Only the interval before a resync is guarded: the guard cannot follow processes that start during it."""
    groups = {product: group for product, group in groups.items() if product != VALKEY_TLS}
    keys = max(1, int(RESYNC_KEYS * scale))
    megabytes = keys * RESYNC_VALUE_LEN / 1e6
    lines: Lines = {label: {product: [] for product in groups}
                    for label in (RESYNC, RESYNC_BESIDE_READER, P99_BEFORE, P99_DURING)}
    for group in groups.values():
        with group.entry.resp() as client:
            client.call("FLUSHALL")
            client.store(keys, RESYNC_VALUE_LEN)
        group.await_sync()
    for turn in range(turns):
        for product in in_turn(list(groups), turn):
            group = groups[product]
            group.begin_resync()
            begun = time.monotonic()
            wait_for(group.is_synced, RESYNC_TIMEOUT_S, f"the resync of {product}", POLL_S)
            lines[RESYNC][product].append(megabytes / (time.monotonic() - begun))
            group.await_sync()
            with group.entry.resp() as client:
                baseline = functools.partial(baseline_p99_us, client, keys, BASELINE_S * scale)
                lines[P99_BEFORE][product].append(guarded(groups, product, baseline))
                group.begin_resync()
                begun = time.monotonic()
                lines[P99_DURING][product].append(read_p99_us(client, keys, group.is_synced))
                lines[RESYNC_BESIDE_READER][product].append(megabytes / (time.monotonic() - begun))
            group.await_sync()
    return lines
