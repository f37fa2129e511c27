"""Default settings in full memory, beside the real release 0.4.0. `make drill-upgrade` runs these tests."""
import contextlib

import pytest

import local
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_earlier_release import BEFORE, pytestmark  # noqa: F401
from test_eviction import MIB, count_present, refused, store
from test_level_10 import levels, start_earlier
from test_persistence import connect, start, stop

JOBS = [b"%01000d" % i for i in range(1000)]


@contextlib.contextmanager
def earlier_release():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(local, "BUILD", BEFORE)
        yield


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
