"""Clusters whose user has set nothing but the addresses. A stopped process stands for one that is cut off."""
import contextlib
import signal
import time

import pytest
import redis

import local
from rack import wait_for
from test_cluster_persistence import ALL, ITEMS, PATIENCE, Cluster


@pytest.fixture
def cluster():
    with local.machine() as machine:
        made = Cluster(machine)
        made.seeds, made.settings = ALL, {}
        yield made


@contextlib.contextmanager
def frozen(cluster, *which):
    for n in which:
        cluster.nodes[n].process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for n in which:
            cluster.nodes[n].process.send_signal(signal.SIGCONT)


def key_of(cluster, node):
    return next(key for key in ITEMS if cluster.owners(key)[0] == node)


def complaint(cluster, node=1, *options):
    """Of `status --wait`; empty if it succeeds."""
    return cluster.cli("status", "--wait", "--timeout=1ms", *options, node=node).stderr


def await_factor(cluster, factor):
    wait_for(lambda: cluster.status()["replication_factor"] == factor and not complaint(cluster), PATIENCE,
             f"{factor} copies")


def test_the_copies_grow_with_the_cluster_and_a_drained_node_still_votes(cluster):
    cluster.start(1, 2)
    await_factor(cluster, 1)
    cluster.ask("MSET", *(word for item in ITEMS.items() for word in item))
    cluster.start(3)
    await_factor(cluster, 3)
    cluster.settle()
    assert cluster.cli("drain", node=3).returncode == 0
    await_factor(cluster, 2)
    cluster.nodes[2].kill()
    cluster.check_items()
    cluster.ask("SET", "meanwhile", 1)
    wait_for(lambda: "acknowledged with one copy" in cluster.status()["copies"]["advice"], PATIENCE, "the advice")


def test_two_nodes_with_two_copies_refuse_writes_until_they_have_a_witness(cluster):
    cluster.settings["cluster.replication-factor"] = 2
    cluster.start(1, 2)
    cluster.await_error("NOREPLICAS", "SET", "key", "value")
    wait_for(lambda: "writes are refused" in (text := complaint(cluster)) and "or a witness" in text, PATIENCE,
             "the advice")
    assert cluster.ask("GET", "key") is None
    cluster.start(3, options=("--witness",), wait=False)
    cluster.ask("SET", "key", "value")


def test_of_two_nodes_each_serves_its_own_keys(cluster):
    cluster.seeds = (1, 2)
    cluster.start(1, 2)
    cluster.settle()
    key = key_of(cluster, 1)
    with frozen(cluster, 2):
        wait_for(lambda: cluster.status()["dead_nodes"], PATIENCE, "a death")
        time.sleep(1)
        assert cluster.ask("INCR", key) == 1


@pytest.mark.parametrize("serves", [False, True])
def test_with_one_copy_a_node_without_a_majority_refuses_unless_it_is_told_to_serve(cluster, serves):
    cluster.settings.update({"cluster.replication-factor": 1, "cluster.serve-when-cut-off": str(serves).lower()})
    cluster.found()
    key = key_of(cluster, 1)
    with frozen(cluster, 2, 3):
        time.sleep(1)
        if serves:
            assert cluster.ask("GET", key) == ITEMS[key]
        else:
            cluster.await_error("cannot reach a majority", "GET", key)
            cluster.await_error("cannot reach a majority", "SET", key, "other")
    cluster.check_items()


def test_with_one_copy_a_node_that_wakes_up_returns_no_old_value(cluster):
    cluster.settings.update({"cluster.replication-factor": 1, "cluster.dead-delay": "1s"})
    cluster.found()
    key = key_of(cluster, 1)
    with cluster.machine.connect() as link:
        link.sendall(b"PING\r\n")
        assert link.recv(99) == b"+PONG\r\n"
        with frozen(cluster, 1):
            cluster.ask("SET", key, "new", node=2)
            link.sendall(f"GET {key}\r\n".encode())
        reply = link.recv(999)
    assert reply == b"$3\r\nnew\r\n" or reply.startswith(b"-"), reply


@pytest.mark.parametrize("writers", ["all", "one"])
def test_a_write_that_too_few_replicas_have_is_not_read(cluster, writers):
    cluster.settings.update({"cluster.dead-delay": "5m", "writers": writers})
    listings = [("KEYS", "*"), ("DBSIZE",)] if writers == "one" else []  # otherwise they need the stopped nodes
    cluster.start(1, 2, 3, 4, 5)
    wait_for(lambda: cluster.status()["node_count"] == 5 and not any(complaint(cluster, n) for n in cluster.nodes),
             PATIENCE, "all copies")
    cluster.ask("SET", "{order}:state", "old")
    leader, *replicas = cluster.owners("{order}")
    with frozen(cluster, *replicas), cluster.client(leader) as client:
        with pytest.raises(redis.ResponseError, match="may have happened"):
            client.set("{order}:lock", "first", nx=True)
        assert cluster.ask("GET", "{order}:state", node=leader) == b"old"
        for command in (("GET", "{order}:lock"), ("EXISTS", "{order}:lock"), ("MGET", "{order}:state", "{order}:lock"),
                        ("TTL", "{order}:lock"), ("LLEN", "{order}:lock"), *listings,
                        ("EVAL_RO", "return redis.call('get', KEYS[1])", 1, "{order}:lock")):
            cluster.await_error("lacks replicas" if command in listings else "too few of its replicas", *command,
                                node=leader)
        with cluster.machine.connect(11211 + leader - 1) as link:
            link.sendall(b"get {order}:lock\r\n")
            assert link.recv(999).startswith(b"SERVER_ERROR")
    assert cluster.ask("GET", "{order}:lock", node=leader) == b"first"
    cluster.nodes[leader].kill()
    assert cluster.ask("GET", "{order}:lock", node=replicas[0]) == b"first"


@pytest.mark.parametrize("copies", [pytest.param(1, marks=pytest.mark.long), 3])
def test_a_restarted_majority_waits_for_the_stalled_node_that_has_the_keys(cluster, copies):
    cluster.settings.update({"cluster.replication-factor": copies, "cluster.dead-delay": "1m",
                             "cluster.gossip-interval": "200ms"})
    cluster.found()
    key = key_of(cluster, 1)
    with frozen(cluster, 1):
        for n in 2, 3:
            cluster.nodes[n].kill()
        cluster.start(2, 3, wait=False)
        time.sleep(6)  # a new cluster is founded after 4 s
    assert cluster.ask("GET", key, node=2) == ITEMS[key]


def test_only_the_operator_gives_up_the_last_copy(cluster):
    cluster.settings.update({"cluster.replication-factor": 1, "persistence.mode": "batch", "cluster.dead-delay": "1s",
                             "persistence.recovery-wait": "1s"})
    cluster.found()
    key = key_of(cluster, 3)
    cluster.nodes[3].kill()
    cluster.await_disks(lambda disks: disks["slots_dormant"] > 0 and disks["wait_ms"] == 0, "the end of the wait")
    time.sleep(2)
    cluster.await_error("CLUSTERDOWN", "GET", key)
    assert "slipring recover --accept-loss" in cluster.cli("status").stdout
    cluster.start(3)
    cluster.check_items()
    assert cluster.losses() == (0, 0)


@pytest.mark.parametrize("name, strict, weak, shared", [
    ("persistence.mode", "batch", "off", {}), ("eviction", "none", "auto", {}),
    ("cluster.write_consistency", "auto", "one", {}), ("cluster.read_consistency", "all", "auto", {}),
    ("cluster.serve_when_cut_off", "false", "true", {}),
    ("resp.sentinel_name", "cache", "mymaster", {"writers": "one", "resp.cluster": "sentinel"}),
])
def test_a_new_node_with_a_weaker_setting_does_not_join(cluster, name, strict, weak, shared):
    flag = name.replace("_", "-")
    cluster.seeds, cluster.settings = (1,), {flag: strict, **shared}
    cluster.start(1)
    cluster.ask("SET", "key", "value")
    cluster.start(2, options=(f"--{flag}={weak}",), wait=False)
    assert cluster.nodes[2].process.wait(PATIENCE) != 0
    assert f"would weaken what the cluster promises: {name} is " in cluster.nodes[2].log()
    assert cluster.status()["peers"] == [] and not complaint(cluster)
    cluster.start(2)
    wait_for(lambda: cluster.status()["peers"], PATIENCE, "the node with the same setting")


def test_a_member_may_restart_with_another_value_but_only_a_rolling_wait_accepts_that(cluster):
    cluster.settings["eviction"] = "volatile"
    cluster.found()
    for n in ALL:
        cluster.terminate(n)
        cluster.start(n, options=("--eviction=all",))
        wait_for(lambda: not complaint(cluster, n, "--rolling"), PATIENCE, "all copies")
        for asked in ALL if n < 3 else ():
            wait_for(lambda: "eviction is volatile on n" in complaint(cluster, asked), PATIENCE, "the shortfall")
    wait_for(lambda: not complaint(cluster), PATIENCE, "equal settings")
    cluster.check_items()
