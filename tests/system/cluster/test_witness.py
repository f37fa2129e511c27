"""slipringd --witness: a voter that stores no keys and uses a kernel socket."""
import os
import signal
import subprocess

import cluster
import pytest
from nodes import BUILD, await_steady
from rack import wait_for


def start(tmp_path, *arguments):
    return subprocess.run([f"{BUILD}/slipringd", "--witness", "--cluster.insecure", "--state-dir", tmp_path / "state",
                           *arguments],
                          text=True, capture_output=True, timeout=20, env={"PATH": os.environ["PATH"]})


def test_a_witness_without_seeds_is_refused(tmp_path):
    done = start(tmp_path, "--ipv4", "192.0.2.9/24", "--check-config")
    assert done.returncode == 2
    assert "cluster.witness: cluster.seed_nodes is empty; a witness joins nodes that own keys" in done.stderr


def test_a_witness_needs_an_address_of_the_machine(tmp_path):
    arguments = ("--ipv4", "192.0.2.9/24", "--cluster.seed-nodes", "192.0.2.10")
    assert start(tmp_path, *arguments, "--check-config").returncode == 0
    assert "a witness needs only the address" in start(tmp_path, *arguments, "--check-machine").stdout
    done = start(tmp_path, *arguments)
    assert done.returncode == 3
    assert "this machine does not have 192.0.2.9" in done.stderr


@pytest.fixture(scope="module")
def pair():
    with cluster.cluster("w", nodes=2, arguments=("--rf", 2)) as it:
        yield it


def copies(lab, node):
    return lab.status(node)["copies"]


def are_kept(lab, node):
    return copies(lab, node)["state"] == "kept" and \
        copies(lab, node)["slots_short"] == copies(lab, node)["slots_moving"] == 0


def test_two_nodes_replicate_with_a_witness(pair):
    assert copies(pair, "n1")["state"] == "waiting"
    assert "Add a node, or a witness" in copies(pair, "n1")["advice"]
    pair("add", "--witness", "n3")
    wait_for(lambda: are_kept(pair, "n1") and are_kept(pair, "n2"), 20, "copies")
    witness, = [member for member in pair.get("n1", "/cluster/members")["members"] if member.get("witness")]
    assert (witness["node_id"], witness["status"], witness["api_addr"], witness["weight"]) == ("n3", "Alive", None, 0)
    assert "(witness)" in pair.cli("members").stdout and "(witness)" in pair.cli("status").stdout


def test_either_node_may_die(pair):
    for victim, other in (("n1", "n2"), ("n2", "n1")):
        await_steady(pair, ("n1", "n2"))
        pair.cli("set", "color", victim)
        os.kill(pair.pid(victim), signal.SIGKILL)
        assert pair.exec("slipring", "--host", other, "get", "color").stdout.strip() == victim
        wait_for(lambda: pair.pid(victim) is None, 10, "the end of the killed process")
        pair("start", victim)
        wait_for(lambda: are_kept(pair, other), 20, "the resync of the restarted node")


def test_a_witness_leaves_permanently_on_sigusr1(pair):
    await_steady(pair, ("n1", "n2"))
    pid = pair.pid("n3")
    os.kill(pid, signal.SIGUSR1)
    wait_for(lambda: pair.pid("n3") is None, 10, "the end of the witness")
    assert "left" in pair.log("n3").splitlines()[-1]
    wait_for(lambda: copies(pair, "n1")["state"] == "waiting", 20, "one copy of each key")
    await_steady(pair, ("n1", "n2"))
    assert pair.cli("get", "color").stdout.strip() == "n2"
