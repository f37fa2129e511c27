"""A client that must try again is told the cause, and the operator finds the same name in the counters."""
import socket
import struct
import subprocess

import pytest
import redis

from rack import ROOT, wait_for
from resp_wire import encode
from test_cluster_persistence import PATIENCE
from test_long_steps import ENDLESS, kill_script
from test_persistence import memcached, start
from test_rdb import cluster_of
from test_refusals import UDP, binary

LONG_STEP = "a long script or transaction is running (long_step)"


def refusals(machine, *how):
    words = machine.cli(*how, "stats", "refusals").stdout.split()
    assert words
    return {name.removeprefix("refusal_"): int(count) for name, count in zip(words[::2], words[1::2]) if count != "0"}


def put(machine):
    return subprocess.run(["curl", "-s", "-XPUT", "-d1", "--unix-socket", f"{machine.dir}/n1.sock",
                           "http://localhost/v1/cache/key"], text=True, capture_output=True, timeout=PATIENCE).stdout


def test_datagrams_and_http_behind_a_long_script(machine):
    _, client = start(machine, "off", "--resp.work-limit=50s", *UDP)
    assert refusals(machine) == {}
    with machine.connect(6379) as script, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        script.sendall(encode("EVAL", ENDLESS, 1, "key"))
        wait_for(lambda: machine.counters()["long_steps"], PATIENCE, "a long step")
        sock.settimeout(PATIENCE)
        for request, reply in ((b"delete key\r\n", f"SERVER_ERROR busy: {LONG_STEP}\r\n"),
                               (binary(4, b"key"), f"Busy: {LONG_STEP}")):
            sock.sendto(struct.pack(">4H", 1, 0, 1, 0) + request, (machine.address, 11211))
            assert sock.recv(1000).endswith(reply.encode())
        assert LONG_STEP in put(machine)
        assert refusals(machine, "-H", machine.address) == {"long_step": 2}
        kill_script(client)
    metrics = machine.cli("metrics").stdout
    assert 'slipring_refusals_total{cause="long_step"} 2\n' in metrics
    assert 'slipring_http_refusals_total{cause="long_step"} 1\n' in metrics


def test_a_node_without_a_majority(machine):
    cluster, control = cluster_of(machine), ("--control", f"{machine.dir}/n1.sock")
    cluster.nodes[2].kill()
    cluster.nodes[3].kill()
    wait_for(lambda: "cannot reach a majority" in put(machine), PATIENCE, "the lost majority")
    cluster.await_error("CLUSTERDOWN this node cannot reach a majority", "SET", "key", 1)
    before = refusals(machine, *control)["no_majority"]
    with pytest.raises(redis.ResponseError, match="unavailable: this node cannot reach a majority"):
        cluster.client().pipeline(transaction=False).get("a").get("b").execute()
    assert b"cannot reach a majority" in memcached(machine, b"delete key\r\n")
    assert refusals(machine, *control)["no_majority"] == before + 3
    assert 'slipring_http_refusals_total{cause="no_majority"} 1\n' in cluster.cli("metrics").stdout


def test_the_code_that_refuses_never_uses_the_status_without_a_cause():
    found = subprocess.run(["grep", "-rnw", "OP_STATUS_BUSY", "lib/serve", "lib/forward", "lib/node",
                            "lib/replication"], cwd=ROOT, text=True, capture_output=True)
    assert found.returncode == 1, f"use a cause of lib/base/busy.def, or op_status_is_busy():\n{found.stdout}"
