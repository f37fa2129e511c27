"""Large steps and values in full nodes with three copies (doc/internals/STORE.md, Full memory)."""
import contextlib
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import native
from large_writes import KINDS, LargeWrite
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_eviction import MIB, count_present, fill_up, is_full, store

SMALLER = ("--memory=44M",)


def make_cluster(machine, policy, mode="off"):
    cluster = Cluster(machine)
    cluster.settings.update({"eviction": policy, "persistence.mode": mode, "tcp.stop-timeout": "0s",
                             "cluster.gossip-interval": "300ms", "cluster.lease-time": "500ms"})
    return cluster


def figure(cluster, node, name):
    return cluster.machine.counters(native.PORT + node - 1)[name]


def led_keys(cluster):
    """One key for each node."""
    ranges, keys = cluster.ask("CLUSTER", "SLOTS"), {}
    for key in map("{{{}}}".format, range(60)):
        slot = cluster.ask("CLUSTER", "KEYSLOT", key)
        keys[next(leader[1] for first, last, leader, *_ in ranges if first <= slot <= last) - 7378] = key
    return keys


def set_at_once(cluster, keys, size):
    """Returns the replies. `keys` has pairs of a node and a key."""
    with ThreadPoolExecutor(len(keys)) as pool:
        return list(pool.map(lambda pair: store(cluster.client(pair[0]), [pair[1]], bytes(size))[0], keys))


def leave_room(cluster, size):
    """Fills a cluster that evicts nothing, but for `size` bytes."""
    cluster.ask("RPUSH", "jobs", *range(3000))
    client, count = cluster.client(), 0
    while not is_full(store(client, [f"filler{count}"], bytes(98_000))[0]):
        count += 1
    for i in range(size // 102_400 + 1):
        cluster.ask("DEL", f"filler{i}")


def restart(cluster, *options):
    cluster.stop()
    cluster.start(*ALL, options=options)
    cluster.settle()


@pytest.mark.parametrize("size", [8_000_000, pytest.param(4_000_000, marks=pytest.mark.long)])
def test_of_three_leaders_one_gets_the_last_room(machine, size):
    cluster = make_cluster(machine, "none", "batch")
    cluster.found()
    leave_room(cluster, size + MIB)
    keys = led_keys(cluster)
    replies = set_at_once(cluster, keys.items(), size)
    assert replies.count(True) == 1 and sum(map(is_full, replies)) == 2, replies
    assert cluster.ask("LPOP", "jobs") == b"0"
    restart(cluster)
    assert [cluster.ask("STRLEN", key) for key in keys.values()] == [size * (reply is True) for reply in replies]
    assert not any("the data takes" in node.log() for node in cluster.nodes.values())


def test_nodes_over_their_budget_start_and_take_reads_and_removals(machine):
    cluster = make_cluster(machine, "none", "batch")
    cluster.found()
    writes = {kind: LargeWrite(kind, f"{{{kind}}}", 4 * MIB, 0) for kind in KINDS}
    for write in writes.values():
        cluster.ask(*write.store())
    cluster.ask("XGROUP", "CREATE", "{stream}", "group", 0)
    restart(cluster, "--memory=28M")
    assert all("the data takes" in node.log() for node in cluster.nodes.values())
    cluster.terminate(2)  # its resync brings the same data back
    cluster.start(2, options=("--memory=28M",))
    cluster.settle()
    assert all(cluster.ask(*write.measure()) == write.count for write in writes.values())
    assert len(cluster.ask("GET", "{string}")) == 4 * MIB
    cluster.await_error("maxmemory", "SET", "new", 1)
    for command in (("LPOP", "{list}"), ("SPOP", "{set}"), ("ZPOPMIN", "{sorted set}"), ("HDEL", "{hash}", 1),
                    ("XREADGROUP", "GROUP", "group", "me", "COUNT", 1, "STREAMS", "{stream}", ">"),
                    ("XDEL", "{stream}", "1-0"), ("EXPIRE", "key1", 999), ("LTRIM", "{list}", 0, 3000),
                    ("ZREMRANGEBYRANK", "{sorted set}", 0, 1000), ("XTRIM", "{stream}", "MAXLEN", 10)):
        assert cluster.ask(*command), command
    for write in writes.values():
        cluster.ask(*write.remove())
    assert cluster.ask("SET", "new", bytes(2 * MIB)) and cluster.losses() == (0, 0)


@pytest.mark.parametrize("policy", [pytest.param("all", marks=pytest.mark.long), "volatile"])
def test_a_node_that_returns_smaller_keeps_large_values_and_the_cluster_takes_more(machine, policy):
    cluster = make_cluster(machine, policy)
    cluster.found()
    writes = [LargeWrite("string", f"{{{i}}}", 2 * MIB) for i in range(22)]
    for write in writes:
        cluster.ask(*write.store())
    cluster.terminate(3)
    cluster.start(3, options=SMALLER)
    cluster.settle()
    assert figure(cluster, 3, "item_bytes") > 20 * MIB
    assert sum(cluster.ask(*write.measure()) == write.count for write in writes) >= 10
    pipeline = cluster.client().pipeline(transaction=False)
    for i in range(250):
        pipeline.execute_command(*LargeWrite("list", f"{{list{i}}}", 250_000).store()).set(f"small{i}", 1, ex=99)
    assert not any(map(is_full, pipeline.execute(raise_on_error=False)))
    for kind in "string", "tiny keys":
        cluster.ask(*(write := LargeWrite(kind, "{new}", 6 * MIB)).store())
        assert cluster.ask(*write.measure()) == write.count
    assert figure(cluster, 3, "item_bytes") > 20 * MIB and figure(cluster, 3, "items") >= write.count


@pytest.mark.long
def test_large_values_with_an_expiry_refuse_no_small_write(machine):
    cluster = make_cluster(machine, "volatile")
    cluster.start(1, 2)
    cluster.start(3, options=SMALLER)
    cluster.settle()
    client, replies = cluster.client(), []
    with ThreadPoolExecutor(6) as pool:  # these values are just too short for a reservation
        loads = [pool.submit(store, cluster.client(1 + i % 3), range(i, 240, 6), bytes(1_200_000), ex=999)
                 for i in range(6)]
        while not all(load.done() for load in loads):
            replies += store(client, [f"small{len(replies)}"], 1)
    assert not any(map(is_full, replies)) and sum(load.result().count(True) for load in loads) > 200
    protected = fill_up(client, bytes(10_000))  # but keys without an expiry still end at the smallest node
    assert len(protected) * 10_000 < 44 * MIB and count_present(client, protected) == len(protected)
    cluster.settle()


def peak_mib(node):
    with open(f"/proc/{node.pid}/status") as file:
        kib = {line.split(":")[0]: int(line.split()[1]) for line in file if "kB" in line}
    return kib["VmHWM"] - kib["RssFile"] >> 10


@pytest.mark.parametrize("memory, size", [(64, 14_000_000), pytest.param(256, 30_000_000, marks=pytest.mark.long)])
def test_large_sets_stay_within_the_limit_that_the_manual_gives(machine, limited, memory, size):
    """The limit here leaves out the room for the peaks of other features."""
    cluster, limit = make_cluster(machine, "all"), memory * 9 // 8 + 96
    cluster.start(*ALL, options=(f"--memory={memory}M",), wrap=limited(limit))
    cluster.settle()
    store(cluster.client(), range(memory * 135), bytes(8000))
    replies = set_at_once(cluster, [(1 + i % 3, f"large{i}") for i in range(12)], size)
    assert replies.count(True) >= 6, replies
    assert all(memory < peak_mib(node) <= limit for node in cluster.nodes.values())


@pytest.mark.long
def test_a_large_write_is_refused_if_an_owner_does_not_answer(machine):
    cluster = make_cluster(machine, "all")
    cluster.settings["cluster.gossip-interval"] = "5s"  # no failover comes first
    cluster.found()
    key = led_keys(cluster)[1]
    cluster.ask("SET", key, "old")
    cluster.nodes[3].process.send_signal(signal.SIGSTOP)
    with pytest.raises(redis.ResponseError, match="has not made room for this large write"):
        cluster.client().set(key, bytes(2 * MIB))
    cluster.nodes[3].process.send_signal(signal.SIGCONT)
    assert cluster.ask("GET", key) == b"old"
    wait_for(lambda: store(cluster.client(), [key], bytes(2 * MIB)) == [True], PATIENCE, "the next try")


# --- tables of fixed size, which are the default on a card ----------------------------------------------------------

def make_fixed_cluster(machine, policy):
    """The tables hold 235,000 keys. Returns the cluster and its nodes, the leader first."""
    cluster = make_cluster(machine, policy)
    cluster.settings.update({"table": "rte_hash", "writers": "one"})
    cluster.start(*ALL)
    cluster.settle()
    return cluster, cluster.owners("any")


def tiny_keys(name, count, ttl_s=9999):
    return LargeWrite("tiny keys", f"{{{name}}}", count * KINDS["tiny keys"][1], ttl_s)


def test_replicas_with_full_tables_take_a_step_that_rewrites_many_keys(machine):
    cluster, _ = make_fixed_cluster(machine, "auto")
    for number in range(25):
        cluster.ask(*tiny_keys(number, 10_000).store())
    write = tiny_keys("again", 60_000)
    cluster.ask(*write.store())
    epoch = cluster.status()["epoch"]
    cluster.ask(*write.store())
    assert cluster.ask(*write.measure()) == write.count and cluster.status()["epoch"] == epoch
    assert all(figure(cluster, n, "items") > 170_000 for n in ALL)


@pytest.mark.long
def test_a_resync_into_a_table_that_is_too_small_for_a_step_holds_up_no_write(machine):
    """A replica in sync would refuse the step's reservation, but this one is not asked."""
    def keep_writing():
        with cluster.client(leader) as client:
            while not done.is_set():
                with contextlib.suppress(redis.ResponseError):
                    client.execute_command(*tiny_keys("again", 150_000).store())

    def count(name):
        return figure(cluster, leader, f"copies_{name}")

    def restart_meets_a_step():
        done_before, broken_before = count("filled"), count("fills_broken")
        cluster.terminate(replica)
        cluster.start(replica, options=("--items-max=80000",))
        wait_for(lambda: count("filled") > done_before or count("fills_broken") > broken_before, PATIENCE, "its end")
        return count("fills_broken") > broken_before

    cluster, (leader, _, replica) = make_fixed_cluster(machine, "auto")
    done = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(keep_writing)
        try:
            wait_for(restart_meets_a_step, 2 * PATIENCE, "a step during a resync")
        finally:
            done.set()
    cluster.settle()
    assert cluster.ask("SET", "later", 1)


def test_a_takeover_repeats_more_protected_keys_than_the_tables_have_room_for(machine):
    cluster, (leader, first, second) = make_fixed_cluster(machine, "none")
    write = tiny_keys("once", 150_000, 0)
    with ThreadPoolExecutor(1) as pool:
        pool.submit(cluster.client(leader).execute_command, *write.store())
        wait_for(lambda: min(figure(cluster, n, "items") for n in (first, second)) > 0, PATIENCE, "the first keys")
        cluster.nodes[leader].kill()
    assert cluster.ask(*write.measure(), node=first) in (0, write.count)
    assert cluster.ask("SET", "later", 1, node=second)
