"""A node on either transport, memcached 1.6.18 and Redis 7.0 hold the same conversations."""
import pytest

import cluster
import local
import loopback
import rack

AS_REDIS = {"resp.non_atomic": "plain"}  # Redis refuses no transaction for its keys


def compare(lab, *options, node="n1"):
    """Runs the differential tests where the lab's clients are."""
    done = lab.exec("env", f"SLIPRING_BUILD={local.BUILD}", "/usr/bin/python3", "-B", "-m", "pytest", "-q", "-p",
                    "no:cacheprovider", "tests/differential", f"--target={lab.address(node)}", "--conversations=30",
                    *options, cwd=rack.ROOT, timeout=900, check=False)
    assert done.returncode == 0, done.stdout[max(0, done.stdout.find("====")):][:8000]


@pytest.mark.parametrize("workers", (1, 3))
def test_a_node_answers_as_memcached_and_redis(fresh, workers):
    """With three workers, writes travel. The largest transaction must fit a quarter of a worker's memory."""
    compare(fresh(workers=workers, settings={**AS_REDIS, "memory": "128M"}))


def test_a_node_on_sockets_answers_as_memcached_and_redis():
    """The comparison expects the answers to CLUSTER that a node with a card gives by default."""
    with loopback.nodes(settings={"workers": 3, "resp.cluster": "forward", **AS_REDIS}) as group:
        compare(group)


def test_a_replica_of_one_leader_answers_as_memcached_and_redis():
    """These are the comparisons for a single node. The replica is on a card, and its leader on sockets or a card."""
    settings = {"cluster.lease_time": "500ms", "cluster.gossip_interval": "500ms", "idle_polls": 16, **AS_REDIS}
    arguments = ["--rf=3", "--writers=one", "--workers=2", "--sockets=n3"]
    with cluster.cluster("one", nodes=3, settings=settings, arguments=arguments) as lab:
        replicas = [member["node_id"] for member in lab.status("n1")["roles"] if member["role"] == "replica"]
        compare(lab, "--replicas=2", node=min(replicas))
