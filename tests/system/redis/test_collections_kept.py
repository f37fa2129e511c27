"""Collections lose nothing to a limit, a full node or a slow resync."""
import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_collections import TWO
from test_eviction import fill_up, is_full, store
from test_large_collections import TYPES, contents, expected, find, grow, member, pages
from test_persistence import start

MIB = 1 << 20


def run_all(client, commands, transaction=True):
    pipeline = client.pipeline(transaction=transaction)
    for command in commands:
        pipeline.execute_command(*command)
    return pipeline.execute()


# --- limits ---------------------------------------------------------------------------------------------------------

def store_large_keys(client):
    client.delete("{a}hash", "{a}list", "{a}zset", "{a}text", "{a}all")
    grow(client, "hash", "{a}hash", 5000, 1000)
    grow(client, "list", "{a}list", 12000, 1000)
    grow(client, "zset", "{a}zset", 60000)
    client.set("{a}text", bytes(MIB - 1))
    client.setrange("{a}zeros", 64 * MIB - 2, "x")


def check_that_limits_end_whole_steps(client):
    light = [("INCR", "{a}steps")] * 100
    for key, *commands in (("{a}hash", *[("HGETALL", "{a}hash")] * 6),
                           ("{a}list", *[("LRANGE", "{a}list", 0, -1)] * 2),
                           ("{a}list", *[("LRANGE", "{a}list", first, first + 99) for first in range(0, 12000, 100)]),
                           ("{a}zset", ("ZUNIONSTORE", "{a}all", 2, "{a}all", "{a}zset")),
                           ("{a}hash", ("APPEND", "{a}zeros", "more")),
                           ("{a}hash", ("EVAL", "for i = 1, 6 do redis.pcall('HKEYS', KEYS[1]) end", 1, "{a}hash"))):
        for transaction in ([*commands, ("DEL", key)], [("DEL", "{a}other"), *light, *commands, ("DEL", key)]):
            with pytest.raises(redis.exceptions.ExecAbortError, match="nothing was changed. (Split it|Take a part)"):
                run_all(client, transaction)
    check_that_large_keys_are_unchanged(client)


def check_that_size_limits_end_whole_scripts(client):
    for call in ("'SETRANGE', KEYS[3], 2^26, 'more'", "'SETRANGE', KEYS[1], 2^26, text"):
        with pytest.raises(redis.ResponseError, match="size limit.*nothing was changed"):
            client.eval(f"redis.call('DEL', KEYS[1]) local text = redis.call('GET', KEYS[3]) redis.pcall({call})",
                        3, "{a}list", "{a}hash", "{a}text")
    check_that_large_keys_are_unchanged(client)


def check_that_large_keys_are_unchanged(client):
    assert run_all(client, [("HLEN", "{a}hash"), ("LLEN", "{a}list"), ("ZCARD", "{a}zset"), ("STRLEN", "{a}text"),
                            ("EXISTS", "{a}all", "{a}steps")]) == [5000, 12000, 60000, MIB - 1, 0]


def test_a_step_that_stored_data_takes_over_a_limit_fails_whole(machine):
    _, client = start(machine, "batch", *TWO, "--memory=128M", "--writers=all", "--resp.work-limit=10ms")
    store_large_keys(client)
    check_that_limits_end_whole_steps(client)
    assert machine.counters(7411)["exec_non_atomic"] == 0


def test_a_script_that_meets_a_size_limit_fails_whole(machine):
    """With the default work limit: a script's CPU time counts, and a busy machine would reach a low one first."""
    _, client = start(machine, "batch", *TWO, "--memory=128M", "--writers=all")
    store_large_keys(client)
    check_that_size_limits_end_whole_scripts(client)


def found_cluster(machine, **settings):
    cluster = Cluster(machine)
    cluster.settings.update({"cluster.lease-time": "500ms", "persistence.mode": "off", "memory": "64M", **settings})
    cluster.start(*ALL)
    cluster.settle()
    return cluster


@pytest.mark.long
def test_a_step_fails_whole_through_every_node(machine):
    cluster = found_cluster(machine, memory="128M", **{"resp.work-limit": "10ms"})
    for node in ALL:
        store_large_keys(cluster.client(node))
        check_that_limits_end_whole_steps(cluster.client(node))


@pytest.mark.long
def test_a_script_fails_whole_through_every_node(machine):
    cluster = found_cluster(machine, memory="128M")
    store_large_keys(cluster.client(1))
    for node in ALL:
        check_that_size_limits_end_whole_scripts(cluster.client(node))


# --- full nodes that do not evict -----------------------------------------------------------------------------------

def fill_to_the_brim(client, prefix, first_size):
    for size in (first_size, 1000):
        fill_up(client, bytes(size), f"{prefix}-{size}-")
    assert is_full(store(client, ["more"], bytes(2000))[0])


REMOVALS = (  # of 6000 elements, and the numbers of those that stay
    ("list", ("LTRIM", -10, -1), range(5990, 6000)), ("list", ("LTRIM", -2900, -1), range(3100, 6000)),
    ("list", ("LTRIM", 100, 4000), range(100, 4001)), ("list", ("LTRIM", 1, 0), ()),
    ("list", ("LPOP", 2000), range(2000, 6000)), ("list", ("LREM", 1, member(0, 200)), range(1, 6000)),
    ("zset", ("ZREMRANGEBYSCORE", 0, 800), range(3201, 6000)), ("zset", ("ZPOPMAX", 500), range(5500)),
    ("zset", ("ZREMRANGEBYRANK", 5, -6), [*range(5), *range(5995, 6000)]),
    ("set", ("SREM", member(0, 200)), range(1, 6000)), ("hash", ("HDEL", member(0, 200)), range(1, 6000)))


def check_removals(client, first_size):
    for number, (kind, _, _) in enumerate(REMOVALS):
        grow(client, kind, f"key{number}", 6000, 200)
    for number, (kind, (command, *arguments), rest) in enumerate(REMOVALS):
        fill_to_the_brim(client, number, first_size)
        client.execute_command(command, f"key{number}", *arguments)
        found = contents(client, kind, f"key{number}")
        names = [name for name, _ in found] if kind == "zset" else found if kind == "list" else sorted(found)
        assert names == [member(i, 200) for i in rest], (command, arguments)


@pytest.mark.parametrize("policy, options", [
    ("none", ()), pytest.param("volatile", (*TWO, "--writers=all", "--table=rte_hash"), marks=pytest.mark.long)])
def test_a_full_node_removes_elements(machine, policy, options):
    _, client = start(machine, "off", "--memory=64M", f"--eviction={policy}", *options)
    check_removals(client, 20000)
    fill_to_the_brim(client, "last", 15000)
    assert client.set("key2", bytes(100_000)), "a value that is smaller than the collection which it replaces"
    assert run_all(client, [("LTRIM", "key4", 0, 1500), ("LTRIM", "key4", 0, 700), ("LLEN", "key4")])[-1] == 701
    client.delete(*(f"key{number}" for number in range(len(REMOVALS))))
    wait_for(lambda: pages(machine) == 0, PATIENCE, "the end of all pages")


@pytest.mark.long
def test_a_full_cluster_removes_elements_and_returns_each_job(machine):
    cluster = found_cluster(machine, eviction="none")
    grow(cluster.client(), "list", "jobs", 3000)
    check_removals(cluster.client(2), 20000)
    fill_to_the_brim(cluster.client(), "last", 20000)
    assert [cluster.client(ALL[i % 3]).lpop("jobs") for i in range(30)] == expected("list", 30)
    assert cluster.client().llen("jobs") == 2970


# --- full caches ----------------------------------------------------------------------------------------------------

@pytest.mark.parametrize("policy", ["all", "volatile"])
def test_cold_collections_do_not_displace_hot_strings(machine, policy):
    _, client = start(machine, "off", "--memory=32M", f"--eviction={policy}")
    hot, misses = [f"hot{i}" for i in range(1000)], []
    for turn in range(16):
        lengths = run_all(client, [("GETRANGE", key, 0, 0) for key in hot], False)
        missing = [key for key, length in zip(hot, lengths) if not length]
        store(client, missing, bytes(10000), ex=9999)
        misses.append(len(missing))
        for key in (f"cold{turn}-{i}" for i in range(30)):
            elements = [member(i, 2500) for i in range(40)]
            run_all(client, [("SADD" if turn % 2 else "RPUSH", key, *elements), ("EXPIRE", key, 9999)])
    assert sum(misses[2:]) < 100, misses
    assert client.exists(*(f"cold{turn}-{i}" for turn in range(16) for i in range(30))) < 280


def test_memory_usage_counts_the_pages_as_they_are_allocated(machine):
    def dataset():
        return find(json.loads(machine.cli("stats", "--json").stdout), "item_bytes")

    _, client = start(machine, "off", *TWO, "--writers=all")
    for kind, count, width in [(kind, 5000, 12) for kind in TYPES] + [("list", 50, 17000)]:
        key, before = f"{kind}{width}", dataset()
        grow(client, kind, key, count, width)
        assert 1 <= client.memory_usage(key) / (dataset() - before) < 1.1, key
        assert run_all(client, [("MEMORY", "USAGE", key)]) == [client.memory_usage(key)]


@pytest.mark.long
@pytest.mark.parametrize("eviction", ["auto", "all"])
def test_hot_collections_survive_a_slow_resync_into_a_full_cache(machine, eviction):
    def count_hot(client):
        return sum(length == 4 for length in run_all(client, [("LLEN", key) for key in hot], False))

    def write_cold_keys(client):
        store(client, [f"cold{next(numbers)}" for _ in range(200)], bytes(8000))
        return count_hot(client)

    def keep_busy():
        while not done.wait(0.1):
            cluster.retry(write_cold_keys, node=2)

    cluster = found_cluster(machine, eviction=eviction, **{"cluster.dead-delay": "300s"})
    hot, numbers, done = [f"hot{i}" for i in range(300)], iter(range(10**9)), threading.Event()
    run_all(cluster.client(), [("RPUSH", key, *[bytes(1500)] * 4) for key in hot], False)
    for _ in range(50):
        cluster.retry(write_cold_keys)
    with ThreadPoolExecutor(1) as pool:
        job = pool.submit(keep_busy)
        try:
            cluster.nodes[1].kill()
            # With equal memory, the leaders' evictions could free enough, and the node would evict nothing itself.
            cluster.start(1, options=("--memory=56M",))
            wait_for(lambda: pages(machine) > 200, PATIENCE, "the first pages")
            assert all(cluster.cli("pause", node=node).returncode == 0 for node in (2, 3))
            wait_for(lambda: cluster.client(1).info()["evicted_keys"], PATIENCE, "a full node")
            time.sleep(6)  # a part of a collection that is not wanted is spared for 5 s
            assert all(cluster.cli("resume", node=node).returncode == 0 for node in (2, 3))
            cluster.settle()
            wait_for(lambda: all(pages(machine, node) == 5 * len(hot) for node in ALL), PATIENCE, "all pages")
        finally:
            done.set()
    job.result()
    assert cluster.retry(count_hot) == len(hot)


@pytest.mark.long
def test_a_small_replica_fetches_a_large_collection_that_has_become_hot(machine):
    def slot_leader_port(key):
        slot = cluster.ask("CLUSTER", "KEYSLOT", key)
        return next(leader[1] for first, last, leader, *_ in cluster.ask("CLUSTER SLOTS") if first <= slot <= last)

    def has_fetched():
        return client.zcard(key) == 100000 and pages(machine, 3) == count

    cluster = Cluster(machine)
    cluster.settings.update({"persistence.mode": "batch", "resp.cluster": "redirect", "resp.cluster-port": 6379,
                             "eviction": "all"})
    cluster.start(1, 2, options=("--memory=512M",))
    cluster.start(3, options=("--memory=64M",))
    cluster.settle()
    key = next(key for key in map("board{}".format, range(100)) if slot_leader_port(key) == 6379)
    client = cluster.client(1)
    grow(client, "zset", key, 100000)
    count = pages(machine)
    for turn in range(200):
        names = [f"{{{key}}}cold{turn}-{i}" for i in range(200)]
        store(client, names, bytes(8000))
        store(client, names, bytes(8000))  # a second use takes them to the main queue, where the collection is
        if pages(machine, 3) == 0:
            break
    assert pages(machine, 3) == 0 and pages(machine) == count
    wait_for(has_fetched, PATIENCE, "all pages at the replica")
    assert contents(client, "zset", key) == expected("zset", 100000)
