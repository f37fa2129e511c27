"""Three nodes have evicted different keys, which then become protected (lib/replication/reconcile.h)."""
import json
import random
import subprocess
from collections import Counter

import pytest

from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE
from test_large_in_full_cluster import make_cluster

KEYS = [f"k{i}" for i in range(3000)]
VALUE = b"v" * 10_000
long = pytest.mark.long


def found(machine, policy, mode):
    cluster = make_cluster(machine, policy, mode)
    cluster.seeds = ALL
    cluster.settings["memory"] = "24M"
    cluster.start(*ALL)
    cluster.settle()
    return cluster


def overfill(cluster, ttl_s=None):
    """Only a key's leader sees the reads, so the owners keep different keys."""
    chance = random.Random(1)
    for at in range(0, len(KEYS), 50):
        def write(client, at=at):
            pipeline = client.pipeline(transaction=False)
            for key in KEYS[at:at + 50]:
                pipeline.set(key, VALUE, ex=ttl_s).getrange(KEYS[chance.randrange(at + 1)], 0, 0)
            pipeline.execute()
        cluster.retry(write)


def count_copies(cluster):
    """A value beyond a batch's limit is there too, although it is not sent."""
    copies = Counter()
    for node in ALL:
        for at in range(0, len(KEYS), 250):
            answer = subprocess.run(
                ["curl", "-sS", "--unix-socket", f"{cluster.machine.dir}/n{node}.sock", "--json", "@-",
                 "http://node/v1/cache/batch/get?local=true"], check=True, capture_output=True, text=True,
                input=json.dumps({"items": [{"key": key} for key in KEYS[at:at + 250]]}))
            items = json.loads(answer.stdout)["items"]
            assert {item["status"] for item in items} <= {"ok", "too_large", "not_found"}
            copies.update(item["key"] for item in items if item["status"] != "not_found")
    return copies


def check_copies(cluster):
    copies = count_copies(cluster)
    assert len(copies) > 300 and Counter(copies.values()).keys() == {3}
    assert all("slipring_copies_differences_total 0" in cluster.cli("metrics", node=node).stdout for node in ALL)
    cluster.nodes[3].kill()
    assert cluster.ask("EXISTS", *KEYS) == len(copies)


def await_status(cluster, node, option="--wait"):
    assert cluster.cli("status", option, f"--timeout={PATIENCE}s", node=node).returncode == 0


@pytest.mark.parametrize("before, after, mode", [
    ("all", "none", "batch"), pytest.param("all", "volatile", "snapshot", marks=long),
    pytest.param("volatile", "none", "always", marks=long)])
def test_a_restart_of_all_nodes_gives_each_protected_key_all_copies(machine, before, after, mode):
    cluster = found(machine, before, mode)
    overfill(cluster, 9999 if before == "volatile" else None)
    cluster.stop()
    cluster.settings.update(eviction=after, memory="128M")
    cluster.start(3, options=("--workers=2", "--float-lcores"))
    cluster.start(1, 2)
    await_status(cluster, 1)
    check_copies(cluster)


@long
@pytest.mark.parametrize("after", ["none", "volatile"])
def test_a_rolling_change_does_so_too(machine, after):
    cluster = found(machine, "all", "off")
    cluster.settings.update(eviction=after, memory="128M")
    for node in ALL:
        if node == 2:  # n1 keeps all keys, and n2 will copy those that n3 keeps
            overfill(cluster)
        cluster.terminate(node)
        cluster.start(node)
        await_status(cluster, node, "--wait" if node == ALL[-1] else "--rolling")
    check_copies(cluster)


@long
def test_a_full_cluster_says_that_copies_are_missing_until_there_is_room(machine):
    cluster = found(machine, "all", "batch")
    overfill(cluster)
    cluster.stop()
    cluster.settings.update(eviction="none")
    cluster.start(*ALL)
    cluster.start(4)
    wait_for(lambda: cluster.cli("drain", node=4).returncode == 0, PATIENCE, "a member without slots")
    for node in cluster.nodes:
        wait_for(lambda n=node: "A node is full" in (cluster.status(n)["copies"]["advice"] or ""), PATIENCE, "advice")
        assert cluster.cli("status", "--wait", "--timeout=1s", node=node).returncode == 1
        assert "some may be missing" in cluster.cli("status", node=node).stdout
        assert "slipring_copies_reconciling 1" in cluster.cli("metrics", node=node).stdout
        assert "replication: complete" not in cluster.nodes[node].log()
    cluster.ask("DEL", *KEYS[::2])
    await_status(cluster, 1)
    wait_for(lambda: not cluster.status(4)["copies"]["reconciling"], PATIENCE, "the news at n4")
    check_copies(cluster)


@long
def test_persist_brings_back_the_copies_that_replicas_have_evicted(machine):
    cluster = make_cluster(machine, "volatile")
    cluster.start(1, 2)
    cluster.start(3, options=("--memory=24M",))
    cluster.settle()
    cluster.retry(lambda client: [client.hset(key, mapping=dict.fromkeys(range(400 // len(key) ** 2), "v" * 90)) and
                                  client.expire(key, 9999) for key in KEYS[:300]])
    cluster.retry(lambda client: [client.set(key, VALUE, ex=9999) for key in KEYS[300:]])
    short = [key for key, count in count_copies(cluster).items() if count < 3][:500]
    kept = [key for key in short if cluster.ask("PERSIST", key)]
    copies = count_copies(cluster)
    assert len(kept) > 100 and {key: copies[key] for key in short} == {key: 3 * (key in kept) for key in short}


@long
def test_other_nodes_learn_of_config_set_maxmemory(machine):
    cluster = make_cluster(machine, "all")
    cluster.found()
    cluster.ask("CONFIG", "SET", "maxmemory", "32mb")
    wait_for(lambda: "n1 has less memory" in cluster.cli("status", node=2).stdout, PATIENCE, "the warning")
