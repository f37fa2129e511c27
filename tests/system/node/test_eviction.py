"""The settings `eviction: auto`, `volatile` and `none` on real nodes: refusals, logs, smaller replicas and resyncs."""
import contextlib
import json
import random

import pytest
import redis

import native
from rack import wait_for
from test_cluster_persistence import PATIENCE, Cluster
from test_persistence import launch, memcached, start, stop

MIB = 1 << 20
TWO = ("--workers=2", "--float-lcores")
VALUE = bytes(1000)


def is_full(reply):
    return isinstance(reply, redis.ResponseError) and "maxmemory" in str(reply)


def store(client, keys, value=VALUE, **options):
    """Returns the replies."""
    pipeline = client.pipeline(transaction=False)
    for key in keys:
        pipeline.set(key, value, **options)
    return pipeline.execute(raise_on_error=False)


def fill_up(client, value=VALUE, prefix="key", **options):
    """Returns the acknowledged keys when a whole pipeline was refused for memory."""
    stored = []
    for first in range(0, 3_000_000, 500):
        keys = [f"{prefix}{i}" for i in range(first, first + 500)]
        replies = store(client, keys, value, **options)
        stored += [key for key, reply in zip(keys, replies) if reply is True]
        if all(map(is_full, replies)):
            return stored
    raise AssertionError("the node is never full")


def count_present(client, keys):
    return sum(client.exists(*keys[first:first + 5000]) for first in range(0, len(keys), 5000))


@contextlib.contextmanager
def refused():
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        yield


@pytest.mark.parametrize("policy, mode, options", [
    ("none", "off", ("--writers=one",)), ("volatile", "batch", ("--writers=all", "--table=rte_hash"))])
def test_a_full_node_refuses_more_and_keeps_what_it_has(machine, policy, mode, options):
    _, client = start(machine, mode, *TWO, "--memory=32M", f"--eviction={policy}", *options)
    jobs = [b"%01000d" % i for i in range(1000)]
    client.rpush("{a}queue", *jobs)
    client.zadd("{a}sorted", {"a": 1, "b": 2})
    client.hset("{a}hash", mapping={"a": 1, "b": 2})
    client.set("{a}lock", "owner")
    keys = fill_up(client)
    assert len(keys) * len(VALUE) > (18 if mode == "off" else 10) * MIB and client.info()["evicted_keys"] == 0
    assert client.config_get("maxmemory-policy") == {"maxmemory-policy": client.info()["maxmemory_policy"]}
    assert client.info()["maxmemory_policy"] == {"none": "noeviction", "volatile": "volatile-lfu"}[policy]

    large = bytes(200_000)
    for command in (("SET", "{a}lock", large), ("SET", "{a}lock", large, "EX", 99), ("APPEND", "{a}lock", large),
                    ("GETSET", "{a}lock", large), ("MSET", "{a}lock", large, "{a}new", 1), ("SET", "{a}new", large),
                    ("MSETNX", "{a}new", 1, "{a}next", large),
                    ("HSET", "{a}hash", "c", large), ("ZADD", "{a}sorted", 3, large), ("COPY", "{a}queue", "{a}new"),
                    ("EVAL", "redis.call('del', KEYS[1]) redis.call('rpush', KEYS[2], ARGV[1])", 2, "{a}lock",
                     "{a}new", large)):
        assert is_full(client.pipeline(transaction=False).execute_command(*command).execute(False)[0]), command[0]
        assert client.get("{a}lock") == b"owner" and not client.exists("{a}new"), command[0]
    assert b"out of memory" in memcached(machine, b"set {a}lock 0 0 200000\r\n%s\r\n" % large)
    assert b"too large" in memcached(machine, b"set {a}lock 0 0 2000000\r\n%s\r\n" % bytes(2_000_000))
    for command in (("SET", "{a}lock", bytes(2 * MIB)), ("MSET", "{a}lock", bytes(2 * MIB), "{a}sorted", 1)):
        with pytest.raises(redis.ResponseError):
            client.execute_command(*command)
        assert client.get("{a}lock") == b"owner", command[0]
    with open(f"{machine.dir}/value", "wb") as file:
        file.write(large)
    with open(file.name, "rb") as value:
        assert machine.cli("set", "{a}lock", "-", stdin=value).returncode == 4
    assert client.get("{a}lock") == b"owner" and not client.exists("{a}new")

    assert client.set("{a}lock", "other", xx=True) and client.expire("{a}lock", 999) and client.hdel("{a}hash", "a")
    assert [client.lpop("{a}queue"), client.brpop("{a}queue")[1]] == [jobs[0], jobs[-1]]
    assert client.zpopmin("{a}sorted") == [(b"a", 1)] and client.blpop("{a}none", 0.01) is None
    assert client.lrange("{a}queue", 0, -1) == jobs[1:-1] and count_present(client, keys) == len(keys)
    assert client.delete(*keys[:1000]) == 1000 and client.set("{a}new", large)
    fill_up(client, prefix="more")
    assert client.pipeline(transaction=False).flushall().set("a", bytes(MIB)).sadd("b", large).execute()


@pytest.mark.parametrize("policy, mode, writers", [("all", "batch", "all"), ("volatile", "off", "one"),
                                                   pytest.param("none", "off", "all", marks=pytest.mark.long)])
def test_small_collections_stay_whole_in_a_full_cache(machine, policy, mode, writers):
    _, client = start(machine, mode, *TWO, "--memory=32M", f"--eviction={policy}", f"--writers={writers}")
    element, lengths = bytes(1000), {}
    for first in range(0, 20_000, 250):
        keys, pipeline = [f"list{i}" for i in range(first, first + 250)], client.pipeline(transaction=False)
        for key in keys:
            pipeline.rpush(key, element).rpush(key, element).hincrby("hot", "count", 1)
            if policy == "volatile":
                pipeline.expire(key, 999)
        replies = pipeline.execute(raise_on_error=False)
        step = len(replies) // len(keys)
        assert all(isinstance(reply, int) or (policy == "none" and is_full(reply)) for reply in replies)
        lengths.update({key: sum(not is_full(reply) for reply in replies[step * i:step * i + 2])
                        for i, key in enumerate(keys)})
        counts = [reply for reply in replies[2::step] if not is_full(reply)]
        assert not counts or counts == list(range(counts[0], int(client.hget("hot", "count")) + 1))
    pipeline = client.pipeline(transaction=False)
    for key in lengths:
        pipeline.lrange(key, 0, -1)
    found = dict(zip(lengths, pipeline.execute()))
    whole = [key for key in lengths if found[key] == [element] * 2]
    assert 3000 < len(whole) < len(lengths) and (client.info()["evicted_keys"] > 0) == (policy != "none")
    assert all(found[key] == [element] * lengths[key] for key in lengths if policy == "none" or found[key])
    assert client.lpop(whole[-1]) == element and client.llen(whole[-1]) == 1


def store_collections(client):
    """Stores one small and one large collection of each type, and returns a function that reads them all."""
    for size in 3, 2000:
        members = {f"member{i:020}": i for i in range(size)}
        client.rpush(f"list{size}", *members)
        client.sadd(f"set{size}", *members)
        client.zadd(f"zset{size}", members)
        client.hset(f"hash{size}", mapping=members)
        client.xadd(f"stream{size}", members)
    names = [f"{kind}{size}" for size in (3, 2000) for kind in ("list", "set", "zset", "hash", "stream")]
    return lambda client: [client.dump(name) or pytest.fail(f"{name} is gone") for name in names]


def overfill(client, megabytes, size=10_000, **options):
    """Uses each key three times, or it would leave before it has displaced any older one."""
    for first in range(0, megabytes * MIB // size, step := max(1, MIB // size)):
        keys = [f"page{size}:{i}" for i in range(first, first + step)]
        assert store(client, keys, bytes(size), **options) == [True] * step
        client.mget(keys)
        client.mget(keys)


@pytest.mark.parametrize("mode, options", [
    ("off", ()), pytest.param("batch", (*TWO, "--writers=all", "--table=rte_hash"), marks=pytest.mark.long)])
def test_by_default_strings_and_expiring_keys_are_evicted_and_other_collections_stay(machine, mode, options):
    node, client = start(machine, mode, "--memory=48M", *options)
    read = store_collections(client)
    before = read(client)
    client.mset({"string": VALUE, "large string": bytes(2 * MIB)})
    client.rpush("small", 1)
    client.rpush("large", *[VALUE] * 1000)
    assert client.expire("small", 999) and client.expire("large", 999)
    overfill(client, 60)
    overfill(client, 60, 1500_000)
    overfill(client, 60, 1000, ex=999)
    assert client.exists("string", "large string", "small", "large") == 0 and read(client) == before
    if mode == "batch":
        node.kill()
        assert read(start(machine, mode, "--memory=48M", *options)[1]) == before


def test_by_default_mode_always_evicts_only_keys_with_an_expiry(machine):
    _, client = start(machine, "always", "--memory=32M")
    client.mset({"string": VALUE, "large string": bytes(2 * MIB)})
    client.rpush("list", 1)
    overfill(client, 64, ex=999)
    assert client.exists("string", "large string", "list") == 3 and client.info()["evicted_keys"] > 0


def fill_with_hashes(client, count):
    pipeline = client.pipeline(transaction=False)
    for i in range(count):
        pipeline.hset(f"hash{i}", "field", VALUE)
    return pipeline.execute(raise_on_error=False)


def test_by_default_a_node_full_of_collections_names_the_setting_and_changes_nothing(machine):
    node, client = start(machine, "off", "--memory=32M")
    overfill(client, 40)
    client.set("{a}counter", 1)
    replies = fill_with_hashes(client, 40_000)
    assert is_full(replies[-1]) and "setting eviction" in str(replies[-1]) and "eviction says" in node.log()
    assert count_present(client, [f"hash{i}" for i in range(40_000)]) == replies.count(1) > 18_000
    with refused():
        client.set("hash0", bytes(200_000))
    assert client.hget("hash0", "field") == VALUE
    client.delete("hash1", "hash2")
    client.set("{a}counter", 1)
    with refused():
        client.mset({"{a}counter": 2, "{a}new": bytes(100_000)})
    assert client.get("{a}counter") == b"1" and "`eviction`" in machine.cli("status").stdout


@pytest.mark.parametrize("options", [(), ("--table=rte_hash",), ("--items-max=5000",)], ids=" ".join)
def test_by_default_the_log_of_a_full_cache_is_loaded_whole(machine, options):
    node, client = start(machine, "batch", "--memory=32M", "--eviction=all", *options)
    fill_with_hashes(client, 60_000)
    keys = client.keys()
    stop(node)
    _, client = start(machine, "batch", "--memory=32M", *options)
    assert count_present(client, keys) == len(keys) >= 5000
    with refused():
        client.hset("new", "field", VALUE)


@pytest.mark.long
def test_volatile_evicts_only_keys_with_an_expiry(machine):
    _, client = start(machine, "off", *TWO, "--memory=32M", "--eviction=volatile")
    kept, freed = [f"kept{i}" for i in range(4000)], [f"freed{i}" for i in range(12000)]
    store(client, kept[::2] + freed)
    store(client, kept[1::2], ex=999)
    pipeline = client.pipeline(transaction=False)
    for key in kept[1::2]:
        pipeline.persist(key)
    for key in freed:
        pipeline.expire(key, 999)
    assert all(pipeline.execute())
    for first in range(0, 100_000, 1000):
        assert store(client, [f"passing{i}" for i in range(first, first + 1000)], ex=999) == [True] * 1000
    keys = kept + fill_up(client)
    assert count_present(client, keys) == len(keys) > 20000 and count_present(client, freed) < 7000


@pytest.mark.parametrize("options", [
    pytest.param((), marks=pytest.mark.long), ("--items-max=3000",), ("--table=rte_hash",)], ids=" ".join)
def test_small_keys_fill_the_table(machine, options):
    _, client = start(machine, "off", "--memory=16M", "--eviction=none", *options)
    keys = fill_up(client, b"1")
    with refused():
        client.mset({f"{{a}}{i}": 1 for i in range(500)})
    assert client.dbsize() == len(keys) >= 3000 and client.incr(keys[0]) == 2
    assert client.delete(*keys[:600]) == 600 and client.mset({f"{{a}}{i}": 1 for i in range(300)})


def test_a_log_is_loaded_whole_or_not_at_all(machine):
    node, client = start(machine, "batch", "--memory=32M", "--eviction=none")
    keys = fill_up(client)
    stop(node)
    for options in (("--memory=24M", "--eviction=none"), ("--memory=16M", "--eviction=volatile"),
                    ("--memory=32M", "--eviction=none", "--items-max=100")):
        assert "do not fit into this node; raise `memory`" in launch(machine, "batch", *options).refused()
    node, client = start(machine, "batch", *TWO, "--writers=all", "--memory=32M", "--eviction=volatile")
    assert count_present(client, keys) == len(keys)
    assert client.delete(*keys[:9000]) == 9000
    for first in range(0, 40000, 1000):
        store(client, [f"passing{i}" for i in range(first, first + 1000)], ex=999)
    node.kill()
    _, client = start(machine, "batch", "--memory=28M", "--eviction=volatile")
    assert count_present(client, keys) == len(keys) - 9000


def found_cluster(machine, memories, copies=3):
    cluster = Cluster(machine)
    cluster.settings = {"eviction": "none", "cluster.replication-factor": copies, "cluster.lease-time": "500ms"}
    for node, memory in enumerate(memories, 1):
        cluster.start(node, options=(f"--memory={memory}",))
    cluster.settle()
    return cluster


@pytest.mark.long
@pytest.mark.parametrize("copies", (2, 3))
def test_a_replica_with_less_memory_loses_nothing(machine, copies):
    cluster = found_cluster(machine, ("96M", "96M", "24M"), copies)
    client, keys = cluster.client(), []
    for first in range(0, 60000, 500):
        names = [f"key{i}" for i in range(first, first + 500)]
        replies = store(client, names)
        keys += [key for key, reply in zip(names, replies) if reply is True]
    assert any(map(is_full, replies)) and all(map(is_full, replies)) == (copies == 3)
    cluster.settle()
    assert "Protected keys fill this node" in " ".join(cluster.status(3)["warnings"])
    cluster.nodes[1].kill()
    assert cluster.retry(lambda client: count_present(client, keys), node=3) == len(keys) > 8000
    cluster.start(1, options=("--memory=96M",))
    cluster.retry(lambda client: client.delete(*keys[::2]), node=2)
    cluster.settle()
    cluster.retry(lambda client: client.mset({f"new{i}": VALUE for i in range(500)}))
    assert cluster.retry(lambda client: count_present(client, keys)) == len(keys[1::2])


@pytest.mark.long
def test_a_resync_that_does_not_fit_never_ends(machine):
    def in_sync(node):
        members = json.loads(cluster.cli("ring", "--json", "--timeout=60s").stdout)["members"]
        return members[[member["node_id"] for member in members].index(f"n{node}")]["slots_in_sync"]

    cluster = found_cluster(machine, ("48M",) * 3)
    keys = fill_up(cluster.client())
    cluster.nodes[2].kill()
    cluster.start(2, options=("--memory=48M",))
    cluster.settle()
    cluster.nodes[3].kill()
    cluster.start(3, options=("--memory=24M",))
    wait_for(lambda: machine.counters(native.PORT + 2)["copies_fills_refused"] > 0, PATIENCE, "a refused resync")
    assert "cannot hold all its replicas" in " ".join(cluster.status(3)["warnings"]) and in_sync(3) < 16384
    assert cluster.retry(lambda client: count_present(client, keys), node=3) == len(keys)
    kept = keys[::4]
    cluster.retry(lambda client: client.delete(*set(keys) - set(kept)))
    cluster.settle()
    cluster.nodes[1].kill()
    assert cluster.retry(lambda client: count_present(client, keys), node=3) == len(kept)


def test_by_default_the_collections_of_a_full_cluster_survive_a_resync_and_a_failover(machine):
    cluster = Cluster(machine)
    cluster.settings = {"cluster.replication-factor": 3, "memory": "48M"}
    cluster.start(1, 2, 3)
    cluster.settle()
    read = store_collections(cluster.client())
    before = read(cluster.client())
    overfill(cluster.client(), 60)
    overfill(cluster.client(), 60, 1500_000)
    cluster.nodes[3].kill()
    cluster.start(3)
    cluster.settle()
    cluster.nodes[1].kill()
    assert cluster.retry(read, node=3) == before


@pytest.mark.long
@pytest.mark.parametrize("size, keys, requests, loss", [(5000, 60_000, 60_000, 0.005), (1_500_000, 200, 2000, 0.05)])
def test_the_default_policy_has_the_hit_rate_of_a_plain_cache(machine, size, keys, requests, loss):
    """Large strings cannot use the reserve, which is a seventh of such a small node."""
    trace = random.Random(1).choices(range(keys), [(rank + 1) ** -0.9 for rank in range(keys)], k=requests)
    batch, rates = 1 + 500_000 // size, {}
    for policy in "auto", "all":
        node, client = start(machine, "off", f"--eviction={policy}")
        misses = 0
        for first in range(0, requests, batch):
            pipeline = client.pipeline(transaction=False)
            for key in trace[first:first + batch]:
                pipeline.getrange(key, 0, 0)
            missing = [key for key, found in zip(trace[first:first + batch], pipeline.execute()) if not found]
            misses += store(client, missing, bytes(size)).count(True)
        rates[policy] = 1 - misses / requests
        assert client.info()["evicted_keys"] > 0
        client.close()
        stop(node)
    assert 0.4 < rates["all"] - loss < rates["auto"] < 0.9, rates
