"""Restarts in a cluster: when a node is ready, when replication is complete, and when SIGTERM may end a node."""
import contextlib
import json
import os
import pty
import signal
import socket
from unittest import mock

import pytest

import cluster
from nodes import await_steady, signal_once
from rack import wait_for
from test_tracking import Client

NODES = ("n1", "n2", "n3")
KEYS = [f"key-{i}" for i in range(300)]
VALUE = "v" * 10000


@pytest.fixture(scope="module")
def three():
    settings = {"tcp.stop_timeout": "100ms"}
    with cluster.cluster("ready", nodes=3, settings=settings, arguments=["--rf=3"]) as lab:
        yield lab


@pytest.fixture
def lab(three):
    three("heal")
    if stopped := set(NODES) - set(three.running()):
        three("start", *sorted(stopped), "--wait")
    for node in NODES:
        three.post(node, "/cluster/resume")
    for node in NODES:
        assert wait(three, node, "40s").returncode == 0
    client = Client(three, "n1")
    with client.socket, client.file:
        for key in KEYS:
            client.ask("SET", key, VALUE)
    return three


def wait(lab, node, timeout, *options):
    return lab.cli("status", "--wait", "--timeout", timeout, "--control", lab.socket_path(node), *options, check=False)


def reasons(lab, node):
    return " ".join(json.loads(lab.http(node, "GET", "/readyz")[2])["reasons"])


def count_keys(lab, node):
    client = Client(lab, node)
    with client.socket, client.file:
        return sum(client.ask("EXISTS", key) == "1" for key in KEYS)


def crash(lab, *nodes):
    for node in nodes:
        os.kill(lab.pid(node), signal.SIGKILL)
    wait_for(lambda: not any(map(lab.pid, nodes)), 10, "the processes to end")


def terminate(lab, *nodes):
    for node in nodes:
        os.kill(lab.pid(node), signal.SIGTERM)


def notifications(manager):
    found = []
    with contextlib.suppress(BlockingIOError):
        while True:
            found += manager.recv(500, socket.MSG_DONTWAIT).decode().splitlines()
    return found


def test_a_restarted_node_is_ready_only_when_it_is_in_sync(lab, tmp_path):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        lab("kill", "n3")
        lab.post("n1", "/cluster/pause")
        with mock.patch.dict(lab.env, NOTIFY_SOCKET=str(tmp_path / "notify")):
            lab("start", "n3")
        wait_for(lambda: "resyncing" in reasons(lab, "n3"), 10, "the reason")
        done = wait(lab, "n3", "1500ms")
        assert done.returncode == 1 and "timed out after 1.5 s: the node is not ready: resyncing" in done.stderr
        done = wait(lab, "n2", "1ms", "--json")
        assert done.returncode == 1 and "fewer than 3 copies" in json.loads(done.stdout)["error"]
        assert reasons(lab, "n2") == ""
        lines = notifications(manager)
        assert "READY=1" not in lines and any(line.startswith("EXTEND_TIMEOUT_USEC=") for line in lines)

        lab.post("n1", "/cluster/resume")
        done = wait(lab, "n3", "2m")
        assert done.returncode == 0 and "kept, complete" in done.stdout and done.stderr == ""
        assert "slipring_ready 1" in lab.http("n3", "GET", "/metrics")[2].decode()
        wait_for(lambda: "READY=1" in notifications(manager), 5, "READY=1")


def test_a_node_that_has_stalled_stays_ready(lab):
    lab.post("n1", "/cluster/pause")
    epoch = lab.status("n1")["epoch"]
    lab("pause", "n3")
    wait_for(lambda: lab.status("n1")["epoch"] > epoch, 10, "a table without n3")
    lab("resume", "n3")
    wait_for(lambda: lab.status("n3")["copies"]["slots_short"] and lab.status("n3")["copies"]["lease_held"], 10)
    assert "resyncing" not in reasons(lab, "n3")


def test_dead_nodes_do_not_count_although_the_table_lists_them(lab):
    """Without a majority no new table can say that they are out of sync."""
    crash(lab, "n1", "n3")
    wait_for(lambda: lab.status("n2")["dead_nodes"] == ["n1", "n3"], 30, "both to be declared dead")
    copies = lab.status("n2")["copies"]
    assert copies["slots_short"] == 16384 and not any(replica["slots_in_sync"] for replica in copies["replicas"])
    assert "slipring_copies_short_slots 16384" in lab.http("n2", "GET", "/metrics")[2].decode()
    assert [m["node_id"] for m in lab.get("n2", "/cluster/ring")["members"] if m["slots_in_sync"]] == ["n2"]
    assert [o["node_id"] for o in lab.get("n2", "/v1/owners/k")["owners"] if o["in_sync"]] == ["n2"]


def test_sigterm_waits_while_the_last_copy_is_being_resynced(lab):
    """The signal arrives while the table still lists the restarted nodes as in sync. The resync takes 6 s or more."""
    crash(lab, "n1", "n3")
    lab("rate", "n1", 4)
    lab("rate", "n3", 4)
    lab("start", "n1", "n3")
    assert reasons(lab, "n1") and reasons(lab, "n3")
    terminate(lab, "n2")
    wait_for(lambda: not lab.pid("n2"), 90, "n2 to end")
    lab("heal")
    await_steady(lab, ("n1", "n3"), complete=False)
    assert count_keys(lab, "n1") == len(KEYS)


def test_two_nodes_that_stop_together_finish_the_resync_of_the_third(lab):
    crash(lab, "n3")
    lab("rate", "n3", 4)
    lab("start", "n3")
    terminate(lab, "n1", "n2")
    wait_for(lambda: lab.running() == ["n3"], 90, "both to end")
    lab("heal")
    lab("start", "n1", "n2", "--wait")
    await_steady(lab)
    assert count_keys(lab, "n3") == len(KEYS)


def test_a_second_signal_ends_the_wait_for_a_resync(lab):
    crash(lab, "n3")
    lab("rate", "n3", 1)
    lab("start", "n3")
    wait_for(lambda: "resyncing" in reasons(lab, "n3"), 20, "the resync")
    signal_once(lab, "n1")
    wait_for(lambda: "a second signal" in lab.log("n1").rpartition("stopping: Terminated")[2], 10, "the log line")
    terminate(lab, "n1")
    wait_for(lambda: not lab.pid("n1"), 4, "n1 to end")


def test_a_whole_cluster_stops_and_then_reports_the_loss(lab):
    terminate(lab, *NODES)
    wait_for(lambda: not lab.running(), 20, "all to end")
    lab("start", *NODES, "--wait")
    assert max(lab.status(node)["copies"]["slots_emptied"] for node in NODES) == 16384


def test_waiting_shows_progress_on_a_terminal_and_names_an_absent_node(lab, tmp_path):
    command = ["status", "--wait", "--timeout", "300ms", "--control", tmp_path / "absent.sock"]
    master, terminal = pty.openpty()
    done = lab.cli(*command, stderr=terminal, capture_output=False, check=False)
    shown = os.read(master, 10000).decode()
    os.close(master)
    os.close(terminal)
    assert done.returncode == 3 and "\r0 s: " in shown and "timed out after 0.3 s" in shown and \
        "no such socket" in shown
    assert "1ms to 7d" in wait(lab, "n1", "8d").stderr
    assert "1ms to 60s" in lab.cli("status", "--timeout", "2m", check=False).stderr


def test_with_one_copy_only_a_crash_counts_as_a_loss():
    with cluster.cluster("single", nodes=3) as lab:
        def emptied():
            return max(lab.status(node)["copies"]["slots_emptied"] for node in lab.nodes())
        lab("kill", "n3")
        lab("start", "n3", "--wait")
        await_steady(lab)
        assert emptied() == 0
        crash(lab, "n3")
        lab("start", "n3", "--wait")
        wait_for(lambda: emptied() == lab.slots("n1").count("n3"), 5, "the slots of n3 to be counted")
