"""Consistency levels in a real cluster of three nodes that keep three copies of each key."""
import json
import os
import socket

import cluster
import pytest
from rack import ROOT, wait_for

NODES, LEVELS = ("n1", "n2", "n3"), ("one", "quorum", "all")


@pytest.fixture(scope="module")
def three():
    with cluster.cluster("levels", nodes=3, arguments=["--rf=3"]) as lab:
        await_complete(lab)
        yield lab


def is_complete(lab):
    return lab.settled() and all(
        (s["state"], s["slots_short"], s["slots_moving"], s["slots_taking_over"]) == ("kept", 0, 0, 0)
        for s in (lab.status(node)["copies"] for node in lab.nodes()))


def await_complete(lab):
    wait_for(lambda: is_complete(lab), 30, "three copies of every key")


def ask(lab, node, method, key, level=None, body=None):
    """(status, headers, bytes)"""
    return lab.http(node, method, f"/v1/cache/{key}" + (f"?consistency={level}" if level else ""), body)


def put(lab, node, key, value, level=None):
    status, _, body = ask(lab, node, "PUT", key, level, value)
    return status, json.loads(body)


def test_every_level_is_served_by_every_node(three):
    for node in NODES:
        for level in (None, *LEVELS, "eventual", "lease", "linearizable"):
            key, value = f"{node}-{level}", f"{level} at {node}"
            status, body = put(three, node, key, value, level)
            assert (status, body["effective_replicas"], body["dead_peers"]) == (200, 3, [])
            for other in NODES:
                status, headers, read = ask(three, other, "GET", key, level)
                assert (status, read.decode(), headers["Slipring-Effective-Replicas"]) == (200, value, "3")


def test_replicas_answer_reads_of_level_one(three):
    """Each key has two replicas, which learn shortly after a write that it is committed."""
    def reads():
        return {node: three.counters(node)["replica_reads"] for node in NODES}

    put(three, "n1", "popular", "everywhere")
    before = reads()
    wait_for(lambda: [ask(three, node, "GET", "popular", "one")[2] for node in NODES] == [b"everywhere"] * 3 and
             sum(now > before[node] for node, now in reads().items()) == 2, 5, "two replicas that answer")
    before = reads()
    for node in NODES:
        assert ask(three, node, "GET", "popular", "quorum")[2] == b"everywhere"
    assert reads() == before


def test_a_redis_client_reads_from_replicas_after_readonly(three):
    put(three, "n1", "redis", "v")
    before = {node: three.counters(node)["replica_reads"] for node in NODES}
    connections = [three.socket(kind=socket.SOCK_STREAM) for _ in NODES]
    for node, connection in zip(NODES, connections):
        connection.settimeout(5)
        connection.connect((three.address(node), 6379))

    def read():
        for connection in connections:
            connection.sendall(b"READONLY\r\nGET redis\r\nREADWRITE\r\n")
            answer = b""
            while len(answer) < 17:
                answer += connection.recv(100)
            assert answer == b"+OK\r\n$1\r\nv\r\n+OK\r\n"
        return sum(three.counters(node)["replica_reads"] > before[node] for node in NODES) == 2

    wait_for(read, 5, "two replicas that answer")
    for connection in connections:
        connection.close()


PROGRAM = """
import slipring
with slipring.Cache("{host}") as cache:
    with cache.at("quorum"):
        cache.set("python", b"2")
    try:
        with cache.at("all"):
            cache.set("python", b"3")
    except slipring.NotAllInSync as error:
        print(error)
    with cache.at("one"):
        print(cache.get("python").decode())
"""


def test_too_few_replicas_are_named_and_nothing_is_executed(three):
    put(three, "n1", "key", "before")
    three("kill", "n3", "-9")
    wait_for(lambda: three.status("n1")["copies"]["slots_short"] == 16384, 10, "a table without n3")
    for node in ("n1", "n2"):
        for level in (None, "one", "quorum"):
            wait_for(lambda: put(three, node, "key", f"{level} at {node}", level)[0] == 200, 5,
                     "a write with two replicas")
        status, body = put(three, node, "key", "never", "all")
        assert (status, body["code"]) == (503, "not_all_in_sync")
        assert "level all" in body["error"] and body["error"].endswith("Missing: n3")
        # Such a key travels between nodes as those of Redis clients do.
        status, _, body = three.http(node, "PUT", f"/v1/cache/{'k' * 300}?long_keys=true&consistency=all", "never")
        assert (status, json.loads(body)["error"][-11:]) == (503, "Missing: n3")
        status, headers, value = ask(three, node, "GET", "key", "all")  # a majority can confirm it
        assert (status, value) == (200, f"quorum at {node}".encode())
        assert (headers["Slipring-Effective-Replicas"], headers["Slipring-Dead-Peers"]) == ("2", "n3")
    done = three.cli("set", "--consistency", "all", "key", "never", check=False)
    assert done.returncode == 4 and "Missing: n3" in done.stderr
    library = os.path.join(ROOT, os.environ.get("SLIPRING_BUILD") or "build/release", "libslipring.so.0")
    done = three.exec("env", f"PYTHONPATH={ROOT}/lib/client/python", f"SLIPRING_LIBRARY={library}", "/usr/bin/python3",
                      "-c", PROGRAM.format(host=three.address("n1")))
    error, value = done.stdout.splitlines()
    assert "level all" in error and error.endswith("Missing: n3") and value == "2"


def test_a_restarted_node_counts_after_its_resync(three):
    three("start", "n3")
    await_complete(three)
    wait_for(lambda: put(three, "n3", "key", "after", "all")[0] == 200, 5, "a write with three replicas")
    assert ask(three, "n2", "GET", "key", "all")[2] == b"after"


def test_a_node_that_is_cut_off_is_not_ready(three):
    """The node refuses every key, so a load balancer must not send clients to it."""
    three("partition", "n1,n2", "n3")
    wait_for(lambda: b"no majority" in three.http("n3", "GET", "/readyz")[2], 10, "n3 to report the reason")
    assert three.http("n3", "GET", "/readyz")[0] == 503
    wait_for(lambda: three.status("n1")["dead_nodes"] == ["n3"], 10, "n1 to declare n3 dead")
    assert [three.http(node, "GET", "/readyz")[0] for node in ("n1", "n2")] == [200, 200]
    three("heal")
    await_complete(three)
