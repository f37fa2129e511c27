"""Collections in pages on real nodes: size, restarts, backups, full caches, clusters, and other protocols."""
import contextlib
import json
import random
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from rack import ROOT, wait_for
from test_cluster_persistence import ALL, PATIENCE
from test_collections import TWO, found_cluster, run
from test_eviction import fill_up, is_full, refused, store
from test_persistence import connect, data, fill, memcached, start, stop

MIB = 1 << 20
TYPES = ("hash", "set", "zset", "list")
SAMPLES = f"{ROOT}/tests/released/collections-2"
SAMPLE_COUNT = 700  # of the elements of each sample; it never changes


def member(number, width):
    return b"%0*d" % (width, number)


def grow(client, kind, key, count, width=40, first=0):
    for start_at in range(first, count, 1000):
        numbers = range(start_at, min(start_at + 1000, count))
        if kind == "hash":
            client.hset(key, mapping={member(i, width): i for i in numbers})
        elif kind == "zset":
            client.zadd(key, {member(i, width): i / 4 for i in numbers})
        else:
            (client.sadd if kind == "set" else client.rpush)(key, *(member(i, width) for i in numbers))
    return True


def contents(client, kind, key):
    return {"hash": client.hgetall, "set": client.smembers, "list": lambda key: client.lrange(key, 0, -1),
            "zset": lambda key: client.zrange(key, 0, -1, withscores=True)}[kind](key)


def expected(kind, count, width=40):
    members = [member(i, width) for i in range(count)]
    if kind == "hash":
        return {name: b"%d" % i for i, name in enumerate(members)}
    return {"set": set(members), "list": members, "zset": [(name, i / 4) for i, name in enumerate(members)]}[kind]


def grow_all(client, count, width=40):
    return all(grow(client, kind, kind, count, width) for kind in TYPES)


def has_all(client, count, width=40):
    return all(contents(client, kind, kind) == expected(kind, count, width) for kind in TYPES)


def pages(machine, node=1):
    figures = json.loads(machine.cli("-H", f"n{node}", "stats", "--json").stdout)
    return find(figures, "pages")


def find(tree, name):
    if not isinstance(tree, dict):
        return None
    found = [int(value) if key == name else find(value, name) for key, value in tree.items()]
    return next((value for value in found if value is not None), None)


def await_no_pages(machine, *nodes):
    wait_for(lambda: all(pages(machine, node) == 0 for node in nodes or (1,)), PATIENCE, "the end of all pages")


@pytest.mark.long
def test_a_million_members_are_deleted_in_the_background(machine):
    _, client = start(machine, "off", *TWO)
    empty = client.info()["used_memory"]
    grow(client, "set", "set", 1_000_000, 8)
    assert (client.scard("set"), client.dbsize(), client.keys()) == (1_000_000, 1, [b"set"])
    assert client.smismember("set", member(999_999, 8), "other") == [1, 0]
    before = pages(machine)
    # These commands share a pass, so the INFO shows that DEL has not freed the pages itself.
    deleted, exists, added, info = client.pipeline(transaction=False).delete("set").exists("set").sadd(
        "set", "new").info().execute()
    assert (deleted, exists, added) == (1, 0, 1) and info["used_memory"] > empty + before * 200
    await_no_pages(machine)
    assert client.smembers("set") == {b"new"}


@pytest.mark.parametrize("end", ["del", "set", "expire", "rename", "flushdb", "flushall", "memcached", "pop", "store"])
def test_no_page_outlasts_its_collection(machine, end):
    node, client = start(machine, "batch", *TWO)
    grow(client, "list", "key", 5000)
    client.set("other", 1)
    assert pages(machine) > 400
    {"del": lambda: client.delete("key"), "set": lambda: client.set("key", 1), "flushdb": client.flushdb,
     "expire": lambda: client.pexpire("key", 1), "rename": lambda: client.rename("other", "key"),
     "flushall": client.flushall, "memcached": lambda: memcached(machine, b"delete key\r\n"),
     "pop": lambda: client.lpop("key", 5000), "store": lambda: client.sunionstore("key", "nothing")}[end]()
    await_no_pages(machine)
    client.set("last", 1)
    node.kill()
    _, client = start(machine, "batch")
    assert client.type("key") != b"list"
    await_no_pages(machine)


@pytest.mark.long
def test_all_types_survive_a_kill_a_checkpoint_and_a_backup(machine):
    node, client = start(machine, "always", *TWO)
    other = redis.Redis(machine.address, db=3)
    grow_all(client, 20000, 60)
    grow(other, "zset", "{a}board", 30000)
    other.expire("{a}board", 100000)
    client.save()
    for kind in TYPES:
        grow(client, kind, kind, 25000, 60, first=20000)
    node.kill()
    assert data(machine, "verify").returncode == 0
    start(machine, "batch", *TWO, "--writers=all")
    count = pages(machine)
    run(machine, "backup", f"{machine.dir}/backup")
    for restore in (None, (), ("--add",)):
        if restore is not None:
            client.flushall()
            run(machine, "restore", f"{machine.dir}/backup", *restore)
        assert has_all(client, 25000, 60) and client.dbsize() == 4 and client.ttl("hash") == -1
        assert contents(other, "zset", "{a}board") == expected("zset", 30000) and other.ttl("{a}board") > 90000
    client.rpush("list", "newer")
    run(machine, "restore", f"{machine.dir}/backup", "--add")
    assert client.llen("list") == 25001
    run(machine, "restore", f"{machine.dir}/backup", "--overwrite")
    assert has_all(client, 25000, 60) and (client.dbsize(), other.dbsize()) == (4, 1)
    wait_for(lambda: pages(machine) < 1.3 * count, PATIENCE, "the end of the replaced pages")


@pytest.mark.long
def test_a_restore_that_does_not_fit_leaves_no_part(machine):
    node, client = start(machine, "off", "--memory=96M")
    grow(client, "list", "list", 50000, 1000)
    client.set("small", 1)
    run(machine, "backup", f"{machine.dir}/backup")
    stop(node)
    for policy in ("none", "auto", "all"):
        node, client = start(machine, "off", "--memory=32M", f"--eviction={policy}")
        result = machine.cli("restore", f"{machine.dir}/backup")
        assert result.returncode == 1 and set(client.keys()) <= {b"small"}, result
        await_no_pages(machine)
        stop(node)


def test_the_samples_of_format_2_are_read(machine):
    shutil.copytree(f"{SAMPLES}/n1.data", f"{machine.dir}/n1.data")
    _, client = start(machine, "batch", *TWO)
    assert has_all(client, SAMPLE_COUNT, 8) and pages(machine) > 50
    for kind in TYPES:
        grow(client, kind, kind, 2 * SAMPLE_COUNT, 8, first=SAMPLE_COUNT)
    assert has_all(client, 2 * SAMPLE_COUNT, 8)
    client.flushall()
    run(machine, "restore", f"{SAMPLES}/cache.backup")
    assert has_all(client, 1500, 1000)


def test_other_protocols_and_exports_get_one_value_while_it_fits(machine):
    _, client = start(machine, "off", *TWO)
    grow_all(client, 3000)
    grow(client, "hash", "huge", 30000)
    with open(f"{machine.dir}/keys", "w") as keys:
        keys.write("\n".join(TYPES) + "\n")
    with open(f"{machine.dir}/export", "w") as export:
        export.write(run(machine, "export", keys.name))
    assert memcached(machine, b"get list\r\n").startswith(b"VALUE list 1280529457 ")
    assert memcached(machine, b"append list 0 0 1\r\nx\r\n") == b"NOT_STORED\r\n"
    assert memcached(machine, b"get huge\r\n").startswith(b"SERVER_ERROR")
    assert memcached(machine, b"touch huge 1000\r\n") == b"TOUCHED\r\n" and client.hlen("huge") == 30000
    with open(keys.name, "w") as keys:
        keys.write("huge\n")
    result = machine.cli("export", keys.name)
    assert result.returncode == 2 and "backup" in result.stderr
    client.flushall()
    run(machine, "import", export.name)
    assert has_all(client, 3000)
    for kind in TYPES:
        grow(client, kind, kind, 4000, first=3000)
    assert has_all(client, 4000)


@pytest.mark.parametrize("mode, policy", [("batch", "none"), ("snapshot", "all")])
def test_renamed_values_keep_their_pages_under_other_writers(machine, mode, policy):
    """All pages are in the slot of one name, and together they fit no single shard of three."""
    def restart(*options):
        client.close()
        stop(node)
        return start(machine, mode, *common, *options)

    common, strings = (f"--eviction={policy}", "--memory=128M", "--float-lcores"), [f"s{i}" for i in range(24)]
    node, client = start(machine, mode, *common)
    for key in strings * 2:  # the second value replaces one that was renamed too
        assert client.set("temporary", b"a" * 2_000_000) and client.rename("temporary", key)
    for kind in "zset", "hash":
        grow(client, kind, "temporary", 30000)
        assert client.rename("temporary", "between") and client.rename("between", kind)
    for turn, (workers, writers) in enumerate([(3, "all"), (2, "all"), (2, "one"), (3, "all")]):
        node, client = restart(f"--workers={workers}", f"--writers={writers}")
        for key in strings:
            assert client.get(key) == (b"b" * turn).ljust(2_000_000, b"a") and client.setrange(key, turn, "b")
        for kind in "zset", "hash":
            assert contents(client, kind, kind) == expected(kind, 30000 + 50 * turn)
            grow(client, kind, kind, 30050 + 50 * turn, first=30000 + 50 * turn)
        if turn == 1:
            client.save()
    client.delete(*client.keys())
    await_no_pages(machine)


@pytest.mark.parametrize("writers", ["one", "all"])
def test_rename_and_copy(machine, writers):
    node, client = start(machine, "batch", *TWO, f"--writers={writers}")
    grow(client, "zset", "{a}huge", 30000)
    grow(client, "hash", "medium", 3000)
    assert client.rename("{a}huge", "{a}renamed") and client.copy("{a}renamed", "{a}copy")
    client.zpopmax("{a}copy", 10)
    for name in ("b", "c", "d", "medium"):
        assert client.rename("medium", name) and client.rename(name, "medium")
    assert client.rename("{a}renamed", "elsewhere")
    assert client.rename("elsewhere", "{a}renamed")
    node.kill()
    start(machine, "batch", *TWO, "--writers=all")
    assert sorted(client.keys()) == [b"medium", b"{a}copy", b"{a}renamed"]
    assert contents(client, "zset", "{a}renamed") == expected("zset", 30000)
    assert contents(client, "zset", "{a}copy") == expected("zset", 29990)
    assert contents(client, "hash", "medium") == expected("hash", 3000)
    client.delete(*client.keys())
    await_no_pages(machine)


@pytest.mark.parametrize("options", [
    ("--writers=one",), pytest.param(("--writers=all", "--table=rte_hash"), marks=pytest.mark.long)], ids=" ".join)
def test_a_full_cache_evicts_whole_collections_and_keeps_the_used_one(machine, options):
    _, client = start(machine, "batch", *TWO, "--memory=64M", "--eviction=all", *options)
    grow(client, "hash", "hot", 20000)
    for number in range(60):
        grow(client, TYPES[number % 4], f"cold{number}", 2000, 400)
        fill(client, 500, bytes(1000), f"plain{number}-")
        assert client.hget("hot", member(7, 40)) == b"7"
    found = [contents(client, TYPES[number % 4], f"cold{number}") for number in range(60)]
    assert all(not value or value == expected(TYPES[number % 4], 2000, 400) for number, value in enumerate(found))
    assert 3 < sum(map(bool, found)) < 50 and contents(client, "hash", "hot") == expected("hash", 20000)
    client.delete(*client.keys())
    await_no_pages(machine)


@pytest.mark.parametrize("policy", ["all", "volatile", "none"])
def test_a_collection_that_outgrows_the_cache(machine, policy):
    _, client = start(machine, "batch", "--memory=32M", f"--eviction={policy}")
    lengths = []
    with contextlib.suppress(redis.ResponseError):
        for _ in range(600):
            lengths.append(client.rpush("queue", *[bytes(1000)] * 100))
    assert max(lengths) > 15000 and len(client.lrange("queue", 0, -1)) == client.llen("queue")
    if policy != "all":
        with refused():
            client.rpush("queue", *[bytes(1000)] * 100)
        assert client.llen("queue") == lengths[-1] == 100 * len(lengths)
        while client.lpop("queue", 1000):
            pass
    wait_for(lambda: not is_full(client.pipeline().rpush("queue", 1).execute(raise_on_error=False)[0]), PATIENCE,
             "room")


@pytest.mark.parametrize("policy, options", [
    ("all", ("--writers=all", "--table=rte_hash")),
    pytest.param("volatile", ("--writers=one",), marks=pytest.mark.long),
    pytest.param("none", ("--writers=all",), marks=pytest.mark.long)])
def test_pipelined_updates_without_a_log_agree_with_a_model_while_the_cache_fills(machine, policy, options):
    """Pages change in place here. A full node may refuse an update, but then it must have no effect."""
    def update(number):
        own, chance, key = connect(machine), random.Random(number), f"board{number}"
        scores = dict(expected("zset", 6000))
        grow(own, "zset", key, 6000)
        while not is_filled.is_set():
            names, pipeline = [member(chance.randrange(6600), 40) for _ in range(60)], own.pipeline(transaction=False)
            changes = [(name, chance.choice([None, 0.25, -300, 700])) for name in names]
            for name, by in changes:
                pipeline.zrem(key, name) if by is None else pipeline.zincrby(key, by, name)
            for (name, by), reply in zip(changes, pipeline.execute(raise_on_error=False)):
                if is_full(reply):
                    assert policy != "all"
                elif by is None:
                    assert reply == (scores.pop(name, None) is not None)
                else:
                    scores[name] = scores.get(name, 0) + by
                    assert reply == scores[name]
            ranked = sorted(scores.items(), key=lambda pair: pair[::-1])
            rank = chance.randrange(len(ranked) - 50)
            assert own.zrange(key, rank, rank + 49, withscores=True) == ranked[rank:rank + 50]
            have_begun[number].set()
        return contents(own, "zset", key) == ranked

    _, client = start(machine, "off", *TWO, "--memory=32M", f"--eviction={policy}", *options)
    is_filled, have_begun = threading.Event(), [threading.Event() for _ in range(3)]
    with ThreadPoolExecutor(3) as pool:
        results = pool.map(update, range(3))
        try:
            assert all(event.wait(PATIENCE) for event in have_begun)
            for first in range(0, 45_000, 500):
                store(client, [f"plain{i}" for i in range(first, first + 500)], bytes(1000))
        finally:
            is_filled.set()
        assert all(results) and client.dbsize() < 30_000


def test_with_eviction_volatile_only_expiring_collections_make_room(machine):
    _, client = start(machine, "batch", "--memory=32M", "--eviction=volatile")
    for key in ("kept", "persisted", "expiring"):
        grow(client, "hash", key, 6000, 1000)
    assert client.expire("expiring", 10000) and client.expire("persisted", 10000) and client.persist("persisted")
    fill_up(client)
    wait_for(lambda: not client.exists("expiring"), PATIENCE, "the eviction")
    fill_up(client, prefix="more")
    assert client.hgetall("kept") == client.hgetall("persisted") == expected("hash", 6000, 1000)
    assert client.hdel("kept", member(0, 1000)) == 1


@pytest.mark.long
def test_one_hash_holds_the_tags_of_50000_pages(machine):
    """The commands of the Redis cache handler for Next.js, which scans that hash to invalidate a tag."""
    _, client = start(machine, "batch", *TWO)
    for first in range(0, 50000, 500):
        pipeline = client.pipeline(transaction=False)
        for i in range(first, first + 500):
            tags = ["_N_T_/layout", "_N_T_/products/layout", "_N_T_/products/[id]/page", f"_N_T_/products/{i}"]
            pipeline.set(f"/products/{i}", "page").hset("__sharedTags__", f"/products/{i}", json.dumps(tags))
        pipeline.execute()
    tagged = [page for page, tags in client.hscan_iter("__sharedTags__", count=100) if b'7"' in tags]
    assert len(tagged) == len(set(tagged)) == 5000
    assert client.unlink(*tagged) == client.hdel("__sharedTags__", *tagged) == 5000
    assert client.hlen("__sharedTags__") == client.dbsize() - 1 == 45000


@pytest.mark.long
def test_a_cluster_keeps_them_through_a_failover_a_resync_and_a_restart(machine):
    def push(client):
        acknowledged = []
        while not done.is_set():
            with contextlib.suppress(redis.ResponseError):
                number = client.incr("numbers")
                client.pipeline().zadd("{hot}zset", {number: number}).hset("{hot}hash", number, 1).execute()
                acknowledged.append(number)
                progress.append(number)
        return acknowledged

    def advance():
        before = len(progress)
        wait_for(lambda: job.done() or len(progress) > before + 50, PATIENCE, "progress")

    def check(client):
        added = {int(name) for name in client.zrangebyscore("{hot}zset", "(0", "inf") if name[:1] != b"0"}
        assert added == {int(name) for name in client.hkeys("{hot}hash") if name[:1] != b"0"} >= set(job.result())
        assert client.zcard("{hot}zset") == client.hlen("{hot}hash") == 5000 + len(added)
        return has_all(client, 30000)

    cluster, done, progress = found_cluster(machine), threading.Event(), []
    cluster.retry(lambda client: client.delete(*TYPES) >= 0 and grow_all(client, 30000), node=2)
    cluster.retry(lambda client: [grow(client, kind, "{hot}" + kind, 5000) for kind in ("zset", "hash")])
    with ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as stack:
        stack.callback(done.set)
        job = pool.submit(push, cluster.client(3))
        for node in (1, 2):
            advance()
            cluster.nodes[node].kill()
            advance()
            if node == 2:
                shutil.rmtree(f"{machine.dir}/n2.data")
            cluster.start(node)
            cluster.settle()
    assert all(cluster.retry(check, node) for node in ALL)
    run(machine, "-H", "n2", "backup", f"{machine.dir}/backup")
    cluster.kill()
    cluster.start(*ALL)
    assert cluster.retry(check)
    cluster.ask("DEL", *TYPES, "{hot}zset", "{hot}hash")
    await_no_pages(machine, *ALL)
    cluster.settle()
    run(machine, "-H", "n3", "restore", f"{machine.dir}/backup", "--add")
    assert cluster.retry(check)
