"""What the command line tells an operator about dead nodes, links and cards, and what it leaves behind."""
import json
import os
import re
import signal
import subprocess

from nodes import BUILD, ip
from rack import wait_for
from test_cluster_persistence import Cluster
from test_collections import run
from test_persistence import start as start_on_sockets


def beside(node, *arguments):
    """Runs the command line on the machine of a node with a card."""
    return subprocess.run(["ip", "netns", "exec", node.netns, f"{BUILD}/slipring", *map(str, arguments)], text=True,
                          capture_output=True, timeout=60, env={**os.environ, "SLIPRING_RUN_DIR": node.run_dir})


def test_ring_and_top_show_every_node_as_it_is(machine):
    cluster = Cluster(machine)
    cluster.settings["workers"] = 2
    cluster.found()

    def states():
        return re.findall(r"(?m)^n\d +(\w+)", cluster.cli("ring").stdout)

    def top(*options):
        return machine.cli("top", "--once", "--interval=100ms", *options).stdout
    wait_for(lambda: states() == ["Alive"] * 3, 30, "three live nodes")
    figures = wait_for(lambda: (seen := json.loads(top("--json")))["items"] == 900 and seen, 30, "all copies in top")
    assert [(node["node"], node["items"], len(node["workers"])) for node in figures["nodes"]] == \
        [(name, 300, 2) for name in ("n1", "n2", "n3")]
    assert all(worker["busy_ratio"] >= 0 for node in figures["nodes"] for worker in node["workers"])
    assert len(figures["workers"]) == 2 and 0 < figures["memory_ratio"] < 1
    cluster.nodes[3].kill()
    wait_for(lambda: states() == ["Alive", "Alive", "Dead"], 30, "a dead node in the ring")
    assert re.search(r"(?m)^n3 +Dead +it is down$", top())


def test_status_says_that_the_link_is_down(start, netns):
    node = start("--interfaces", "e0").ready()
    wait_for(lambda: "NOT READY" not in beside(node, "status").stdout, 30, "a ready node")
    ip("-n", netns, "link", "set", "pe0", "down")
    wait_for(lambda: re.search("NOT READY +interface e0: link down", beside(node, "status").stdout), 30, "the reason")


def test_a_command_on_the_machine_of_a_card_says_how_to_reach_the_node(start, netns, tmp_path):
    node = start("--interfaces", "e0").ready()
    backup = ("backup", tmp_path / "archive")
    (tmp_path / "items").write_text('{"key":"key","value":"1"}\n')
    assert beside(node, "import", tmp_path / "items").returncode == 0
    for command in backup, ("-H", "n1", *backup), (*backup, "--control", tmp_path / "n1.sock"):
        assert beside(node, *command).stdout.startswith("1 items saved")
    done = beside(node, "get", "key")
    assert done.returncode != 0 and "sockets.bind: [127.0.0.1]" in done.stderr and "-H 10.9.0.1" in done.stderr
    node.stop()
    assert "start slipringd" in beside(node, "get", "key").stderr
    ip("-n", netns, "link", "set", "lo", "up")
    assert beside(start("--interfaces", "e0", "--sockets.bind", "127.0.0.1").ready(), *backup).returncode == 0


def test_bench_deletes_its_keys_however_it_ends(machine):
    _, client = start_on_sockets(machine, "off", "--eviction=none")
    client.set("bench:mine", 1)
    run(machine, "bench", "--duration=100ms", "--keys=1000")
    assert client.keys() == [b"bench:mine"]
    assert machine.cli("bench", "--keys=1000", "--value-size=100000").returncode != 0
    assert client.keys() == [b"bench:mine"]
    with subprocess.Popen([f"{BUILD}/slipring", "-H", machine.address, "bench", "--duration=20s"]) as bench:
        wait_for(lambda: client.dbsize() > 1, 30, "the benchmark's keys")
        bench.send_signal(signal.SIGINT)
    assert bench.returncode != 0 and client.keys() == [b"bench:mine"]


def test_hot_keys_leave_out_the_temporary_keys_of_a_restore(machine):
    _, client = start_on_sockets(machine, "off")
    for _ in range(20):
        client.rpush("list", *[b"x" * 400] * 1000)
    run(machine, "backup", f"{machine.dir}/archive")
    client.delete("list")
    run(machine, "restore", f"{machine.dir}/archive")
    hot = json.loads(machine.cli("hot", "--json").stdout)
    assert {entry["key"] for entry in hot["keys"] + hot["big_keys"]} == {"list"}
