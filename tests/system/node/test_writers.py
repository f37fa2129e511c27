"""Transactions on nodes with several workers, and the settings writers and resp.non_atomic."""
import contextlib
import json
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from cluster import UnixConnection
from rack import wait_for
from test_cluster_persistence import Cluster
from test_persistence import connect, fill, start

TWO = ("--workers=2", "--float-lcores")
APART, TAGGED = [f"account:{i}" for i in range(30)], [f"{{bank}}:{i}" for i in range(30)]
CLIENTS, ROUNDS = 4, 100


def needs_gib(gib):
    has = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return pytest.mark.skipif(has < gib << 30, reason=f"the machine has less than {gib} GiB")


def settled_size(client):
    sizes = [-1, client.dbsize()]
    while sizes[-1] != sizes[-2]:
        time.sleep(0.2)
        sizes.append(client.dbsize())
    return sizes[-1]


def count(client, keys, may_fail=False):
    """Only the first key is watched, and the sum is read from the last. Returns how many rounds ended with an error."""
    def add_one(pipe):
        value = int(pipe.get(keys[-1]) or 0)
        pipe.multi()
        pipe.delete(keys[-1])
        pipe.mset(dict.fromkeys(keys, value + 1))
    errors = 0
    for _ in range(ROUNDS):
        try:
            client.transaction(add_one, keys[0])
            assert len(set(client.mget(keys))) == 1
        except redis.ResponseError:
            if not may_fail:
                raise
            errors += 1
    return errors


def expect_exact_count(clients, keys, may_fail=False):
    """On a slow machine a cluster may lose a lease, which leaves transactions in doubt."""
    with ThreadPoolExecutor(CLIENTS) as pool:
        in_doubt = sum(pool.map(lambda client: count(client, keys, may_fail), clients))
    [total] = {int(value) for value in clients[0].mget(keys)}
    assert 0 < CLIENTS * ROUNDS - in_doubt <= total <= CLIENTS * ROUNDS


@pytest.mark.parametrize("mode", ["off", "batch"])
def test_by_default_transactions_span_slots_in_a_full_cache(machine, mode):
    _, client = start(machine, mode, *TWO, "--memory=24M")
    fill(client, 30000, bytes(1000))
    expect_exact_count([connect(machine) for _ in range(CLIENTS)], APART)


def test_several_writers_need_a_hash_tag_until_the_setting_is_reloaded(machine):
    path = f"{machine.dir}/node.yaml"
    with open(path, "w") as config:
        config.write("writers: all\n")
    node, client = start(machine, "off", *TWO, "--config", path)
    with pytest.raises(redis.ResponseError, match="hash tag.*writers: one"):
        count(client, APART)
    assert client.dbsize() == 0
    with pytest.raises(redis.ResponseError, match="hash tag.*writers: one"):
        client.pipeline().incr(APART[0]).incr(APART[1]).execute()
    assert client.dbsize() == 0 and client.mset(dict.fromkeys(APART, 1))
    expect_exact_count([connect(machine) for _ in range(CLIENTS)], TAGGED)
    with open(path, "a") as config:
        config.write("resp:\n  non_atomic: plain\n")
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: "settings changed: resp.non_atomic" in node.log(), 30, "the reload")
    assert client.pipeline().incr(APART[0]).incr(APART[1]).execute() == [2, 2]
    assert machine.counters(7411)["exec_non_atomic"] == 1


def test_no_setting_may_lose_updates(machine):
    node = machine.start("--resp.non-atomic=all", "--check-config")
    assert node.process.wait(30) != 0 and "hash tags, or set writers: one" in node.log(), node.log()


def test_any_worker_reads_collections_in_order(machine):
    """A worker reads a flat collection itself, and leaves one with pages to its owner."""
    start(machine, "batch", *TWO, "--writers=all")
    for client in [connect(machine) for _ in range(CLIENTS)]:
        with client.pipeline(transaction=False) as pipe:
            for number, key in enumerate(APART):
                pipe.hset(key, mapping={"n": number, "pad": bytes(6000 * (number % 2))})
            pipe.execute()
            for key in APART:
                pipe.hget(key, "n").hlen(key).sismember(f"{key}:none", "a")
            assert pipe.execute() == [part for number in range(len(APART)) for part in (b"%d" % number, 2, False)]


@pytest.mark.parametrize("option", ["--resp.cluster=redirect", "--resp.enabled=false"])
def test_any_single_node_on_sockets_has_one_writer(machine, option):
    assert "2 workers, one writer" in machine.start(*TWO, option).ready().log()


def resident_mib(node):
    with open(f"/proc/{node.process.pid}/statm") as statm:
        return int(statm.read().split()[1]) * os.sysconf("SC_PAGE_SIZE") >> 20


@needs_gib(17)
@pytest.mark.parametrize("mode", ["off", "batch"])
def test_a_large_node_has_atomic_transactions_and_touches_little_memory(machine, mode):
    node, client = start(machine, mode, *TWO, "--memory=16G")
    expect_exact_count([connect(machine) for _ in range(CLIENTS)], APART)
    fill(client, 100000, bytes(100))
    assert len(set(client.scan_iter(count=1000))) == 100000 + len(APART)
    assert resident_mib(node) < 300


@needs_gib(17)
def test_all_listings_reach_the_high_positions_of_a_large_table(machine):
    options, keys = (*TWO, "--memory=16G", "--items-max=400000000"), {b"key%d" % number for number in range(60)}
    node, client = start(machine, "batch", *options)
    fill(client, len(keys))
    cursors, in_steps = [0], []
    while len(cursors) == 1 or cursors[-1] != 0:
        [(cursor, found)] = client.pipeline().scan(cursors[-1], count=3).execute()
        assert client.scan(cursors[-1], count=3) == (cursor, found)
        cursors.append(cursor)
        in_steps += found
    assert max(cursors) > 1 << 28 and sorted(in_steps) == sorted(client.keys()) == sorted(keys)
    assert client.randomkey() in keys and set(machine.cli("keys").stdout.encode().split()) == keys
    client.save()
    node.kill()
    assert set(start(machine, "batch", *options)[1].keys()) == keys


@needs_gib(23)
@pytest.mark.parametrize("writers", ["auto", "one", "all"])
def test_one_rte_hash_does_not_silently_replace_several(machine, writers):
    node = machine.start(*TWO, "--memory=22G", "--table=rte_hash", "--items-max=250000000", f"--writers={writers}",
                         "--check-config")
    assert (node.process.wait(30) != 0) == (writers == "auto"), node.log()
    assert ("241 million keys" in node.log()) == (writers != "all"), node.log()


@pytest.mark.parametrize("eviction", ["all", pytest.param("none", marks=pytest.mark.long)])
def test_one_writer_loads_all_that_several_full_ones_held(machine, eviction):
    options = "--workers=4", "--float-lcores", "--memory=48M", f"--eviction={eviction}"
    node, client = start(machine, "batch", *options, "--writers=all")
    with contextlib.suppress(redis.ResponseError):
        fill(client, 300000, bytes(150))
    held = settled_size(client)
    assert 100000 < held < 300000
    node.process.terminate()
    assert node.process.wait(60) == 0
    _, client = start(machine, "batch", *options)
    assert client.dbsize() == held


def test_a_busy_writer_leaves_new_connections_to_the_others(machine):
    _, client = start(machine, "off", *TWO)  # the writer has this first connection

    def accept(count):
        """Returns how many new connections each worker gets. A connection's id names its worker."""
        others.extend(connect(machine) for _ in range(count))
        workers = [(other.client_id() - 1) % 2 for other in others[-count:]]
        return [workers.count(0), workers.count(1)]

    others = []
    assert min(accept(8)) >= 3
    with ThreadPoolExecutor(1) as pool:
        script = pool.submit(client.eval, "while true do redis.call('GET', 'k') end", 0)
        time.sleep(0.5)
        shares = accept(8)
        others[-1].script_kill()
        assert script.exception()
    assert shares == [0, 8]


def test_one_writer_has_all_memory(machine):
    items = []
    for workers in 1, 4:
        node, client = start(machine, "off", f"--workers={workers}", "--float-lcores", "--memory=24M")
        fill(client, 30000, bytes(1000), "{one slot}")
        assert client.info()["maxmemory"] == 24 << 20
        items.append(client.dbsize())
        node.kill()
    assert items[1] > 0.9 * items[0] > 12000


def test_a_log_loads_with_the_other_setting(machine):
    expected = {}
    for turn, writers in enumerate(["one", "all", "one", "all"]):
        node, client = start(machine, "batch", *TWO, f"--writers={writers}")
        assert {key.decode(): client.get(key) for key in client.scan_iter()} == expected
        if turn == 0:
            fill(client, 100, prefix="flushed")
            client.flushall()
        for part in "checkpoint", "log":
            client.save()
            expected.update({f"{part}{i}": b"%d" % turn for i in range(50 * turn, 50 * turn + 100)})
            client.mset(expected if part == "checkpoint" else {k: v for k, v in expected.items() if part in k})
        client.delete(expected.popitem()[0])
        node.kill()


def test_tools_reach_the_keys_of_one_writer(machine):
    _, client = start(machine, "off", *TWO)
    for way, size in ((), 5000), (("-H", machine.address), 6000):
        for key in "a", "b":  # they would have different workers
            assert machine.cli(*way, "set", key, "v" * size).returncode == 0
            assert machine.cli(*way, "get", key).stdout.strip() == client.get(key).decode() == "v" * size
    fill(client, 98)
    assert len(machine.cli("keys").stdout.split()) == 100
    control = UnixConnection(f"{machine.dir}/n1.sock", 30)
    control.request("POST", "/v1/cache/evict?count=40")
    assert control.getresponse().status == 200 and client.dbsize() == 60
    others = [connect(machine) for _ in range(5)]
    assert {other.client_id() for other in others} < {int(line["id"]) for line in client.client_list()}


def test_a_cluster_has_transactions_within_a_slot_and_a_feature_level(machine):
    cluster = Cluster(machine)
    cluster.settings = {"workers": 2, "cluster.replication-factor": 3, "cluster.lease-time": "500ms"}
    cluster.found()
    assert "\nfeature level      11; nodes below 11 are ignored\n" in cluster.cli("status").stdout
    assert [peer["feature_level"] for peer in json.loads(cluster.cli("status", "--json").stdout)["peers"]] == [11, 11]
    with pytest.raises(redis.ResponseError, match="hash tag"):
        cluster.client().msetnx(dict.fromkeys(APART, 1))
    expect_exact_count([cluster.client(1 + i % 3) for i in range(CLIENTS)], TAGGED, may_fail=True)
