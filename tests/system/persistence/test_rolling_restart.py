"""A node of a cluster that was stopped cleanly fetches only what it has missed, and is awaited meanwhile."""
import os
import re
import time

import pytest

import local
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from wall import Wall

KEYS = {f"bulk{i}": b"%01000d" % i for i in range(3000)}
WARM, COLD = "keeps the items that it has loaded", "gets a full resync"
LONG = pytest.mark.long


@pytest.fixture
def cluster():
    with local.machine() as machine:
        made = Cluster(machine)
        made.settings["cluster.gossip-interval"] = "200ms"  # a node that is suspected may be absent twice
        yield made


def write(cluster, items):
    pairs = list(items.items())
    for first in range(0, len(pairs), 100):
        def store(client):
            with client.pipeline(transaction=False) as pipeline:
                for key, value in pairs[first:first + 100]:
                    pipeline.delete(key) if value is None else pipeline.set(key, value)
                pipeline.execute()
        cluster.retry(store)


def found(cluster, nodes=ALL, **settings):
    cluster.settings.update({name.replace("__", ".").replace("_", "-"): value for name, value in settings.items()})
    cluster.start(*nodes)
    cluster.settle()
    write(cluster, KEYS)


def counter(cluster, node, name):
    lines = cluster.cli("metrics", node=node).stdout.splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith(f"slipring_{name}_total"))


def check_own_copy(cluster, node, items):
    """A read of level `one` is answered by any owner in sync from its own items."""
    for key in list(items)[::7] + list(items)[-100:]:
        assert cluster.ask("GET", key, node=node) == items[key]
    assert all(counter(cluster, n, "copies_differences") == 0 for n in cluster.nodes)


def restart(cluster, node=3, options=(), **how):
    cluster.start(node, options=("--cluster.read-consistency=one", *options), **how)
    cluster.settle()
    wait_for(lambda: re.search(f"{WARM}|{COLD}", cluster.nodes[node].log()), PATIENCE, "a line about the resync")
    return cluster.nodes[node].log()


@pytest.mark.parametrize("mode, writers, workers", [
    ("batch", "all", 2), ("snapshot", "one", 1), pytest.param("always", "all", 1, marks=LONG),
    pytest.param("snapshot", "all", 2, marks=LONG), pytest.param("batch", "one", 2, marks=LONG)])
def test_each_node_fetches_only_what_it_has_missed(cluster, mode, writers, workers):
    found(cluster, persistence__mode=mode, writers=writers)
    items = dict(KEYS)
    for node in (3, 2):
        cluster.terminate(node)
        changes = {f"bulk{i}": None if i % 2 else b"%d" % node for i in range(2900 + node, 3000, 3)}
        write(cluster, changes)
        items |= changes
        log = restart(cluster, node, (f"--workers={workers}", "--float-lcores"))
        assert WARM in log and COLD not in log
        assert counter(cluster, node, "copies_bytes_in") < 500_000 and counter(cluster, node, "copies_warm_fills") > 0
        assert not os.path.exists(f"{cluster.machine.dir}/n{node}.data/absence")
        check_own_copy(cluster, node, items)


@pytest.mark.parametrize("policy", ["all", pytest.param("volatile", marks=LONG), pytest.param("none", marks=LONG)])
def test_a_full_node_restarts_warm(cluster, policy):
    found(cluster, memory="32M", eviction=policy)

    def fill(prefix, count):
        with cluster.client() as client, client.pipeline(transaction=False) as pipeline:
            for i in range(count):
                pipeline.set(f"{prefix}{i}", bytes(10_000), ex=9999)
            pipeline.execute(raise_on_error=False)
    fill("before", 4000)
    assert cluster.ask("DBSIZE") < len(KEYS) + 4000
    cluster.settle()
    cluster.terminate(3)
    changes = dict.fromkeys(list(KEYS)[-100:])
    write(cluster, changes)
    fill("meanwhile", 100)
    log = restart(cluster)
    assert WARM in log and COLD not in log and counter(cluster, 3, "copies_bytes_in") < 5_000_000
    check_own_copy(cluster, 3, changes if policy == "all" else KEYS | changes)


def test_a_doubt_causes_a_full_resync_and_is_logged(cluster, tmp_path):
    found(cluster, eviction="none", memory="64M")
    wall, note = Wall(tmp_path), f"{cluster.machine.dir}/n3.data/absence"

    def expect(cause, **how):
        log = restart(cluster, **how)
        assert re.search(f"{COLD} from n[12], because .*{cause}", log) and WARM not in log
        check_own_copy(cluster, 3, KEYS)

    cluster.nodes[3].kill()
    expect("did not stop cleanly")
    cluster.terminate(3)
    os.truncate(note, os.path.getsize(note) - 1)
    expect("`absence` in its data directory is damaged")
    cluster.terminate(3)
    os.unlink(note)
    expect("without a handover")
    cluster.terminate(3)
    cluster.ask("FLUSHALL")
    write(cluster, KEYS)
    expect("flushed in its absence")
    cluster.terminate(3)
    expect("`memory` or `eviction` has changed", options=("--memory=80M",))
    cluster.terminate(3)
    cluster.ask("SET", "lock", "held", "EX", 600)
    wall.set(3600)
    expect("date has jumped", options=("--memory=80M",), variables=wall.environment())
    assert 500 < cluster.ask("TTL", "lock", node=3) <= 600


def test_a_small_jump_of_the_date_shortens_no_lock(cluster, tmp_path):
    found(cluster)
    wall, locks = Wall(tmp_path), [f"lock{i}" for i in range(30)]
    begun = time.monotonic()
    for lock in locks:
        cluster.ask("SET", lock, "held", "EX", 300)
    cluster.terminate(3)
    wall.set(1)
    assert WARM in restart(cluster, variables=wall.environment())
    for lock in locks:
        assert cluster.ask("PTTL", lock, node=3) / 1000 > 300 - (time.monotonic() - begun) - 0.35


# --- a node that does not return ----------------------------------------------------------------------------------

def test_a_stopped_node_is_awaited_until_it_is_dismissed(cluster):
    found(cluster, (*ALL, 4), cluster__dead_delay="500ms", cluster__restart_delay="10m")
    assert "run `slipring leave` on it" in cluster.cli("dismiss", "n4").stderr
    assert "no member has this node_id" in cluster.cli("dismiss", "n9").stderr
    cluster.terminate(4)
    wait_for(lambda: "slipring dismiss n4" in cluster.nodes[1].log(), PATIENCE, "the warning")
    time.sleep(2)
    assert re.search(r"n4 is stopped. The cluster waits another 9 min \d+ s .* `slipring dismiss n4`",
                     cluster.cli("status").stdout)
    assert [peer["node_id"] for peer in cluster.status()["peers"] if peer.get("awaited_ms", 0) > 500_000] == ["n4"]
    assert cluster.cli("status", "--wait", "--timeout=1ms").returncode != 0
    log = restart(cluster, 4)
    assert WARM in log and COLD not in log and "dismiss" not in cluster.cli("status").stdout
    cluster.terminate(4)
    wait_for(lambda: cluster.cli("dismiss", "n4", node=2).returncode == 0, PATIENCE, "the dismissal")
    await_copies_without(cluster, 4)


def await_copies_without(cluster, node):
    del cluster.nodes[node]
    wait_for(lambda: cluster.status()["copies"]["slots_short"] == 0 and
             cluster.cli("status", "--wait", "--timeout=1ms").returncode == 0, PATIENCE, "three copies again")
    assert "dismiss" not in cluster.cli("status").stdout
    check_own_copy(cluster, 1, KEYS)


@pytest.mark.parametrize("how", ["dead_delay", pytest.param("kill", marks=LONG), pytest.param("leave", marks=LONG),
                                 pytest.param("timeout", marks=LONG)])
def test_other_nodes_get_the_slots_of_a_node_that_is_not_awaited(cluster, how):
    settings = {"dead_delay": {"cluster__dead_delay": "1s"},
                "timeout": {"cluster__dead_delay": "1s", "cluster__restart_delay": "5s"}}
    found(cluster, (*ALL, 4), **settings.get(how, {}))
    if how == "leave":
        assert cluster.cli("leave", node=4).returncode == 0
        wait_for(lambda: any(peer["status"] == "Left" for peer in cluster.status()["peers"]), PATIENCE, "the leave")
    cluster.nodes[4].kill() if how == "kill" else cluster.terminate(4)
    if how == "kill":
        wait_for(lambda: "does not wait" in cluster.cli("dismiss", "n4").stderr, PATIENCE, "a refusal")
    await_copies_without(cluster, 4)


def test_three_nodes_announce_no_wait_that_nothing_would_follow(cluster):
    found(cluster)
    cluster.terminate(3)
    wait_for(lambda: "Start the others" in cluster.cli("status").stdout, PATIENCE, "the advice")
    assert "dismiss" not in cluster.cli("status").stdout and "does not wait" in cluster.cli("dismiss", "n3").stderr
