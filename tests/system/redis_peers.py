"""Real Redis and Valkey servers, keys of every type and encoding, and a reading of all keys that needs no DUMP."""
import contextlib
import os
import random
import shutil
import subprocess
import tempfile

import pytest

from authority import PATIENCE
from large_strings import Error, Link, brief, noise
from rack import ROOT, wait_for

CLIENTS = f"{ROOT}/build/clients"
PROGRAMS = {"6.2": f"{CLIENTS}/redis-6.2/bin/redis-server", "7.0": "/usr/bin/redis-server",
            "7.4": f"{CLIENTS}/redis-7.4/bin/redis-server", "8.6": f"{CLIENTS}/redis-8.6/bin/redis-server",
            "8.8": f"{CLIENTS}/redis-8.8/bin/redis-server", "valkey": f"{CLIENTS}/valkey-9.1/bin/valkey-server"}
FAR = 1 << 42
NUMBERS = [0, 12, 13, 127, 128, -1, -128, 4095, -4096, 4096, 32767, -32768, 1 << 16, (1 << 23) - 1, -1 << 23, 1 << 24,
           (1 << 31) - 1, -1 << 31, 1 << 32, (1 << 63) - 1, -1 << 63]
TEXTS = [b"", b"007", b"-0", b"1.5", b"\0\r\n\xff", b"x" * 63]


class Peer:
    def __init__(self, machine, name, *flags, port=7000, folder=None, config=None):
        if not os.path.exists(PROGRAMS[name]):
            pytest.skip(f"needs {PROGRAMS[name]}, which scripts/deps test installs")
        self.address, self.dir = (machine.address, port), folder or tempfile.mkdtemp(dir=machine.dir)
        self.url, self.dump = f"redis://{machine.address}:{port}", f"{self.dir}/dump.rdb"
        self.command = [PROGRAMS[name], "--bind", machine.address, "--port", str(port), "--save", "", "--dir", self.dir,
                        "--protected-mode", "no", "--repl-diskless-sync-delay", "0", *map(str, flags)]
        if config:
            with open(f"{self.dir}/conf", "w") as file:
                file.write(config)
            self.command.insert(1, file.name)
        self.start()
        machine.nodes.append(self)

    def start(self):
        def answers():
            assert self.process.poll() is None, self.log()
            with contextlib.suppress(OSError):
                self.link = Link(self.address)
                return not self.link.ask("PING").startswith("LOADING")
        with open(f"{self.dir}/log", "w") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log)
        wait_for(answers, PATIENCE, "the peer")

    def log(self):
        with open(f"{self.dir}/log") as log:
            return log.read()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def save(self):
        assert self.link.ask("SAVE") == "OK"
        return self.dump


def loading(machine, name, path, port=7010):
    """A server that has loaded this file, with Redis' own check of each encoding."""
    folder = tempfile.mkdtemp(dir=machine.dir)
    shutil.copy(path, f"{folder}/dump.rdb")
    return Peer(machine, name, "--sanitize-dump-payload", "yes", port=port, folder=folder)


def run_all(link, commands):
    replies = link.ask_all(commands)
    assert not [(brief(it), reply) for it, reply in zip(commands, replies) if isinstance(reply, Error)]
    return replies


def knows(link, name):
    return link.ask("COMMAND", "INFO", name) != [None]


def collections(name, members):
    for first in range(0, len(members), 1000):
        part = members[first:first + 1000]
        yield ["RPUSH", f"list:{name}", *part]
        yield ["SADD", f"set:{name}", *part]
        yield ["HSET", f"hash:{name}", *(word for pair in zip(part, reversed(part)) for word in pair)]
        yield ["ZADD", f"zset:{name}", *(word for i, it in enumerate(part) for word in (i * 0.75 - 3, it))]


def stream(key, count, pending):
    for i in range(1, count + 1):
        fields = ["n", i, "text", "x" * (i % 70)] if i % 7 else [NUMBERS[i % len(NUMBERS)], TEXTS[i % len(TEXTS)]]
        yield ["XADD", key, f"{1000 + i // 3}-{i % 3 * 300}", *fields]
    for group in "idle", "busy":
        yield ["XGROUP", "CREATE", key, group, 0]
    yield ["XGROUP", "CREATECONSUMER", key, "idle", "nobody"]
    for consumer in "zoe", "adam", "zoe":
        yield ["XREADGROUP", "GROUP", "busy", consumer, "COUNT", pending, "STREAMS", key, ">"]
    yield ["XDEL", key, "1001-0", "1002-300"]  # pending, and gone
    yield ["XACK", key, "busy", "1001-300"]
    yield ["XCLAIM", key, "busy", "adam", 0, "1000-300", "RETRYCOUNT", 70000]


def dated_hash(key, count):
    for first in range(0, count, 500):
        names = [f"f{i}" for i in range(first, min(count, first + 500))]
        yield ["HSET", key, *(word for name in names for word in (name, name.upper()))]
        yield ["HPEXPIREAT", key, FAR + first, "FIELDS", len(names[::2]), *names[::2]]


def fill(link, large=30000):
    """With the default, some collections travel in several pieces."""
    many = [b"member-%d-%d" % (i, random.Random(i).getrandbits(40)) for i in range(large)]
    commands = [*(["SET", f"string:{i}", it] for i, it in enumerate([*NUMBERS, *TEXTS, b"ab" * 9000, noise(20000)])),
                ["SET", 12345, "a numeric name"], ["SET", b"\0\xff" + b"k" * 8000, "a long name"],
                ["PFADD", "sketch", *range(300)], ["GEOADD", "places", 13.36, 38.11, "Palermo"],
                ["SET", "expires", 1], ["PEXPIREAT", "expires", FAR], ["SET", "large", noise(large * 50) * 2],
                ["ZADD", "zset:scores", "inf", "a", "-inf", "b", "1e-300", "c", "0.1", "d", 1 << 53, "e"],
                *collections("small", NUMBERS + TEXTS),
                *collections("long", [b"y" * n for n in (64, 254, 4096, 17000)]),
                *(["SADD", f"intset:{bits}", -1 << bits - 1, 0, 5] for bits in (16, 32, 64)),
                *collections("medium", many[:700]), *collections("large", many),
                ["PEXPIREAT", "list:large", FAR + 1], ["PEXPIREAT", "set:small", FAR + 2],
                *stream("stream:small", 20, 4), *stream("stream:large", large, large // 5),
                ["XGROUP", "CREATE", "stream:empty", "g", "$", "MKSTREAM"],
                ["XADD", "stream:trimmed", "MAXLEN", 0, "18446744073709551615-5", "a", "b"],
                *(it for db in (3, 15) for it in (["SELECT", db], ["SET", "expires", db], ["RPUSH", "l", db])),
                ["SELECT", 0]]
    if knows(link, "hpexpireat"):
        commands += [*dated_hash("dated:small", 5), *dated_hash("dated:large", large)]
    run_all(link, commands)


def pairs(words):
    return dict(zip(words[::2], words[1::2]))


def read_stream(link, key, counts, times):
    facts = pairs(link.ask("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    groups = [(group[b"name"], group[b"last-delivered-id"], group[b"pending"], counts and group[b"entries-read"],
               [(it[b"name"], it[b"pending"], times and it[b"seen-time"]) for it in map(pairs, group[b"consumers"])
                if times or it[b"pending"]])
              for group in map(pairs, facts[b"groups"])]
    return (facts[b"entries"], facts[b"last-generated-id"], groups,
            counts and (facts[b"entries-added"], facts[b"max-deleted-entry-id"]))


def read_value(link, key, kind, reply, has_dates, *detail):
    if kind == "hash":
        dates = has_dates and link.ask("HPEXPIRETIME", key, "FIELDS", len(reply) // 2, *reply[::2])
        return sorted(zip(reply[::2], reply[1::2], dates or [-1] * len(reply)))
    if kind == "zset":
        return [(member, float(score)) for member, score in pairs(reply).items()]
    return read_stream(link, key, *detail) if kind == "stream" else sorted(reply) if kind == "set" else reply


def contents(*links, counts=True, times=True):
    """All keys of these servers. Redis 6.2 has no `counts` of streams, and tells expiries only roughly. No version
    replicates the `times` at which consumers were seen, nor one that has read nothing."""
    reads = {"string": ["GET"], "list": ["LRANGE", 0, -1], "set": ["SMEMBERS"], "hash": ["HGETALL"],
             "zset": ["ZRANGE", 0, -1, "WITHSCORES"], "stream": ["XLEN"]}
    found = {}
    for link in links:
        has_dates = knows(link, "hpexpiretime")
        for database in reversed(range(16)):
            keys = link.ask("KEYS", "*") if link.ask("SELECT", database) == "OK" else []
            kinds = run_all(link, [["TYPE", key] for key in keys])
            expiries = run_all(link, [["PEXPIRETIME" if counts else "PTTL", key] for key in keys])
            replies = run_all(link, [[reads[kind][0], key, *reads[kind][1:]] for key, kind in zip(keys, kinds)])
            for key, kind, expiry, reply in zip(keys, kinds, expiries, replies):
                found[database, key] = (kind, expiry if counts else expiry > 0,
                                        read_value(link, key, kind, reply, has_dates, counts, times))
    return found


def assert_equal(ours, theirs):
    different = [key for key in ours.keys() | theirs.keys() if ours.get(key) != theirs.get(key)]
    assert not different, "\n".join(str(brief([key, ours.get(key), theirs.get(key)])) for key in different[:3])
    assert theirs
