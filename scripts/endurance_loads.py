"""The loads of scripts/endurance. Each uses names that were never used before, so a leak for each name adds up.

A load raises an exception if the cluster does not serve it. Its thread must be in the lab's client namespace.
"""
import contextlib
import itertools
import os
import random
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import redis  # type: ignore[import]

import loads
from resp_wire import encode

PORT, TLS_PORT = 6379, 6579
PATIENCE_S = 120
NUMBERS = itertools.count()


@dataclass
class Target:
    lab: Any
    node: str
    folder: str  # has ca.pem, and room for a backup
    dice: random.Random

    def client(self) -> Any:
        return redis.Redis(self.lab.address(self.node), PORT, socket_timeout=PATIENCE_S)

    def benchmark(self, count: int, *arguments: object, names: int = 10**9, port: int = PORT) -> None:
        """redis-benchmark ends with an error at the first error reply."""
        command = ["redis-benchmark", "-q", "-h", self.lab.address(self.node), "-p", port, "-c", 10, "-n", count,
                   "-r", names, *arguments]
        done = subprocess.run(list(map(str, command)), text=True, capture_output=True, timeout=PATIENCE_S)
        assert done.returncode == 0, done.stderr


def new_name(kind: str) -> str:
    return f"{kind}:{next(NUMBERS)}"


def small_strings(target: Target) -> None:
    target.benchmark(150_000, "-P", 16, "-d", target.dice.choice((8, 100, 400)), "-t", "set,get,incr")


def expiring_strings(target: Target) -> None:
    size = target.dice.choice((1000, 5000, 20_000))
    target.benchmark(60_000_000 // size, "-P", 4, "SET", "dated:__rand_int__", "v" * size, "PX",
                     target.dice.choice((50, 5000, 500_000)))


def large_values(target: Target) -> None:
    with target.client() as client:
        for _ in range(5):
            value = os.urandom(target.dice.randrange(1 << 20, 6 << 20))
            string, fields = new_name("large"), new_name("large")
            assert client.set(string, value) and client.get(string) in (value, None)
            assert client.hset(fields, "field", value) and client.hget(fields, "field") in (value, None)


def collections(target: Target) -> None:
    """Many small collections, or a few that get pages."""
    key = new_name("collection") + target.dice.choice((":__rand_int__", ""))
    for words in (("HSET", f"h{key}", "__rand_int__", "value"), ("SADD", f"s{key}", "__rand_int__"),
                  ("ZADD", f"z{key}", "__rand_int__", "__rand_int__"), ("RPUSH", f"l{key}", "__rand_int__"),
                  ("XADD", f"x{key}", "MAXLEN", "~", 5000, "*", "field", "value"),
                  ("HSETEX", f"e{key}", "PX", 2000, "FIELDS", 1, "__rand_int__", "value")):
        target.benchmark(10_000, "-P", 16, *words, names=20_000)


def scripts_and_transactions(target: Target) -> None:
    with target.client() as client:
        for _ in range(500):
            key = new_name("script")
            assert client.eval(f"redis.call('SET', KEYS[1], '{key}'); return cjson.encode({{1}})", 1, key) == b"[1]"
            assert client.pipeline().rpush(f"{key}:list", 1).lpop(f"{key}:list").execute() == [1, b"1"]


def messages(target: Target) -> None:
    with target.client() as client, client.pubsub() as subscriber:
        for _ in range(500):
            channel = new_name("channel")
            subscriber.subscribe(channel)
            assert subscriber.get_message(timeout=PATIENCE_S)["type"] == "subscribe"
            client.publish(channel, bytes(1000))
            assert subscriber.get_message(timeout=PATIENCE_S)["type"] == "message"


def short_connections(target: Target) -> None:
    target.benchmark(3000, "-k", 0, "-t", "get")
    target.benchmark(300, "-k", 0, "--tls", "--cacert", f"{target.folder}/ca.pem", "-t", "set", port=TLS_PORT)


def abandoned_connections(target: Target) -> None:
    """Clients that leave in every state in which the node keeps something for them."""
    with target.client() as client:
        client.set("unread", bytes(2 << 20))
    for _ in range(10):
        key = new_name("abandoned")
        with contextlib.ExitStack() as stack:
            for request in (encode("WATCH", key) + encode("MULTI") + encode("SET", key, bytes(10_000)),
                            encode("BLPOP", key, 0), encode("XREAD", "BLOCK", 0, "STREAMS", key, "$"),
                            encode("SUBSCRIBE", key), encode("PSUBSCRIBE", f"{key}*"), encode("MONITOR"),
                            encode("HELLO", 3) + encode("CLIENT", "TRACKING", "ON") + encode("GET", key),
                            encode("SET", key, bytes(2 << 20))[:1 << 20], encode("GET", "unread") * 3):
                address = (target.lab.address(target.node), PORT)
                stack.enter_context(socket.create_connection(address, PATIENCE_S)).sendall(request)
            time.sleep(0.1)


def other_protocols(target: Target) -> None:
    stop, seed = threading.Event(), target.dice.getrandbits(32)
    clients = [kind(target.lab, next(NUMBERS), seed, stop, target.node)
               for kind in (loads.NativeLoad, loads.MemcachedLoad)]
    for client in clients:
        client.start()
    stop.wait(2)
    stop.set()
    for client in clients:
        client.join()
        assert not client.wrong and client.operations, client.wrong


def operators(target: Target) -> None:
    for _ in range(20):
        for path in ("/metrics", "/stats", "/cluster/stats", "/cluster/ring", "/readyz"):
            assert target.lab.http(target.node, "GET", path, timeout=PATIENCE_S)[0] == 200, path
    for words in (("status",), ("hot",), ("slow",), ("clients",), ("reload",)):
        target.lab.cli("-H", target.node, *words, timeout=PATIENCE_S)


def backup(target: Target) -> None:
    target.lab.cli("-H", target.node, "backup", f"{target.folder}/cache.backup", timeout=PATIENCE_S)


LOADS: tuple[Callable[[Target], None], ...] = (
    small_strings, expiring_strings, large_values, collections, scripts_and_transactions, messages, short_connections,
    abandoned_connections, other_protocols, operators, backup)
