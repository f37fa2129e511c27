"""Sets and sorted sets on real nodes: failovers, restarts, backups, exports, full caches, and other protocols."""
import contextlib
import math
import shutil
import struct
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from clients import DJANGO_REDIS, have, runner
from rack import ROOT, wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_persistence import connect, fill, memcached, start

TWO = ("--workers=2", "--float-lcores")
SAMPLES = f"{ROOT}/tests/released/collections-1"
SET_FLAGS, SORTED_SET_FLAGS = 1397052465, 1515410481
# What the samples contain. They never change.
SET = {b"", b"7", b"text", "größe".encode(), b"\x00\xff\r\n", b"x" * 300}
SORTED_SET = [(b"lowest", -math.inf), (b"negative", -2.5), (b"", 0), (b"tenth", 0.1), (b"a", 1), (b"aa", 1), (b"b", 1),
              (b"\x00\xff", 1700000000000), (b"highest", math.inf)]
TAGS = [f"{{{i}}}" for i in range(6)]


def store_samples(client):
    client.sadd("set", *SET)
    client.zadd("sorted", dict(SORTED_SET))
    client.expire("sorted", 2_000_000_000)


def check_samples(client):
    assert (client.type("set"), client.smembers("set"), client.ttl("set")) == (b"set", SET, -1)
    assert client.zrange("sorted", 0, -1, withscores=True) == SORTED_SET and client.ttl("sorted") > 1_000_000_000
    assert [client.zrank("sorted", member) for member, _ in SORTED_SET] == list(range(len(SORTED_SET)))
    assert (client.sadd("set", "7", "new"), client.zadd("sorted", {"aa": 1, "new": 0.5})) == (1, 1)
    assert (client.srem("set", "new"), client.zrem("sorted", "new")) == (1, 1)
    return True


def run(machine, *arguments):
    result = machine.cli(*arguments)
    assert result.returncode == 0, result
    return result.stdout


def test_collections_survive_a_kill_a_backup_and_an_export(machine):
    node, client = start(machine, "always", *TWO)
    store_samples(client)
    large = {f"member{i}".encode(): i / 7 for i in range(15000)}
    client.zadd("large", large)
    client.save()
    client.zpopmin("large")
    node.kill()
    start(machine, "batch", *TWO, "--writers=all")
    with open(f"{machine.dir}/keys", "w") as keys:
        keys.write(run(machine, "keys"))
    with open(f"{machine.dir}/export", "w") as export:
        export.write(run(machine, "export", keys.name))
    run(machine, "backup", f"{machine.dir}/backup")
    for refill in (None, ("restore", f"{machine.dir}/backup"), ("import", export.name)):
        if refill:
            client.flushall()
            run(machine, *refill)
        check_samples(client)
        assert client.zrange("large", 0, -1, withscores=True) == list(large.items())[1:]


def test_the_samples_of_format_1_are_read(machine):
    shutil.copytree(f"{SAMPLES}/n1.data", f"{machine.dir}/n1.data")
    _, client = start(machine, "batch")
    check_samples(client)
    for refill in (("restore", f"{SAMPLES}/cache.backup"), ("import", f"{SAMPLES}/export.jsonl")):
        client.flushall()
        run(machine, *refill)
        check_samples(client)


def test_other_protocols_values_with_the_same_flags(machine):
    def store(flags, value):
        assert memcached(machine, b"set key %d 0 %d\r\n%s\r\n" % (flags, len(value), value)) == b"STORED\r\n"

    _, client = start(machine, "off", *TWO)
    for flags in (SET_FLAGS, SORTED_SET_FLAGS):
        for value in (b"", b"a string of an earlier release"):
            store(flags, value)
            assert (client.type("key"), client.get("key"), client.append("key", "!")) == (b"string", value,
                                                                                          len(value) + 1)
            assert list(client.scan_iter(_type="string")) == [b"key"] and not list(client.scan_iter(_type="set"))
            with pytest.raises(redis.ResponseError, match="WRONGTYPE"):
                client.sadd("key", "m")
    store(SET_FLAGS, b"\xf5PCK" + struct.pack("<III", 2, 9, 2) + b"ab")
    for command in (("SMEMBERS", "key"), ("SADD", "key", "m")):
        with pytest.raises(redis.ResponseError, match="damaged.*delete the key"):
            client.execute_command(*command)
    client.sadd("set", "m")
    assert memcached(machine, b"append set 0 0 1\r\nx\r\n") == b"NOT_STORED\r\n"
    assert memcached(machine, b"get set\r\n") == b"VALUE set %d 13\r\n" % SET_FLAGS


@pytest.mark.parametrize("options", [("--writers=one",), ("--writers=all", "--table=rte_hash")], ids=" ".join)
def test_in_a_full_cache_writes_wait_for_room_and_lose_no_update(machine, options):
    def count(thread):
        client = connect(machine)
        for i in range(100):
            client.zincrby("board", 1, "shared")
            fill(client, 100, bytes(1000), f"more{thread}-{i}-")

    _, client = start(machine, "batch", *TWO, "--memory=32M", *options)
    fill(client, 40000, bytes(1000))
    client.zadd("board", {f"{i:030}": i for i in range(10000)})
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(count, range(3)))
    assert (client.zscore("board", "shared"), client.zcard("board")) == (300, 10001)
    assert len(client.zrange("board", 0, -1, withscores=True)) == 10001 and client.info()["evicted_keys"] > 30000


class Load:
    """Counts in sorted sets, and pops from sets. Records what was acknowledged, and what may have happened."""

    def __init__(self, cluster):
        self.stop = threading.Event()
        self.counts, self.popped = {tag: [] for tag in TAGS}, {tag: [] for tag in TAGS}
        self.in_doubt = dict.fromkeys(TAGS, 0)
        for tag in TAGS:
            cluster.ask("SADD", f"{tag}pool", *range(20000))

    def repeat(self, client, tags):
        while not self.stop.is_set():
            pipeline = client.pipeline(transaction=False)
            for tag in tags:
                pipeline.zincrby(f"{tag}board", 1, "count").spop(f"{tag}pool")
            replies = iter(pipeline.execute(raise_on_error=False))
            for tag in tags:
                for done, reply in ((self.counts, next(replies)), (self.popped, next(replies))):
                    if not isinstance(reply, redis.RedisError):
                        done[tag].append(reply)
                    self.in_doubt[tag] += "may have happened" in str(reply)

    def advance(self, jobs):
        before = {tag: len(self.counts[tag]) for tag in TAGS}
        wait_for(lambda: any(job.done() for job in jobs) or
                 all(len(self.counts[tag]) > before[tag] + 30 for tag in TAGS), PATIENCE, "progress")

    def check(self, client):
        for tag in TAGS:
            counts, popped, left = self.counts[tag], set(self.popped[tag]), client.smembers(f"{tag}pool")
            assert counts == sorted(set(counts)) and len(popped) == len(self.popped[tag]) and not popped & left
            assert len(counts) <= client.zscore(f"{tag}board", "count") <= len(counts) + self.in_doubt[tag]
            assert 0 <= 20000 - len(popped) - len(left) <= self.in_doubt[tag]
        return True


def found_cluster(machine):
    cluster = Cluster(machine)
    cluster.settings.update({"workers": 2, "cluster.lease-time": "500ms"})
    cluster.found()
    return cluster


@pytest.mark.long
def test_libraries_in_a_cluster(machine):
    have("php", "/usr/share/php/Symfony/Component/Lock", "/usr/share/php/Illuminate/Cache",
         f"{DJANGO_REDIS}/django_redis")
    found_cluster(machine)
    for program, *arguments in (("django_sets.py", 6379, DJANGO_REDIS), ("symfony_lock.php", 6380),
                                ("laravel_tags.php", 6381)):
        done = subprocess.run([*runner(program), machine.address, *map(str, arguments)], text=True,
                              capture_output=True, timeout=PATIENCE)
        assert done.returncode == 0 and "ok " in done.stdout, done.stdout + done.stderr


def test_a_cluster_keeps_collections_and_runs_each_command_once(machine):
    cluster = found_cluster(machine)
    cluster.retry(store_samples)
    load = Load(cluster)
    with ThreadPoolExecutor(2) as pool:
        jobs = [pool.submit(load.repeat, cluster.client(2 + i), TAGS[i::2]) for i in range(2)]
        with contextlib.ExitStack() as stack:
            stack.callback(load.stop.set)
            load.advance(jobs)
            cluster.nodes[1].kill()
            load.advance(jobs)
    assert [job.result() for job in jobs] == [None] * 2
    assert cluster.retry(load.check, node=2) and cluster.retry(check_samples, node=3)
    cluster.kill()
    cluster.start(*ALL)
    assert cluster.retry(load.check) and cluster.retry(check_samples)
