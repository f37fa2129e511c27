"""Reloading the configuration of a running cluster: key rotation, levels, memory, and restart-only settings."""
import os
import re
import signal
import time

import pytest

from nodes import await_steady
from rack import wait_for
from test_cluster import agreed

NODES = ("n1", "n2", "n3")


def run_dir(lab):
    return f"/run/slipring-lab/{lab.name}"


def edit(lab, node, **lines):
    """Sets keys under `cluster:` in a node's file, or removes those whose value is None."""
    path = f"{run_dir(lab)}/{node}.yaml"
    with open(path) as f:
        text = f.read()
    for name, value in lines.items():
        text = re.sub(rf"^  {name}: .*\n", "", text, flags=re.M)
        if value is not None:
            text = re.sub(r"^cluster:\n", f"cluster:\n  {name}: {value}\n", text, flags=re.M)
    with open(path, "w") as f:
        f.write(text)


def key_of(lab, name):
    """Writes a new random key to a file and returns its path."""
    path = f"{run_dir(lab)}/{name}"
    with open(os.open(path, os.O_CREAT | os.O_WRONLY, 0o600), "w") as f:
        f.write(os.urandom(32).hex())
    return path


def refused(lab):
    """Returns how many cluster packets n1 and n2 could not authenticate with any key."""
    return sum(lab.counters(node)["cluster_key_unknown"] + lab.counters(node)["cluster_forged"]
               for node in ("n1", "n2"))


@pytest.fixture
def three(fresh):
    lab = fresh(nodes=3, cluster=True, settings={"cluster.replication_factor": 3, "memory": "64M"})
    wait_for(lambda: agreed(lab, NODES), 20, "agreement")
    wait_for(lambda: "complete, each key is on 3 nodes" in lab.log("n1") + lab.log("n2") + lab.log("n3"), 20, "copies")
    return lab


def test_a_new_key_without_a_restart(fresh):
    """The three steps of doc/operate/SECURITY.md, for two nodes and a witness.

    No packet may be refused, no node suspected, and no data lost.
    """
    # With heartbeats every 50 ms, a node that gets no CPU for 200 ms is suspected. A wrong key would cause seconds of
    # silence, so a longer interval still detects it.
    lab = fresh(nodes=2, cluster=True, settings={"cluster.replication_factor": 2, "cluster.gossip_interval": "200ms"})
    lab("add", "--witness", "n3", "--set", "cluster.gossip_interval=200ms")
    wait_for(lambda: "complete, each key is on 2 nodes" in lab.log("n1") + lab.log("n2"), 20, "copies")
    await_steady(lab, ("n1", "n2"))
    pids = [lab.pid(node) for node in NODES]
    old, new = f"{run_dir(lab)}/cluster.key", key_of(lab, "new.key")
    lab.client().set(b"k", b"v")
    # One in 256 keys has the same one-byte id as the old key, and is refused.
    while "one-byte key id" in lab("in", "n1", "slipringd", "--check-config", "--config", f"{run_dir(lab)}/n1.yaml",
                                   "--cluster.previous-key-file", new, check=False).stderr:
        new = key_of(lab, "new.key")
    for step in ({"previous_key_file": new}, {"key_file": new, "previous_key_file": old}, {"previous_key_file": None}):
        for node in NODES:
            edit(lab, node, **step)
            lines = lab.log(node).count("reload: read")
            os.kill(lab.pid(node), signal.SIGHUP)
            wait_for(lambda n=node, before=lines: lab.log(n).count("reload: read") > before, 5, "the log")
            time.sleep(0.3)
    time.sleep(2)
    assert refused(lab) == 0
    assert [lab.pid(node) for node in NODES] == pids and agreed(lab, ("n1", "n2"))
    assert not re.findall(r".*(?:Suspected|encrypted with a key).*", "".join(map(lab.log, NODES)))
    assert lab.client("n2").get(b"k") == b"v"
    os.rename(old, f"{old}.gone")  # no node needs the old key any more
    assert "no setting differs" in lab.cli("-H", "n1", "reload").stdout


def test_levels_memory_and_what_needs_a_restart(three):
    """Uses `slipring reload`, which reports what has changed."""
    assert "warning" not in three.cli("-H", "n2", "status").stdout
    edit(three, "n1", write_consistency="all", name="other")
    path = f"{run_dir(three)}/n1.yaml"
    with open(path) as f:
        text = f.read()
    with open(path, "w") as f:
        f.write(text.replace("memory: 64M", "memory: 32M"))
    output = three.cli("-H", "n1", "reload").stdout
    assert output == "changed: memory, cluster.write_consistency\nneeds a rolling restart: cluster.name\n"
    wait_for(lambda: three.counters("n1")["budget_bytes"] == 32 << 20, 5, "the budget")
    warning = r"^warning +n1 has less memory than n[23] \(32 MiB for 16384 slots, against 64 MiB .* memory setting\.$"
    for node in ("n1", "n2"):
        wait_for(lambda: re.search(warning, three.cli("-H", node, "status").stdout, re.M), 20, "the warning")
    three("pause", "n3")
    wait_for(lambda: "n3 is Suspected" in three.log("n1"), 10, "suspicion")

    def refused_keys():
        """n1 refuses writes to keys that it leads; the other leader has another level."""
        cli = ("in", "client", "redis-cli", "-h", three.address("n1"))
        return [key for key in range(20) if "NOREPLICAS" in three(*cli, "SET", key, "v").stdout]
    wait_for(refused_keys, 10, "refusal")
    edit(three, "n1", write_consistency="one")
    three.cli("-H", "n1", "reload")
    wait_for(lambda: not refused_keys(), 10, "writes")
    three("resume", "n3")

    edit(three, "n1", write_consistency="most")
    done = three.cli("-H", "n1", "reload", check=False)
    assert done.returncode == 4 and re.search(r"n1.yaml:\d+:\d+: cluster.write_consistency: 'most'", done.stderr), done
    assert not refused_keys()
