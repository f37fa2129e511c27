"""Nodes come back late, or with empty or foreign disks. What is intact on some disk is served or kept."""
import contextlib
import glob
import json
import os
import re
import shutil
import subprocess

import pytest

import local
from rack import ROOT, wait_for
from test_cluster_persistence import ALL, PATIENCE, SLOTS, Cluster
from test_persistence import fill


@pytest.fixture
def cluster():
    with local.machine() as machine:
        yield Cluster(machine)
        print("\n".join(node.log() for node in machine.nodes))


def move_volumes(source, target, *nodes):
    os.makedirs(target, exist_ok=True)
    for n in nodes:
        for name in f"n{n}.data", f"n{n}.epoch":
            shutil.rmtree(f"{target}/{name}", ignore_errors=True)
            os.rename(f"{source}/{name}", f"{target}/{name}")


def unmount(cluster, *nodes):
    move_volumes(cluster.machine.dir, f"{cluster.machine.dir}/unmounted", *nodes)


def mount(cluster, *nodes):
    move_volumes(f"{cluster.machine.dir}/unmounted", cluster.machine.dir, *nodes)


@contextlib.contextmanager
def slow_renames(node):
    command = ["strace", "-f", "-o", os.devnull, "-e", "inject=/^rename:delay_enter=100ms", "-p", str(node.process.pid)]
    with subprocess.Popen(command, stderr=subprocess.PIPE) as tracer:
        tracer.stderr.readline()  # it has attached
        try:
            yield
        finally:
            tracer.kill()


def history(cluster, node=1):
    return cluster.status(node)["persistence"]["history"]


def await_dispute(cluster, node):
    wait_for(lambda: (disks := cluster.status(node)["persistence"])["disputed"] and disks["histories"], PATIENCE,
             "the dispute")
    cluster.await_error("two histories", "GET", "key1", node=node)


def keep(cluster, chosen, node):
    result = cluster.cli("recover", "--keep", chosen, node=node)
    assert result.returncode == 0, result
    wait_for(lambda: len(seen := {json.loads(cluster.cli("recover", "--json", node=n).stdout or "{}").get("history")
                                  for n in cluster.nodes}) == 1 and None not in seen, PATIENCE, "one history")
    cluster.settle()


def test_seeds_with_empty_disks_and_the_intact_nodes_refuse_until_one_history_is_kept(cluster):
    cluster.seeds, cluster.settings["persistence.mode"] = ALL, "always"
    cluster.start(4, 5)
    cluster.found()
    intact = history(cluster)
    assert "nothing to choose" in cluster.cli("recover", "--keep", intact).stderr
    cluster.kill()
    unmount(cluster, 1, 2)
    cluster.start(1, 2)
    cluster.ask("SET", "key1", "second history")
    cluster.start(3, 4, 5)
    for n in cluster.nodes:
        await_dispute(cluster, n)
    report = cluster.cli("recover")
    assert report.returncode == 1 and intact in report.stdout and history(cluster) in report.stdout
    assert "disputed" in cluster.cli("status", "--wait", "--timeout=1s").stderr
    assert re.search(r"^slipring_cluster_rival_nodes [123]$", cluster.cli("metrics").stdout, re.M)
    get = ["curl", "-s", "--unix-socket", f"{cluster.machine.dir}/n3.sock", "http://localhost/v1/cache/key1"]
    assert "two histories" in json.loads(subprocess.run(get, capture_output=True).stdout)["error"]
    assert "no node has this history" in cluster.cli("recover", "--keep", "1").stderr

    keep(cluster, intact, node=1)
    cluster.check_items()
    folder, = glob.glob(f"{cluster.machine.dir}/n2.data/outdated-*")
    assert "\tset\tkey1\t" in cluster.machine.cli("data", "dump", folder).stdout and cluster.losses() == (0, 0)


def test_a_stray_disk_is_kept_and_does_not_stop_the_cluster(cluster):
    cluster.found()
    cluster.kill()
    unmount(cluster, *ALL)
    cluster.start(*ALL)
    cluster.settle()
    cluster.terminate(3)
    mount(cluster, 3)
    cluster.start(3)
    await_dispute(cluster, 3)
    wait_for(lambda: "n3 has another history" in cluster.nodes[1].log(), PATIENCE, "the warning")
    assert cluster.ask("SET", "later", 1) and cluster.ask("GET", "key1") is None

    keep(cluster, history(cluster, 3), node=3)
    cluster.check_items()
    assert cluster.ask("GET", "later") is None and cluster.losses()[1] == 0


def test_a_majority_without_its_volumes_is_a_rollback_and_does_not_overwrite_them(cluster):
    cluster.seeds = ALL
    cluster.found()
    cluster.nodes[3].kill()
    cluster.ask("SET", "later", 1)
    latest = history(cluster)
    cluster.kill()
    unmount(cluster, 1, 2)
    cluster.start(3)
    cluster.start(1, 2)
    cluster.settle()
    assert cluster.ask("GET", "later") is None and cluster.losses() == (SLOTS, 0)
    cluster.kill()
    mount(cluster, 1, 2)
    cluster.start(*ALL)
    await_dispute(cluster, 3)
    keep(cluster, latest, node=3)
    assert cluster.ask("GET", "later", node=3) == b"1"


def test_the_only_seed_joins_by_itself_if_its_new_disk_has_no_write(cluster):
    cluster.found()
    cluster.kill()
    unmount(cluster, 1)
    cluster.start(1)
    assert cluster.ask("GET", "key1") is None
    cluster.start(2, 3)
    wait_for(lambda: cluster.nodes[1].log().count(" ready: ") == 2, PATIENCE, "the second start")
    cluster.settle()
    cluster.check_items()


@pytest.mark.parametrize("returns", [True, False], ids=["it returns", "the loss is accepted"])
def test_an_outdated_node_and_a_witness_wait_for_the_late_disk(cluster, returns):
    def start_witness():
        return cluster.machine.start("--witness", "--port-offset", 2, "--join", f"{cluster.machine.address}:7946",
                                     "--cluster.dead-delay=2s").ready()

    cluster.settings.update({"cluster.replication-factor": 2, "cluster.dead-delay": "2s"})
    cluster.start(1, 2)
    witness = start_witness()
    wait_for(lambda: "has a vote" in witness.log() and cluster.cli("status", "--wait").returncode == 0, PATIENCE)
    cluster.ask("SET", "key", "earlier")
    with slow_renames(cluster.nodes[2]):  # of its votes, so that it dies before it has saved anything more
        cluster.nodes[1].kill()
        cluster.ask("SET", "key", "later", node=2)
        cluster.kill()
    witness.kill()
    cluster.start(1)
    start_witness()
    wait_for(lambda: "waits for that of n2" in cluster.cli("recover").stdout, PATIENCE, "the wait")
    if returns:
        cluster.start(2)
    else:
        assert f"{SLOTS} were rolled back" in cluster.cli("recover", "--accept-loss").stdout
    assert cluster.ask("GET", "key") == (b"later" if returns else b"earlier")
    assert cluster.losses() == (0 if returns else SLOTS, 0)


@pytest.mark.long
def test_full_caches_with_equal_logs_wake_together(cluster):
    cluster.settings.update({"memory": "48M", "workers": 2, "cluster.lease-time": "500ms"})
    cluster.found()
    for part in range(6):
        cluster.retry(lambda client: fill(client, 3000, bytes(3000), f"{part}:"), node=2)
    cluster.ask("SET", "last", 1)
    assert cluster.retry(lambda client: client.info("stats"))["evicted_keys"] > 0
    cluster.stop()
    cluster.start(*ALL)
    cluster.settle()
    resynced = {name for node in cluster.nodes.values() for name in re.findall(r"(n.) finished a full", node.log())}
    assert len(resynced) <= 1, "only a node that has loaded its log after the majority needs a resync"
    cluster.nodes[1].kill()
    assert cluster.ask("GET", "last", node=2) == b"1"


def test_a_log_counts_until_its_resync_is_complete(cluster):
    cluster.settings.update({"cluster.replication-factor": 2, "persistence.recovery-wait": "1s", "workers": 2})
    cluster.found()
    for n in 1, 2:
        assert cluster.cli("pause", node=n).returncode == 0
    cluster.nodes[3].kill()
    cluster.start(3)
    wait_for(lambda: cluster.machine.counters(7411 + 2 * 2)["items"] == 0, PATIENCE, "the clearing")
    cluster.nodes[2].kill()
    unmount(cluster, 2)
    cluster.start(2)
    assert cluster.cli("resume").returncode == 0
    wait_for(lambda: "only `slipring recover --accept-loss`" in cluster.nodes[1].log(), PATIENCE, "the advice")
    assert cluster.cli("recover", "--accept-loss").returncode == 0
    cluster.settle()
    cluster.check_items()
    rolled_back, emptied = cluster.losses()
    assert rolled_back > 0 and emptied == 0


def test_a_cluster_of_release_72ea2e8_opens_whole(cluster):
    shutil.copytree(f"{ROOT}/tests/released/72ea2e8", cluster.machine.dir, dirs_exist_ok=True)
    for _ in range(2):
        cluster.start(*ALL)
        cluster.settle()
        assert cluster.ask("MGET", "deleted", *(f"key:{i}" for i in range(300))) == [None, b"newer", *[b"value"] * 299]
        assert history(cluster) == "00000001"
        cluster.kill()
