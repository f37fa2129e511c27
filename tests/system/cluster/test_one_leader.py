"""Clusters with `writers: one`, in which one node leads all keys. Clients mostly ask another node."""
import contextlib
import json
import os
import random
import re
import shutil
import signal
import threading

import pytest
import redis

import local
import native
from cluster import Asker
from rack import ROOT, wait_for
from test_cluster_persistence import ALL, ITEMS, PATIENCE, Cluster
from test_logins import slipring
from test_persistence import fill, memcached

TRANSFER = "redis.call('decr', ARGV[1]) redis.call('incr', ARGV[2]) return redis.call('rpush', 'journal', ARGV[3])"
ACCOUNTS = [f"account:{i}" for i in range(20)]


class OneLeader(Cluster):
    def __init__(self, machine, **settings):
        super().__init__(machine)
        self.seeds, self.witnesses = ALL, ()
        self.settings.update({"writers": "one", "workers": 2, "cluster.lease-time": "300ms", **settings})

    def running(self):
        return [n for n, node in self.nodes.items() if node.process.poll() is None and n not in self.witnesses]

    def roles(self, role, node=None):
        members = self.status(node or self.running()[0])["roles"]
        return [int(member["node_id"][1:]) for member in members if member["role"] == role]

    def owners(self):
        return self.roles("leader") + self.roles("replica")

    def settle(self):
        def epoch_if_settled(n):
            status = self.status(n)
            is_settled = (set(self.running()) <= {int(member["node_id"][1:]) for member in status["roles"]}
                          and self.cli("status", "--wait", "--timeout=1ms", node=n).returncode == 0)
            return status["epoch"] if is_settled else -n
        wait_for(lambda: min(epochs := list(map(epoch_if_settled, self.running()))) == max(epochs) > 0, PATIENCE,
                 "a settled cluster")

    def await_new_leader(self, former):
        return wait_for(lambda: [n for n in self.roles("leader") if n != former], PATIENCE, "a failover")[0]

    def forwarded(self):
        return [self.machine.counters(native.PORT + 2 * (n - 1))["forward_sent"] for n in ALL]


@pytest.fixture(scope="module")
def three():
    with local.machine() as machine:
        cluster = OneLeader(machine, eviction="none", **{"memcached.udp": "true", "memcached.allow": "127.0.0.0/8"})
        cluster.found()
        yield cluster


@pytest.fixture
def replica(three):
    """The number of a replica in an empty cluster."""
    three.settle()
    three.ask("FLUSHALL")
    return three.roles("replica")[0]


# --- the scope --------------------------------------------------------------------------------------------------------

def test_commands_transactions_and_scripts_need_no_hash_tags(three, replica):
    def use(client):
        client.flushall()
        client.rpush("queue", 1, 2)
        client.mset({"weight:1": 9, "weight:2": 4})
        with client.pipeline() as pipeline:
            pipeline.watch("queue", "other")
            pipeline.multi()
            pipeline.sort("queue", by="weight:*").lmove("queue", "active").keys("act*").copy("active", "copy", 2)
            replies = pipeline.execute()
        return replies + [client.eval("#!lua flags=no-cluster\nreturn redis.call('set', 'undeclared', 1)", 0),
                          client.eval("return redis.call('del', unpack(redis.call('keys', 'weight:*')))", 0),
                          client.eval("return redis.call('dbsize')", 0), client.msetnx({"a": 1, "b": 2})]
    assert three.retry(use, replica) == [[b"2", b"1"], b"1", [b"active"], True, b"OK", 2, 3, True]
    assert three.ask("INFO", node=replica)["cluster_enabled"] == 0
    three.await_error("cluster support disabled", "CLUSTER", "SLOTS", node=replica)
    wait_for(lambda: [three.ask("INFO", node=n)["db0"]["keys"] for n in ALL] == [5] * 3, PATIENCE, "equal counts")


def test_a_step_counts_and_finds_its_own_keys(three, replica):
    script = """redis.call('set', 'first', 1)
        local found, count = redis.call('randomkey'), redis.call('dbsize')
        redis.call('del', 'first')
        return {found, count, redis.call('dbsize')}"""

    def use(client):
        client.flushall()
        return client.eval(script, 0), client.pipeline().dbsize().set("a", 1).set("b", 1).dbsize().execute()
    assert three.retry(use, replica) == ([b"first", 1, 0], [0, True, True, 2])


def scan_in_script(cluster, cursor, node):
    return cluster.ask("EVAL", "return redis.call('scan', ARGV[1], 'count', 20)", 0, cursor, node=node)


def test_scripts_and_plain_scans_take_each_others_cursors(three, replica):
    three.retry(lambda client: fill(client, 1000))
    epoch, cursor, keys = three.status()["epoch"], 0, []
    for turn in range(1000):
        cursor, page = scan_in_script(three, cursor, replica) if turn % 2 else three.ask("SCAN", cursor, node=replica)
        keys += page
        if int(cursor) == 0:
            break
    assert len(set(keys)) == 1000 and (len(keys) == 1000 or three.status()["epoch"] != epoch)


def test_the_only_writer_has_all_memory(three, replica):
    three.retry(lambda client: fill(client, 36000, bytes(1000)), replica)
    assert three.ask("DBSIZE") == 36000


def test_the_library_and_redis_clients_share_signed_counters(three, replica):
    three.ask("RPUSH", "list", 1)
    with slipring.Cache(three.machine.address, native.PORT + 2 * (replica - 1), timeout=PATIENCE) as cache:
        assert (cache.incrby("n", -5, ttl=600), three.ask("DECRBY", "n", 2), cache.incrby("n")) == (-5, -7, -6)
        with pytest.raises(slipring.NotANumber):
            cache.incrby("list")
    for i in range(6):  # each worker of each node; 32 is SIGNED
        result = three.machine.client(native.PORT + i).call(native.INCR, b"n", extras=b"\xff" * 8, flags=32)
        assert int.from_bytes(result.extras, "little", signed=True) == -7 - i
    assert three.ask("GET", "n", node=replica) == b"-12" and three.ask("TTL", "n") > 500


def test_all_protocols_share_the_keys(three, replica):
    port, large = native.PORT + 2 * (replica - 1), random.randbytes(300_000)
    with slipring.Cache(three.machine.address, port, timeout=PATIENCE) as cache:
        cache.mset({f"native{i}": b"n" for i in range(50)})
        cache.set("large", large)
        assert cache.get("large") == large == three.ask("GET", "large", node=replica)
    # These frames name the slot by the key's CRC, and go to any node and worker, as those of earlier libraries do.
    for i in range(6):
        client = three.machine.client(native.PORT + i)
        client.set(b"frame%d" % i, b"f")
        assert client.call(native.GET, b"native%d" % i).value == b"n"
    replies = memcached(three.machine, b"set text 0 0 1\r\nt\r\nget frame5\r\n", 3)
    assert replies == b"STORED\r\nVALUE frame5 0 1\r\nf\r\n"
    with contextlib.closing(Asker(f"{three.machine.dir}/n{replica}.sock", PATIENCE)) as ask:
        assert ask("PUT", "/v1/cache/http", "h")[0] < 300 and ask("GET", "/v1/cache/text")[2] == b"t"
    assert len(three.cli("keys", node=replica).stdout.split()) == three.ask("DBSIZE") == 59


def test_a_stalled_replica_gets_only_the_keys_that_were_written(three, replica):
    """These writes would overflow the backlog if it remembered only one key of a slot."""
    leader, = three.roles("leader")
    keys, mark = [str(i).ljust(4000, "k") for i in range(3)], len(three.nodes[leader].log())
    with stalled(three.nodes[replica]):
        three.ask("MSET", *(word for key in keys for word in (key, 0)), node=leader)
        for _ in range(10):
            three.retry(lambda client: write_in_turn(client, keys), leader)
    three.settle()
    wait_for(lambda: f"n{replica} finished a partial resync of all keys" in three.nodes[leader].log()[mark:], PATIENCE,
             "a partial resync")


@contextlib.contextmanager
def stalled(node):
    node.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.process.send_signal(signal.SIGCONT)


def write_in_turn(client, keys):
    pipeline = client.pipeline(transaction=False)
    for i in range(1000):
        pipeline.set(keys[i % len(keys)], i)
    pipeline.execute()


# --- failovers --------------------------------------------------------------------------------------------------------

@contextlib.contextmanager
def transfers(cluster):
    """Scripts without keys run through all nodes. Afterwards none may be lost, repeated or torn."""
    def work():
        for number in range(10 ** 6):
            with contextlib.suppress(redis.RedisError):
                clients[number % len(clients)].eval(TRANSFER, 0, *random.sample(ACCOUNTS, 2), number)
                acknowledged.append(number)
            if done.wait(0.002):
                return

    def await_progress():
        count = len(acknowledged) + 50
        wait_for(lambda: len(acknowledged) > count, PATIENCE, "more transfers")

    acknowledged, done, clients = [], threading.Event(), list(map(cluster.client, cluster.running()))
    thread = threading.Thread(target=work)
    thread.start()
    try:
        await_progress()
        yield await_progress
        await_progress()
    finally:
        done.set()
        thread.join()
    node = cluster.running()[0]
    journal = list(map(int, cluster.ask("LRANGE", "journal", 0, -1, node=node)))
    assert set(acknowledged) <= set(journal) and len(journal) == len(set(journal))
    assert sum(int(balance or 0) for balance in cluster.ask("MGET", *ACCOUNTS, node=node)) == 0


@pytest.mark.parametrize("mode", ("batch", "always"))
def test_no_script_is_lost_when_the_leader_or_all_nodes_are_killed(machine, mode):
    """Durable writes, and the resyncs after a flush, also reach the workers that store no keys and have no room."""
    cluster = OneLeader(machine, eviction="none", **{"persistence.mode": mode})
    cluster.found()
    cluster.ask("FLUSHALL")
    cluster.ask("MSET", *(word for item in ITEMS.items() for word in item))
    leader, replica, _ = cluster.owners()
    cursor, first_keys = scan_in_script(cluster, 0, replica)
    with transfers(cluster) as await_progress:
        cluster.nodes[leader].kill()
        cluster.await_new_leader(leader)
        await_progress()
        keys = set(first_keys)
        while int(cursor) != 0:  # the cursor is a position in the former leader's table
            cursor, page = scan_in_script(cluster, cursor, replica)
            keys |= set(page)
        assert keys >= set(map(str.encode, ITEMS))
        cluster.start(leader)
        cluster.settle()
        cluster.kill()
        cluster.start(*ALL)


def test_the_library_goes_straight_to_the_leader_also_while_the_former_one_lacks_the_keys(machine):
    cluster = OneLeader(machine)
    cluster.found()
    former, *replicas = cluster.owners()

    def is_direct(leader):
        before = cluster.forwarded()
        assert cache.mget(ITEMS) == ITEMS
        cache.mset(ITEMS)
        return before == cluster.forwarded() and \
            {cache.owner(key).port for key in ITEMS} == {native.PORT + 2 * (leader - 1)}
    with slipring.Cache(machine.address, native.PORT + 2 * (replicas[0] - 1), timeout=PATIENCE) as cache:
        wait_for(lambda: is_direct(former), PATIENCE, "direct requests")
        for n in replicas:
            assert cluster.cli("pause", node=n).returncode == 0
        cluster.nodes[former].kill()
        leader = cluster.await_new_leader(former)
        cluster.start(former)
        wait_for(lambda: f"n{former} (not in sync)" in cluster.cli("status", node=leader).stdout, PATIENCE,
                 "its return")
        wait_for(lambda: is_direct(leader), PATIENCE, "direct requests")
        result = cluster.cli("status", "--wait", "--timeout=1s", node=leader)
        assert result.returncode != 0 and "all keys have fewer than 3 copies" in result.stderr


def test_two_nodes_with_a_witness(machine):
    cluster = OneLeader(machine, **{"cluster.replication-factor": 2})
    cluster.witnesses = (3,)
    cluster.start(1, 2)
    cluster.start(3, options=("--witness",))
    cluster.settle()
    assert sorted(cluster.owners()) == [1, 2] and not cluster.roles("spare")
    with transfers(cluster):
        cluster.nodes[cluster.roles("leader")[0]].kill()
    cluster.terminate(3)
    del cluster.settings["writers"]
    assert "belongs to a cluster with writers: one" in refusal(cluster, 3, "--witness")


@pytest.mark.parametrize("eviction", ("all", pytest.param("volatile", marks=pytest.mark.long), "none"))
def test_a_full_cluster_fails_over_and_resyncs(machine, eviction):
    cluster = OneLeader(machine, eviction=eviction, memory="48M", **{"persistence.mode": "off"})
    cluster.found()
    leader, replica, _ = cluster.owners()

    def write_batch(client, first):
        pipeline = client.pipeline(transaction=False)
        for i in range(first, first + 100):
            pipeline.set(f"filler{i}", bytes(8000), ex=1000)
        return pipeline.execute(raise_on_error=False)
    replies = [reply for first in range(0, 8000, 100) for reply in cluster.retry(
        lambda client: write_batch(client, first), replica)]
    stored = [f"filler{i}" for i, reply in enumerate(replies) if reply is True]
    assert any("maxmemory" in str(reply) for reply in replies) == (eviction == "none")
    assert (cluster.ask("INFO", node=leader)["evicted_keys"] > 0) == (eviction != "none")
    cluster.ask("DEL", *stored[:200], node=replica)  # a resync needs some room
    cluster.nodes[leader].kill()
    cluster.await_new_leader(leader)
    cluster.start(leader)
    cluster.settle()
    kept = cluster.ask("EXISTS", *stored, node=leader)
    assert kept == len(stored) - 200 if eviction == "none" else 3000 < kept < len(stored) - 200
    assert cluster.ask("EXISTS", *stored[:200]) == 0
    if eviction != "all":
        cluster.check_items(leader)


def test_spares_are_named_and_replace_a_dead_node(machine):
    cluster = OneLeader(machine, workers=1, **{"cluster.dead-delay": "3s", "persistence.mode": "off"})
    cluster.start(4, 5)
    cluster.found()
    (leader, first, second), spares = cluster.owners(), cluster.roles("spare")
    roles = (rf"leader +n{leader}\nreplicas +n{first} \(in sync\), n{second} \(in sync\)\n"
             rf"spares +n{spares[0]}, n{spares[1]}\n")
    for command, node in ("status", leader), ("status", spares[0]), ("ring", first):
        text = cluster.cli(command, node=node).stdout
        assert re.search(roles, text) and "slots" not in text, text
    cluster.check_items(spares[0])
    assert "db0" not in cluster.ask("INFO", node=spares[0])
    text = cluster.cli("rehearse", "kill", f"n{leader}", "--seed=1", "--verbose", node=leader).stdout
    assert "no acknowledged write was lost" in text and "slot" not in text, text
    text = cluster.cli("rehearse", "kill", f"n{leader}", "--seeds=2", node=leader).stdout
    assert f"n{leader} leads all keys, n{first} is a replica" in text and text.count("is a spare") == 2, text
    assert "slot" not in text and "another leader" not in text, text
    assert f"Run it on n{leader}" in cluster.cli("rehearse", "upgrade", node=spares[0]).stderr
    cluster.nodes[leader].kill()
    wait_for(lambda: leader not in cluster.owners(), PATIENCE, "the replacement")
    cluster.settle()
    assert len(set(cluster.owners()) & set(spares)) == 1
    cluster.nodes[cluster.roles("spare")[0]].kill()  # nothing depends on it
    cluster.check_items(first)
    assert cluster.ask("DBSIZE", node=first) == len(ITEMS) and cluster.ask("FLUSHALL", node=first)


# --- the other setting ------------------------------------------------------------------------------------------------

def refusal(cluster, n, *options):
    with pytest.raises(AssertionError):
        cluster.start(n, options=options)
    return cluster.nodes[n].refused()


@pytest.mark.parametrize("former, other, mode", [
    ("one", "auto", "batch"), ("all", "one", "off"), pytest.param("all", "one", "snapshot", marks=pytest.mark.long),
    pytest.param("one", "all", "off", marks=pytest.mark.long)])
def test_a_node_with_the_other_setting_neither_starts_nor_joins(machine, former, other, mode):
    cluster = OneLeader(machine) if former == "one" else Cluster(machine)
    cluster.seeds = ALL
    cluster.settings.update({"writers": former, "workers": 1, "persistence.mode": mode})
    cluster.found()
    cluster.terminate(3)
    had = "with" if former == "one" else "without"
    assert re.search(f"belongs to a cluster {had} writers: one; use the former setting.*n3.epoch",
                     refusal(cluster, 3, f"--writers={other}"))
    if mode != "off":
        # A start without persistence would mark the data as outdated, if it got that far.
        assert "belongs to a cluster" in refusal(cluster, 3, f"--writers={other}", "--persistence.mode=off")
        facts = json.loads(cluster.data("inspect", 3, "--json").stdout)
        assert (facts["writers"], facts["state"]) == (former, "stopped")
        os.rename(f"{machine.dir}/n3.epoch", f"{machine.dir}/epoch")
        assert f"has the data of a cluster {had} writers: one" in refusal(cluster, 3, f"--writers={other}")
    OneLeader.replace_disk(cluster, 3)
    cluster.start(3, options=(f"--writers={other}",))
    wait_for(lambda: all("Give all nodes and witnesses the same setting" in cluster.nodes[n].log() for n in (1, 3)),
             PATIENCE, "the warnings")
    cluster.await_error("CLUSTERDOWN", "GET", "key1", node=3)
    assert "writers" in cluster.cli("status", node=3).stdout
    cluster.check_items(1)
    cluster.terminate(3)
    shutil.rmtree(f"{machine.dir}/n3.data", ignore_errors=True)
    cluster.start(3)  # it has never joined, so its epoch file does not bind it
    cluster.settle()
    cluster.check_items(3)


def test_keys_move_to_the_other_setting_by_a_backup(machine):
    cluster = Cluster(machine)
    cluster.found()
    cluster.ask("RPUSH", "long list", *[bytes(100)] * 1000)
    with pytest.raises(redis.ResponseError, match="CROSSSLOT|writers: one"):
        cluster.client(2).lmove("long list", "other list")
    for _ in range(20):
        cluster.await_error("writers: one", "EVAL", "return redis.call('get', 'undeclared')", 0, node=2)
    log = cluster.nodes[2].log()
    assert re.search(r'refused lmove of client .*"CROSSSLOT .*the setting writers: one lets a request use any', log)
    assert 1 <= len(re.findall("refused eval of client .*writers: one", log)) < 20
    assert cluster.cli("backup", f"{machine.dir}/first.backup").returncode == 0
    for number, (make, name) in enumerate([(OneLeader, "first"), (Cluster, "second")]):
        cluster.kill()
        for n in ALL:
            OneLeader.replace_disk(cluster, n)
        cluster = make(machine)
        cluster.start(*ALL)
        cluster.settle()
        assert cluster.cli("restore", f"{machine.dir}/{name}.backup", node=2).returncode == 0
        cluster.check_items(3)
        assert cluster.ask("RPUSH", "long list", "x") == 1001 + number
        assert number == 1 or cluster.cli("backup", f"{machine.dir}/second.backup", node=3).returncode == 0


def test_the_files_of_the_first_such_cluster_open_whole(machine):
    shutil.copytree(f"{ROOT}/tests/released/one-slot-1", machine.dir, dirs_exist_ok=True)
    cluster = OneLeader(machine)
    cluster.start(*ALL)
    cluster.settle()
    cluster.check_items(2)
    assert cluster.ask("LRANGE", "list", 0, -1) == [b"%d" % i for i in range(3000)] and cluster.losses() == (0, 0)


def test_cluster_aware_clients_cannot_be_offered(machine):
    node = machine.start("--join", machine.address, "--writers=one", "--resp.cluster=forward")
    assert "a cluster with writers: one has no slots to show" in node.refused()
