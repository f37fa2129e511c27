"""Upgrades from the real releases 0.4.0 and 0.3.0. `make drill-upgrade` builds them, and runs these tests."""
import contextlib
import json
import os

import pytest

import local
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_eviction import MIB, count_present, refused, store
from test_persistence import connect, start, stop

BEFORE, TOO_OLD = os.environ.get("SLIPRING_BEFORE"), os.environ.get("SLIPRING_TOO_OLD")
pytestmark = pytest.mark.skipif(not BEFORE, reason="needs the programs of earlier releases: make drill-upgrade")
JOBS = [b"%01000d" % i for i in range(1000)]


@contextlib.contextmanager
def earlier_release(folder=BEFORE):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(local, "BUILD", folder)
        yield


def start_earlier(cluster, *nodes, folder=BEFORE, **how):
    with earlier_release(folder):
        cluster.start(*nodes, **how)


def levels(cluster, node=1):
    status = cluster.status(node)
    return status["feature_level"], status["min_feature_level"]


def write_pages(client, prefix, mib):
    """Strings without an expiry, of which one in a thousand is stored in pages. Returns the replies."""
    replies = []
    for round_ in range(mib // 4):
        replies += store(client, [f"{prefix}{round_}:{i}" for i in range(1000)], bytes(2000))
        replies += store(client, [f"{prefix}{round_}:large"], bytes(2 * MIB))
    return replies


def write_hashes(client, mib):
    for first in range(0, mib * 500, 500):
        pipeline = client.pipeline(transaction=False)
        for i in range(first, first + 500):
            pipeline.hset(f"hash{i}", "field", bytes(2000))
        pipeline.execute()


@pytest.mark.parametrize("mode", ["snapshot", "batch", "always"])
@pytest.mark.parametrize("kind", ["strings", "hashes"])
def test_a_full_directory_opens_whole(machine, mode, kind):
    with earlier_release():
        node, client = start(machine, mode)
    write_pages(client, "page", 160) if kind == "strings" else write_hashes(client, 160)
    assert client.info()["evicted_keys"] > 0
    stop(node)
    with earlier_release():
        node, client = start(machine, mode)
    keys = client.keys()
    assert machine.cli("stop").returncode == 0 and node.process.wait(60) == 0
    for _ in range(2):
        node, client = start(machine, mode)
        assert count_present(client, keys) == len(keys) and "were dropped" not in node.log()
        stop(node)
    _, client = start(machine, mode)
    if kind == "strings" and mode != "always":
        assert set(write_pages(client, "new", 80)) == {True}
    else:
        with refused():
            write_hashes(client, 200)
        assert count_present(client, keys) == len(keys)


def test_a_full_directory_opens_whole_in_a_small_container(machine, limited):
    """The default of `memory` was larger there."""
    def start_limited():
        return machine.start("--persistence.mode=batch", wrap=limited(200), memory=None).ready(), connect(machine)

    with earlier_release():
        node, client = start_limited()
    write_pages(client, "page", 160)
    budget, keys = client.info()["maxmemory"], client.dbsize()
    stop(node)
    node, client = start_limited()
    assert (client.info()["maxmemory"], client.dbsize()) == (budget, keys) and "or set memory to" in node.log()


@pytest.mark.parametrize("copies, mode", [(1, "off"), (1, "batch"), (3, "off"), (3, "batch")])
def test_a_full_cluster_takes_writes_throughout_an_upgrade_and_then_keeps_its_queues(machine, copies, mode):
    cluster = Cluster(machine)
    cluster.settings = {"persistence.mode": mode, **({"cluster.replication-factor": copies} if copies > 1 else {})}

    def overfill(prefix, node):
        def attempt():
            with cluster.client(node) as client:
                replies = set(map(str, write_pages(client, prefix, 300 // copies)))
            assert not any("maxmemory" in reply for reply in replies), replies
            return replies == {"True"}  # a slow machine may lose a lease
        wait_for(attempt, PATIENCE, "writes without an error")

    start_earlier(cluster, *ALL)
    cluster.settle()
    overfill("old", 1)
    for node in ALL:
        cluster.terminate(node)
        cluster.start(node)
        cluster.settle()
        overfill(f"mixed{node}:", node)
    wait_for(lambda: levels(cluster)[0] == 11, PATIENCE, "level 11")
    queues = [f"queue{i}" for i in range(6)]
    for queue in queues:
        cluster.ask("RPUSH", queue, *JOBS)
    for node in ALL:
        overfill(f"new{node}:", node)
    assert all(cluster.ask("LRANGE", queue, 0, -1) == JOBS for queue in queues)
    assert all(cluster.retry(lambda client: client.info()["evicted_keys"], node) > 0 for node in ALL)
    assert cluster.status()["replication_factor"] == copies


@pytest.mark.parametrize("mode", ["off", "batch"])
@pytest.mark.parametrize("is_rolling", [True, False])
def test_a_cluster_of_the_earlier_release_keeps_one_copy_through_restarts_of_all_nodes(machine, mode, is_rolling):
    cluster = Cluster(machine)
    cluster.settings = {"persistence.mode": mode}
    start_earlier(cluster, *ALL)
    cluster.settle()
    for node in ALL if is_rolling else ():
        cluster.terminate(node)
        cluster.start(node)
        cluster.settle()
        assert cluster.cli("status", "--wait", node=node).returncode == 0  # the changed defaults are no difference
        assert "eviction" not in cluster.cli("status", node=node).stdout
    for _ in range(2):
        cluster.kill()
        cluster.start(*ALL)
        cluster.settle()
        assert (levels(cluster)[0], cluster.status()["replication_factor"]) == (11, 1)
    cluster.start(4)
    cluster.settle()
    assert cluster.status()["replication_factor"] == 1


@pytest.mark.parametrize("mode", ["off", "batch"])
@pytest.mark.parametrize("node", [1, 3])
def test_a_node_exits_beside_nodes_below_the_floor_and_leaves_them_as_they_are(machine, mode, node):
    """The first node has no seed but itself."""
    cluster, other = Cluster(machine), 4 - node
    cluster.settings["persistence.mode"] = mode
    start_earlier(cluster, *ALL, folder=TOO_OLD)
    cluster.fill()
    cluster.terminate(node)
    cluster.start(node, wait=False)
    assert cluster.nodes[node].process.wait(PATIENCE) != 0
    assert "runs a release before 0.4.0" in cluster.nodes[node].log()
    assert any(f"cluster: n{n}, at " in cluster.nodes[node].log() for n in (2, other))
    assert levels(cluster, 2) == levels(cluster, other) == (9, 0)
    cluster.check_items(other)
    start_earlier(cluster, node)
    cluster.settle()
    cluster.check_items(node)
    assert cluster.losses() == (0, 0)


def test_the_minimum_waits_for_the_last_node_and_then_shuts_earlier_ones_out(machine):
    cluster = Cluster(machine)
    start_earlier(cluster, *ALL)
    cluster.fill()
    for node in ALL:
        assert levels(cluster)[0] == 10
        cluster.terminate(node)
        cluster.start(node)
        cluster.settle()
        assert node != 2 or levels(cluster) == (10, 10) and "for level 11, upgrade n3" in cluster.cli("status").stdout
    wait_for(lambda: levels(cluster) == (11, 11), PATIENCE, "the minimum")
    for folder in BEFORE, TOO_OLD:
        cluster.nodes[3].kill()
        cluster.replace_disk(3)
        start_earlier(cluster, 3, folder=folder)
        wait_for(lambda: "minimum feature level" in cluster.nodes[1].log(), PATIENCE, "the warning")
        cluster.await_error("CLUSTERDOWN", "GET", "key1", node=3)
        cluster.check_items()


def test_a_table_of_version_1_moves_on_after_the_last_node_that_declines(machine):
    """Uses one copy of each key, so that no replica can hide a key that was not moved."""
    def version():
        assert cluster.cli("status", "--wait", "--timeout=80s").returncode == 0
        return json.loads(cluster.cli("ring", "--json").stdout)["table_version"]

    cluster = Cluster(machine)
    cluster.settings = {"persistence.mode": "batch", "cluster.table-version": 1}
    start_earlier(cluster, *ALL)
    cluster.fill()
    del cluster.settings["cluster.table-version"]
    for node in ALL:
        assert version() == 1
        cluster.terminate(node)
        cluster.start(node)
        cluster.settle()
    wait_for(lambda: version() == 2, PATIENCE, "version 2")
    cluster.check_items()
    assert cluster.losses() == (0, 0)
