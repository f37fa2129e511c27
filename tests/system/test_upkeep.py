"""What an operator does to nodes that run, and what they find out by themselves: tokens read again, a port gone deaf,
seeds that move, probes that are ordered, slow heartbeats."""
import contextlib
import json
import os
import re
import signal
import subprocess
import time

import pytest

import cluster
from nodes import await_steady, connect, ip, netns, start, xdp_of  # noqa: F401 (fixtures)
from rack import wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
PORT = 17481


def write_private(path, text):
    path.write_text(text)
    path.chmod(0o600)


def status_with(netns, token):
    out = subprocess.run(["ip", "netns", "exec", netns, "curl", "-sS", "-o", "/dev/null", "-w", "%{http_code}", "-H",
                          f"Authorization: Bearer {token}", f"http://127.0.0.1:{PORT}/stats"], check=True, text=True,
                         capture_output=True, timeout=10)
    return int(out.stdout)


def test_sighup_reads_the_tokens_again(start, netns, tmp_path_factory):
    tokens = tmp_path_factory.mktemp("secret") / "tokens"
    write_private(tokens, "old read old-token\n")
    ip("-n", netns, "link", "set", "lo", "up")
    node = start("--interfaces", "e0", "--control.listen", f"127.0.0.1:{PORT}", "--control.tokens-file", str(tokens)).ready()
    assert (status_with(netns, "old-token"), status_with(netns, "new-token")) == (200, 401)
    write_private(tokens, "new read new-token\n")
    assert status_with(netns, "new-token") == 401  # nobody said so yet
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: status_with(netns, "new-token") == 200, 3, "the new token")
    assert status_with(netns, "old-token") == 401
    write_private(tokens, "new everything new-token\n")
    node.process.send_signal(signal.SIGHUP)
    time.sleep(0.3)
    assert status_with(netns, "new-token") == 200  # a bad file changes nothing
    assert node.stop() == 0
    assert re.search(r" INFO n1 reload: read .*; settings changed: none", node.said)
    assert re.search(r" ERROR n1 reload: .*:1: the scope must be metrics, read, write or admin\n.* nothing was changed",
                     node.said)


def health(node):
    out = subprocess.run(["curl", "-sS", "-w", "\n%{http_code}", "--unix-socket", f"{node.run_dir}/n1.sock", "http://n1/healthz"],
                         check=True, text=True, capture_output=True, timeout=10).stdout
    body, _, status = out.rpartition("\n")
    return int(status), json.loads(body)


@contextlib.contextmanager
def pinging(netns):
    """Somebody sends to the node all the while, answered or not."""
    process = subprocess.Popen(["ip", "netns", "exec", netns, "ping", "-q", "-i", "0.1", "10.9.0.1"], stdout=subprocess.DEVNULL)
    try:
        yield
    finally:
        process.terminate()
        process.wait()


@pytest.mark.parametrize("interfaces, workers", [("e0", [0]), ("q0,q0", [0, 1])])
def test_a_deaf_port_is_noticed(start, netns, connect, interfaces, workers):
    """Frames come to the interface, and its workers get none: somebody took the XDP program off. One flow of pings goes to one
    queue, and the other worker is not called deaf for that; it went unnoticed when several share an interface."""
    device = interfaces[:2]
    node = start("--interfaces", interfaces, "--workers", str(len(workers))).ready()
    connect(device)
    assert health(node)[0] == 200
    with pinging(netns):
        time.sleep(5)
        assert health(node) == (200, {"status": "ok", "node": "n1", "stalled_workers": [], "deaf_workers": []})
        ip("-n", netns, "link", "set", device, "xdp", "off")
        status, told = wait_for(lambda: health(node)[0] == 503 and health(node), 12, "a deaf worker")
        assert (told["status"], told["deaf_workers"], told["stalled_workers"]) == ("deaf", workers, [])
        assert node.get("/readyz")["reasons"] == [f"worker {i} has a stalled receive queue" for i in workers]
    assert node.stop() == 0
    assert f" ERROR n1 worker 0 has a stalled receive queue on port {device}" in node.said


def test_a_port_to_which_nothing_comes_is_idle(start, netns):
    node = start("--interfaces", "e0").ready()
    ip("-n", netns, "link", "set", "e0", "xdp", "off")
    time.sleep(7)
    assert health(node)[0] == 200


# --- clusters ------------------------------------------------------------------------

def set_hosts(lab, **addresses):
    """In place: the nodes have this very file bound over their /etc/hosts."""
    path = f"/run/slipring-lab/{lab.name}/hosts"
    with open(path) as f:
        kept = [line for line in f if "# test" not in line]
    with open(path, "w") as f:
        f.writelines(kept + [f"{address} {name} # test\n" for name, address in addresses.items()])


@pytest.fixture(scope="module")
def three():
    with cluster.cluster("up", nodes=3) as lab:
        lab.await_settled(40)
        yield lab


def test_a_start_is_no_stop(three):
    """The time from its creation to its first step is not time in which a process was stopped."""
    for node in three.nodes():
        assert "was stopped for" not in three.log(node).split("ready:")[0]


def test_an_ordered_probe_is_answered_by_an_event(three):
    def probed():
        return [e for e in three.events("n1") if e["event"] == "probed" and e["node_id"] == "n2"]
    for _ in range(30):
        before = len(probed())
        three.post("n1", "/cluster/probe", {"node_id": "n2"})
        wait_for(lambda: len(probed()) > before, 2, "the event")
    assert all(0 < e["duration_ms"] < 1000 for e in probed())


def test_a_seed_that_moved_is_found_by_its_name(three):
    """n4, which is nobody's seed, knows one by name, and nobody is at its address."""
    three("add", "n4")  # which writes the lab's hosts anew
    three("kill", "n4")
    # A node that still sent heartbeats to n4 would let it join without a seed.
    wait_for(lambda: {three.states(node)["n4"] for node in three.nodes()} == {"Left"}, 10, "all see that n4 has left")
    set_hosts(three, **{"seed.test": "10.9.0.99"})
    three("start", "n4", "--set", "cluster.seed_nodes=seed.test:7946", check=False)
    wait_for(lambda: os.path.exists(three.socket_path("n4")), 5, "n4's socket")
    time.sleep(2)
    status, _, body = three.http("n4", "GET", "/readyz")
    assert status == 503 and json.loads(body)["reasons"][0].startswith("joining"), three.log("n4")
    set_hosts(three, **{"seed.test": three.address("n1")})
    wait_for(lambda: three.http("n4", "GET", "/readyz")[0] == 200, 15, "n4 joins by the seed's new address")
    assert f"cluster: seed seed.test is at {three.address('n1')} now" in three.log("n4")


def test_a_seed_under_another_name_than_it_has_is_told(three):
    await_steady(three, three.nodes())
    three("kill", "n3")
    three("start", "n3", "--wait", "--set", f"cluster.seed_nodes=[n7@{three.address('n1')}:7946, n2@{three.address('n2')}:7946]")
    told = f"WARN n3 cluster: the node at {three.address('n1')}:7946 is n1, but cluster.seed_nodes calls it n7"
    assert told in three.log("n3") and "calls it n2" not in three.log("n3")
    assert three.counters("n3")["cluster_seeds_misnamed"] == 1


def test_a_replication_factor_above_the_cluster_is_told_and_refuses_writes():
    """Two nodes of which each key should have four owners: it has two, the log says so, and the table is one."""
    with cluster.cluster("rf", nodes=2, settings={"cluster.replication_factor": "4"}) as lab:
        lab.await_settled(30)
        rings = [lab.get(node, "/cluster/ring") for node in lab.nodes()]
        assert {(ring["replication_factor"], ring["owners"], ring["table_digest"]) for ring in rings} == {(4, 2, rings[0]["table_digest"])}
        for node in lab.nodes():
            assert re.search(r"WARN \S+ cluster: replication_factor is 4, and 2 nodes own slots: each key has 2 owners", lab.log(node))
        with pytest.raises(AssertionError, match="status 24"):  # NO_QUORUM
            lab.client("n1").set(b"k", b"v")
        assert lab.client("n2").get(b"k") is None


def test_slow_heartbeats_do_not_make_slow_starts():
    """With a heartbeat in two seconds: one table within a fifth of the 40 s that it once took."""
    begin = time.monotonic()
    with cluster.cluster("slow", nodes=3, settings={"cluster.gossip_interval": "2s"}) as lab:
        lab.await_settled(20)
        assert time.monotonic() - begin < 20
        stopped = time.monotonic()
        lab("kill", "n3")
        assert time.monotonic() - stopped < 16.5
        assert re.search(r"INFO n3 cluster \S+: left\n", lab.log("n3"))
