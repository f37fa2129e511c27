"""Nodes whose settings differ, as during a rolling restart."""
import signal

import pytest
import redis

import local
from rack import wait_for
from test_cluster_persistence import ALL, ITEMS, PATIENCE, Cluster

CHANGED = {"cluster.lease_time": "400ms", "cluster.gossip_interval": "300ms", "cluster.dead_delay": "1m",
           "cluster.dead_node_removal_enabled": "false", "cluster.write_consistency": "one",
           "cluster.read_consistency": "all", "persistence.mode": "always"}


@pytest.fixture
def cluster():
    with local.machine() as machine:
        made = Cluster(machine)
        made.seeds = ALL
        made.settings["workers"] = 2
        yield made


def restart(cluster, node, settings, how=signal.SIGTERM):
    cluster.nodes[node].process.send_signal(how)
    cluster.nodes[node].process.wait(PATIENCE)
    cluster.start(node, options=tuple(f"--{name.replace('_', '-')}={value}" for name, value in settings.items()))


def await_warnings(cluster, names):
    wait_for(lambda: all({warning.split()[0] for warning in cluster.status(n)["warnings"]} == names for n in ALL),
             PATIENCE, f"warnings of {names}")


def test_a_rolling_change_keeps_all_keys_available_and_names_the_differences(cluster):
    cluster.found()
    for node in ALL:
        restart(cluster, node, CHANGED)
        cluster.settle()
        await_warnings(cluster, set(CHANGED) if node < 3 else set())
        cluster.check_items(node)
        cluster.retry(lambda client: client.mset(ITEMS), node % 3 + 1)
    restart(cluster, 1, {**CHANGED, "cluster.lease_time": "50ms"})
    cluster.settle()
    await_warnings(cluster, {"cluster.lease_time"})
    assert cluster.status(2)["warnings"][0].startswith("cluster.lease_time is 400ms on n2, but 50ms on n1.")
    cluster.nodes[2].kill()
    cluster.check_items()


@pytest.mark.parametrize("mode", ["off", "batch"])
def test_a_node_with_another_name_or_key_stays_out_and_names_the_setting(cluster, mode, tmp_path):
    cluster.settings["persistence.mode"] = mode
    cluster.found()
    key = tmp_path / "key"
    key.touch(0o600)
    key.write_text("5a" * 32)
    for name, value in (("cluster.name", "other"), ("cluster.key_file", key), ("cluster.insecure", "true")):
        restart(cluster, 3, {name: value}, signal.SIGKILL)
        waited = cluster.cli("status", "--wait", "--timeout=2s", node=3)
        assert waited.returncode == 1 and "not ready" in waited.stderr and name in waited.stderr
        cluster.check_items()
        with pytest.raises(redis.ResponseError, match="no slot map"):
            cluster.client(3).execute_command("CLUSTER", "SLOTS")
    seeds = [redis.cluster.ClusterNode(cluster.machine.address, port) for port in (6381, 6379)]
    assert redis.RedisCluster(startup_nodes=seeds).get("key7") == b"7"


def test_durable_writes_are_refused_until_all_nodes_have_persistence(cluster):
    """Until then a restart of all nodes does not use their logs."""
    cluster.start(*ALL, options=("--persistence.mode=off",))
    cluster.settle()
    for node in 2, 3:
        restart(cluster, node, {})
    cluster.settle()
    for i in range(20):
        assert "on all nodes" in cluster.cli("set", "--durable", f"key{i}", "value").stderr
    restart(cluster, 1, {})
    wait_for(lambda: cluster.cli("set", "--durable", "key0", "value").returncode == 0, PATIENCE, "a durable write")
