"""Steps that write hundreds of thousands of keys or pages: results, bounds, full caches, logs and replicas."""
import contextlib
import hashlib
import os
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_persistence import connect, start

TWO = ("--workers=2", "--float-lcores")
# Its arguments are the number of keys and the length of their padding. All keys get the next generation.
REWRITE = """
local generation, padding = redis.call('incr', KEYS[1]), ('x'):rep(ARGV[2])
for i = 1, ARGV[1] do redis.call('set', KEYS[1] .. i, generation .. padding) end
return generation"""
COUNT_CURRENT = """
local generation, count = redis.call('get', KEYS[1]), 0
for i = 1, ARGV[1] do
    if (redis.call('get', KEYS[1] .. i) or ''):match('^%d+') == generation then count = count + 1 end
end
return {tonumber(generation), count}"""
DELETE = "local n = 0 for i = 1, ARGV[1] do n = n + redis.call('del', KEYS[1] .. i) end return n"
# The two sets, and the two sorted sets, have half of their members in common.
COLLECT = """
local size = tonumber(ARGV[1])
for i = ARGV[2], ARGV[2] + 999 do
    for n = 0, 1 do
        redis.call('sadd', '{a}set' .. n, 'member:' .. i + n * size / 2)
        redis.call('zadd', '{a}zset' .. n, i, 'member:' .. i + n * size / 2)
    end
    redis.call('hset', '{a}hash', 'field:' .. i, i)
    redis.call('rpush', '{a}list', 'element:' .. i % 2 * i)
end"""


@contextlib.contextmanager
def peer(machine):
    program = shutil.which("valkey-server") or shutil.which("redis-server") or pytest.skip("needs redis-server")
    path = f"{machine.dir}/peer.sock"
    with subprocess.Popen([program, "--port", "0", "--unixsocket", path, "--save", ""], cwd=machine.dir,
                          stdout=subprocess.DEVNULL) as process:
        try:
            client = redis.Redis(unix_socket_path=path, socket_timeout=PATIENCE)
            wait_for(lambda: os.path.exists(path), PATIENCE, program)
            yield client
        finally:
            process.kill()


def collect(client, size):
    for first in range(0, size, 1000):
        client.eval(COLLECT, 1, "{a}", size, first)


def contents(client, key):
    """A digest of what a range or a listing returns. Single lookups must agree, which use other pages."""
    kind = client.type(key)
    if kind == b"zset":
        elements = client.zrange(key, 0, -1, withscores=True)
        assert client.zmscore(key, [name for name, _ in elements[::97]]) == [score for _, score in elements[::97]]
        assert client.zrank(key, elements[len(elements) // 3][0]) == len(elements) // 3
    elif kind == b"set":
        elements = sorted(client.smembers(key))
        assert all(client.smismember(key, elements[::97])) and client.scard(key) == len(elements)
    else:
        elements = sorted(client.hgetall(key).items()) if kind == b"hash" else client.lrange(key, 0, -1)
    return kind, len(elements), hashlib.sha1(repr(elements).encode()).hexdigest()


@pytest.mark.parametrize("size", [20_000, pytest.param(500_000, marks=pytest.mark.long)])
def test_bulk_commands_give_the_results_of_valkey(machine, size):
    node, client = start(machine, "batch", "--memory=3G", *TWO)
    sets, zsets = ("{a}set0", "{a}set1"), (2, "{a}zset0", "{a}zset1")
    works = [[(f"S{name}STORE", "{a}to", *sets)] for name in ("UNION", "INTER", "DIFF")]
    works += [[("ZUNIONSTORE", "{a}to", *zsets, "WEIGHTS", 1, -2)],
              [("ZINTERSTORE", "{a}to", *zsets, "AGGREGATE", "MAX")],
              [("ZDIFFSTORE", "{a}to", *zsets)], [("ZRANGESTORE", "{a}to", "{a}zset0", 7, -9, "REV")],
              [("COPY", "{a}hash", "{a}to", "REPLACE")],
              [("COPY", "{a}list", "{a}to", "REPLACE"), ("LREM", "{a}to", 0, "element:0")],
              [("COPY", "{a}zset0", "{a}to", "REPLACE"), ("ZREMRANGEBYSCORE", "{a}to", size // 4, size // 4 * 3)]]
    with peer(machine) as other, ThreadPoolExecutor(2) as pool:
        def both(action):
            ours, theirs = pool.map(action, (client, other))
            assert ours == theirs
            return ours

        both(lambda c: collect(c, size))
        for commands in works:
            last = both(lambda c: ([c.execute_command(*command) for command in commands], contents(c, "{a}to")))[1]
            assert last[1] >= size // 2 - 1
        assert len(both(lambda c: c.sinter(*sets))) == size // 2
        both(lambda c: (c.eval(REWRITE, 1, "{a}key", size, 0), c.eval(DELETE, 1, "{a}key", size), c.dbsize()))
        popped = client.spop("{a}set0", size // 2)
        assert sum(other.srem("{a}set0", *popped[i:i + 10000]) for i in range(0, len(popped), 10000)) == size // 2
        rest = both(lambda c: contents(c, "{a}set0"))
    node.process.kill()
    node.process.wait()
    client = start(machine, "batch", "--memory=3G", *TWO)[1]
    assert (contents(client, "{a}to"), contents(client, "{a}set0")) == (last, rest)
    assert client.eval(COUNT_CURRENT, 1, "{a}key", size) == [1, 0]


def test_similar_jobs_that_are_due_together_reach_their_queue(machine):
    """Lua's own hash skips the bytes in which these jobs differ, so the script would exceed its work limit."""
    client, count = start(machine, "batch", "--memory=512M")[1], 100_000
    jobs = [b"%s%06dx" % (b"j" * 200, i) for i in range(count)]
    for first in range(0, count, 2000):
        client.zadd("later", dict.fromkeys(jobs[first:first + 2000], 5))
    script = """
        local due = redis.call('zrangebyscore', KEYS[1], '-inf', 10)
        redis.call('zremrangebyrank', KEYS[1], 0, #due - 1)
        for at = 1, #due, 100 do redis.call('rpush', KEYS[2], unpack(due, at, at + 99)) end"""
    client.eval(script, 2, "later", "queue")
    assert client.lrange("queue", 0, -1) == jobs and not client.exists("later")


def test_a_scan_returns_all_members_that_outlast_a_removal_of_most(machine):
    client = start(machine, "off")[1]
    for first in range(0, 20000, 2000):
        client.zadd("z", {f"m{i}": i for i in range(first, first + 2000)})
    cursor, found = 0, []
    while len(found) < 10000:
        cursor, members = client.zscan("z", cursor, count=500)
        found += members
    assert client.zremrangebyscore("z", 2000, "+inf") == 18000
    while cursor != 0:
        cursor, members = client.zscan("z", cursor, count=500)
        found += members
    assert {score for _, score in found} >= set(range(2000))


@pytest.mark.parametrize("writers", ["one", "all"])
def test_readers_see_a_step_whole_and_other_writes_are_not_refused(machine, writers):
    client, is_over = start(machine, "always", "--memory=256M", f"--writers={writers}", *TWO)[1], threading.Event()

    def read():
        reader, seen = connect(machine), [0]
        while not is_over.is_set():
            seen += [int(reader.get(f"{{a}}{i}") or 0) for i in (1, 50000)]
            assert len(set(reader.mget("{a}1", "{a}25000", "{a}50000"))) == 1
        assert seen == sorted(seen)

    def write():
        writer, count = connect(machine), 0
        while not is_over.is_set():
            count += 1
            assert [writer.incr(f"{tag}count") for tag in ("{a}", "{b}", "{c}")] == [count] * 3

    with ThreadPoolExecutor(3) as pool:
        others = [pool.submit(read), pool.submit(read), pool.submit(write)]
        try:
            assert [client.eval(REWRITE, 1, "{a}", 50000, 0) for _ in range(3)] == [1, 2, 3]
        finally:
            is_over.set()
        for other in others:
            other.result()


@pytest.mark.parametrize("options, keys, padding, bound", [
    (["--memory=64M"], 20000, 1000, "a quarter of a worker's memory; raise memory"),
    (["--memory=64M", "--table=rte_hash", "--items-max=20000"], 30000, 0, "items_max"),
    pytest.param(["--memory=2G"], 1 << 20, 0, "1048576 keys or pages", marks=pytest.mark.long),
    pytest.param(["--memory=2G"], 300, 1_000_000, "256 MiB", marks=pytest.mark.long)])
def test_a_step_beyond_a_bound_changes_nothing_and_names_the_bound(machine, options, keys, padding, bound):
    node, client = start(machine, "batch", *options)
    assert client.eval(REWRITE, 1, "{a}", 10, 0) == 1
    with pytest.raises(redis.ResponseError, match=f"one step may write at most.*{bound}.*nothing was changed"):
        client.eval(REWRITE, 1, "{a}", keys, padding)
    with pytest.raises(redis.exceptions.ExecAbortError, match=bound):
        client.pipeline().set("{a}first", 1).eval(REWRITE, 1, "{a}", keys, padding).execute()
    assert client.eval(COUNT_CURRENT, 1, "{a}", 10) == [1, 10] and client.dbsize() == 11
    wait_for(lambda: bound in node.log(), PATIENCE, "the refusal in the log")
    assert client.eval(REWRITE, 1, "{a}", keys // 2, padding) == 2


@pytest.mark.parametrize("table", ["compact", "rte_hash"])
@pytest.mark.parametrize("eviction", ["all", "volatile", "none"])
def test_a_full_cache_makes_room_for_a_step_or_refuses_all_of_it(machine, eviction, table):
    client = start(machine, "batch", "--memory=64M", f"--eviction={eviction}", f"--table={table}")[1]
    with contextlib.suppress(redis.ResponseError):
        for first in range(0, 70000, 500):
            client.eval("for i = 1, 500 do redis.call('set', ARGV[1] + i, ARGV[2], 'ex', 999) end", 0, first,
                        bytes(1000))
    if eviction == "none":
        count = client.dbsize()
        with pytest.raises(redis.ResponseError, match="OOM|maxmemory"):
            client.eval(REWRITE, 1, "{a}", 30000, 200)
        assert client.dbsize() == count and client.eval(DELETE, 1, "", 20000) == 20000
    for generation in 1, 2:
        assert client.eval(REWRITE, 1, "{a}", 30000, 200) == generation
    assert client.eval(COUNT_CURRENT, 1, "{a}", 30000) == [2, 30000]


def test_a_long_hash_is_read_and_deleted_in_one_transaction(machine):
    client = start(machine, "off", "--memory=256M")[1]
    fields = {b"%d" % i: b"%01000d" % i for i in range(6000)}
    for first in range(0, 6000, 500):
        client.hset("hash", mapping=dict(list(fields.items())[first:first + 500]))
    assert client.eval("return #redis.call('hvals', KEYS[1])", 1, "hash") == 6000
    assert client.pipeline().hgetall("hash").delete("hash").execute() == [fields, 1]


# --- three copies and a log, with the default timers --------------------------------------------------


def found(machine, *options):
    cluster = Cluster(machine)
    cluster.start(*ALL, options=options)
    cluster.settle()
    before = [machine.counters(7410 + n)["long_steps"] for n in ALL]
    cluster.ask("EVAL", "for i = 1, 2e6 do end", 1, "{a}")
    return cluster, next(n for n, steps in zip(ALL, before) if machine.counters(7410 + n)["long_steps"] > steps)


@pytest.mark.timed
@pytest.mark.parametrize("keys, padding", [(1_000_000, 0), (200, 1_000_000)])
def test_the_largest_steps_change_no_epoch_and_outlast_their_leader(machine, keys, padding):
    cluster, leader = found(machine, "--memory=1200M")
    other, epoch = leader % 3 + 1, cluster.status()["epoch"]
    with ThreadPoolExecutor(1) as pool, cluster.client(other) as client:
        step, count = pool.submit(cluster.client(other).eval, REWRITE, 1, "{a}", keys, padding), 0
        while not step.done():
            count += 1
            assert [client.incr(f"count{i}") for i in range(9)] == [count] * 9
        assert step.result() == 1 and [cluster.status(n)["epoch"] for n in ALL] == [epoch] * 3
    cluster.nodes[leader].process.kill()
    assert cluster.ask("EVAL", COUNT_CURRENT, 1, "{a}", keys, node=other) == [1, keys]


@pytest.mark.long
@pytest.mark.parametrize("victims", ["leader", "all"])
def test_a_step_is_whole_or_absent_after_a_kill_while_replicas_apply_it(machine, victims):
    keys = 400_000
    cluster, leader = found(machine, "--memory=512M")
    other = leader % 3 + 1
    with ThreadPoolExecutor(1) as pool:
        pool.submit(cluster.client(other).eval, REWRITE, 1, "{a}", keys, 0)
        wait_for(lambda: machine.counters(7410 + other)["items"] > 1000, PATIENCE, "a replica's first keys")
        if victims == "all":
            cluster.kill()
            cluster.start(*ALL)
        else:
            cluster.nodes[leader].process.kill()
    generation = cluster.ask("GET", "{a}", node=other)
    assert generation in (None, b"1") and cluster.ask("DBSIZE", node=other) == (keys + 1 if generation else 0)
