"""A resync of protected keys that does not fit is repeated without end. Starts and stops must not wait for that."""
import socket

import pytest

from rack import wait_for
from test_cluster_persistence import PATIENCE
from test_eviction import count_present, fill_up, found_cluster
from test_readiness import notifications

NO_ROOM = "has no room for the protected keys"


def await_warning(cluster, node):
    wait_for(lambda: NO_ROOM in " ".join(cluster.status(node)["warnings"]), PATIENCE, "the warning")
    wait_for(lambda: NO_ROOM in cluster.nodes[node].log(), PATIENCE, "the logged warning")


@pytest.fixture
def overfull(machine):
    """Three copies, of which n3 cannot hold its own. Yields the cluster, its keys, and n3's service manager."""
    cluster = found_cluster(machine, ("48M",) * 3)
    keys = fill_up(cluster.client())
    cluster.nodes[3].kill()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"{machine.dir}/notify")
        cluster.start(3, options=("--memory=16M",), variables={"NOTIFY_SOCKET": f"{machine.dir}/notify"})
        yield cluster, keys, manager


def test_the_start_of_a_node_that_is_too_small_ends_and_says_why(overfull):
    cluster, keys, manager = overfull
    lines = wait_for(lambda: "READY=1" in (found := notifications(manager)) and found, PATIENCE, "READY=1")
    assert "found no room" in lines[lines.index("READY=1") + 1]
    result = cluster.cli("status", "--wait", "--timeout=1s", node=3)
    assert result.returncode == 1 and "raise its memory setting" in result.stderr

    await_warning(cluster, 1)
    cluster.retry(lambda client: client.delete(*keys[1000:]))
    cluster.settle()
    assert not any(NO_ROOM in warning for node in cluster.nodes for warning in cluster.status(node)["warnings"])


def test_a_leader_stops_although_its_replica_has_no_room(overfull):
    cluster, keys, _ = overfull
    cluster.terminate(1)
    assert "other nodes have taken over" in cluster.nodes[1].log()
    assert cluster.retry(lambda client: count_present(client, keys), node=2) == len(keys)


def test_the_only_copy_stays_through_a_drain_but_a_stop_ends(machine):
    cluster = found_cluster(machine, ("48M",) * 3, copies=1)
    keys = fill_up(cluster.client())
    assert cluster.cli("drain", node=3).returncode == 0
    await_warning(cluster, 3)
    assert cluster.retry(lambda client: count_present(client, keys)) == len(keys)
    cluster.terminate(3)
    assert "keys that only this node had are lost" in cluster.nodes[3].log()
