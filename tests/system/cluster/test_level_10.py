"""Feature level 10 beside the real release 0.3.0. `make drill-upgrade` builds that release, and runs these tests."""
import shutil

import pytest

import local
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_collections import run
from test_earlier_release import BEFORE, pytestmark  # noqa: F401
from test_large_in_full_cluster import leave_room, led_keys, make_cluster, set_at_once
from test_large_strings import link_to
from test_one_leader import OneLeader
from test_patches import Model, kinds
from test_persistence import launch, start, stop


def start_earlier(cluster, *nodes):
    with pytest.MonkeyPatch.context() as earlier:
        earlier.setattr(local, "BUILD", BEFORE)
        cluster.start(*nodes)


def levels(cluster):
    status = cluster.status()
    return status["feature_level"], status["min_feature_level"]


def test_the_disks_of_a_new_cluster_go_to_the_earlier_release_and_back(machine):
    cluster = Cluster(machine)
    cluster.found()
    cluster.ask("XADD", "stream", "1-1", "f", "v")
    wait_for(lambda: levels(cluster) == (11, 9), PATIENCE, "the minimum for streams")
    for start_nodes, level in (start_earlier, 9), (Cluster.start, 11):
        cluster.stop()
        start_nodes(cluster, *ALL)
        cluster.settle()
        cluster.check_items(2)
        assert cluster.ask("XLEN", "stream") == 1 and levels(cluster) == (level, 9) and cluster.losses() == (0, 0)


def test_the_earlier_release_is_not_asked_to_filter_by_user_and_can_be_stopped(machine):
    """That release would ignore the user, and close all Redis connections."""
    with pytest.MonkeyPatch.context() as earlier:
        earlier.setattr(local, "BUILD", BEFORE)
        node = machine.start().ready()
    with machine.connect() as connection:
        done = machine.cli("clients", "kill", "user=nobody", "protocol=resp")
        assert done.returncode == 4 and "cannot filter by user" in done.stderr
        connection.sendall(b"PING\r\n")
        assert connection.recv(100) == b"+PONG\r\n"
    assert machine.cli("stop").returncode == 0 and node.process.poll() == 0


def test_the_minimum_waits_for_the_earlier_release_and_then_shuts_it_out(machine):
    cluster = Cluster(machine)
    cluster.start(1, 2)
    start_earlier(cluster, 3)
    cluster.settle()
    cluster.terminate(2)
    cluster.start(2, options=("--cluster.min-feature-level=10",))
    cluster.settle()
    assert levels(cluster) == (9, 0) and "for level 11, upgrade n3" in cluster.cli("status").stdout
    cluster.terminate(3)
    cluster.start(3)
    cluster.settle()
    wait_for(lambda: levels(cluster) == (11, 10), PATIENCE, "the minimum")
    cluster.terminate(3)
    start_earlier(cluster, 3)
    wait_for(lambda: "minimum feature level" in cluster.nodes[1].log(), PATIENCE, "the warning")
    assert cluster.ask("SET", "key", 1) and levels(cluster) == (11, 10)
    cluster.await_error("CLUSTERDOWN", "GET", "key", node=3)


def test_the_earlier_release_stays_out_of_a_cluster_with_one_leader_but_its_library_works(machine):
    cluster = OneLeader(machine)
    cluster.found()
    with pytest.MonkeyPatch.context() as earlier:
        earlier.setattr(local, "BUILD", BEFORE)
        for i, size in enumerate((10, 10, 10, 10, 20000, 20000)):
            assert machine.cli("-H", machine.address, "set", f"earlier{i}", "x" * size).returncode == 0
            assert machine.cli("-H", machine.address, "get", f"key{i}").stdout == str(i)
            assert cluster.ask("STRLEN", f"earlier{i}") == size
    cluster.terminate(3)
    del cluster.settings["writers"]
    for remove, complaint in (None, "a later release"), (shutil.rmtree, "does not contain an epoch number"):
        if remove:
            remove(f"{machine.dir}/n3.data")
        with pytest.raises(AssertionError, match=complaint):
            start_earlier(cluster, 3)
    cluster.replace_disk(3)
    start_earlier(cluster, 3)
    wait_for(lambda: "a release that allows it in a cluster" in cluster.nodes[1].log(), PATIENCE, "the warning")
    wait_for(lambda: "cannot be decrypted" in cluster.nodes[3].log(), PATIENCE, "the earlier release's warning")
    cluster.await_error("CLUSTERDOWN", "GET", "key1", node=3)
    cluster.check_items(1)


def test_a_node_that_counts_no_refusals_is_not_shown_as_having_none(machine):
    start_earlier(Cluster(machine), 1)
    for way in ("-H", machine.address), ("--control", f"{machine.dir}/n1.sock"):
        result = machine.cli(*way, "stats", "refusals")
        assert result.returncode == 1 and "upgrade the node" in result.stderr, result


def test_nodes_that_the_earlier_release_has_overfilled_start_and_take_pops(machine):
    cluster, size = make_cluster(machine, "none", "batch"), 8_000_000
    start_earlier(cluster, *ALL)
    cluster.settle()
    leave_room(cluster, size + (1 << 20))
    keys = led_keys(cluster)

    def overfill():
        for key in keys.values():
            cluster.ask("DEL", key)
        replies = set_at_once(cluster, keys.items(), size)
        return replies.count(True) > 1 and replies
    replies = wait_for(overfill, PATIENCE, "writes at several leaders at once")
    cluster.kill()
    cluster.start(*ALL)
    assert all(cluster.ask("STRLEN", key) == size for key, reply in zip(keys.values(), replies) if reply is True)
    assert [cluster.ask("LPOP", "jobs") for _ in range(2)] == [b"0", b"1"]
    cluster.await_error("maxmemory", "SET", "new", 1)


def test_large_writes_need_no_answer_from_the_earlier_release(machine):
    cluster = make_cluster(machine, "volatile")
    cluster.start(1, 2)
    start_earlier(cluster, 3)
    cluster.settle()
    for i in range(20):
        assert cluster.ask("SET", i, bytes(4 << 20), "EX", 999, node=1 + i % 3)
    assert cluster.ask("STRLEN", 19) == 4 << 20 and cluster.ask("DBSIZE") < 20


def test_that_release_reads_a_new_directory_with_patches(machine, monkeypatch):
    node, client = start(machine, "batch")
    model = Model(client).update(300)
    stop(node)
    assert kinds(machine)["patch"] > 0
    monkeypatch.setattr(local, "BUILD", BEFORE)
    model.check(start(machine, "batch")[1])


@pytest.mark.parametrize("words", [["RPUSH", "k", "a", bytes(2 << 20)], ["SET", "", 1], ["HSET", "", "f", 1],
                                   ["ZADD", "z", 1, bytes(2 << 20)]], ids=["overflow", "empty", "empty-hash", "member"])
@pytest.mark.parametrize("database", [0, 3])
def test_that_release_refuses_overflow_pages_and_the_empty_key(machine, monkeypatch, words, database):
    """The first push makes a head that a patch could replace."""
    node, _ = start(machine, "batch")
    link_to(machine).ask_all([["SELECT", database], ["RPUSH", "k", *range(5000)], words])
    run(machine, "backup", f"{machine.dir}/backup")
    stop(node)
    monkeypatch.setattr(local, "BUILD", BEFORE)
    assert "a later release" in launch(machine, "batch").refused()
    shutil.rmtree(f"{machine.dir}/n1.data")
    _, client = start(machine, "off")
    result = machine.cli("restore", f"{machine.dir}/backup")
    assert result.returncode != 0 and "Nothing was restored" in result.stderr and not client.info("keyspace")


def test_a_cluster_with_such_a_member_refuses_both_until_its_minimum_is_10(machine):
    cluster, large = Cluster(machine), bytes(2 << 20)
    start_earlier(cluster, *ALL)
    cluster.settle()
    for node in 1, 2:
        cluster.terminate(node)
        cluster.start(node, options=("--cluster.min-feature-level=10",))
        cluster.settle()
    for key in range(10):  # some are led by the earlier release
        cluster.await_error("min_feature_level to 10", "HSET", key, "f", large)
        cluster.await_error("min_feature_level to 10", "ZADD", key, 1, large)
        cluster.await_error("", "EVAL", "redis.call('rpush', KEYS[1], ARGV[1])", 1, key, large)
        assert cluster.ask("HSET", key, "f", bytes(1048557)) == cluster.ask("DEL", key) == 1  # the largest flat hash
        cluster.ask("HSET", key, *[word for i in range(300) for word in (i, "x" * 5000)])
        assert cluster.ask("HMGET", key, 1, "none", node=1 + key % 3) == [b"x" * 5000, None]
    for words in ["GET", ""], ["MSET", "a", 1, "", 2], ["BLPOP", "", 1], ["EVAL", "return 1", 1, ""]:
        cluster.await_error("min_feature_level to 10", *words)
    cluster.await_error("key is empty", "EVAL", "redis.call('set', '', 1)", 1, "{06S}")
    assert not cluster.status()["large_elements"]
    cluster.terminate(3)
    cluster.start(3)
    cluster.settle()
    wait_for(lambda: levels(cluster) == (11, 10), PATIENCE, "the minimum")
    assert cluster.status()["large_elements"] and "set cluster.min_feature_level" not in cluster.cli("status").stdout
    assert cluster.ask("RPUSH", "", large) == 1 and cluster.ask("LPOP", "", node=3) == large
