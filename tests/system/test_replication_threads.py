"""Who sends the packets between nodes: a core on worker 0, a core of its own, or replication threads."""
import os
import re
import signal
import subprocess
from pathlib import Path

import pytest

import cluster
from nodes import DAEMON
from rack import wait_for
from test_cluster_mtu import NODES, VALUES, call
from test_reload import edit, key_of, run_dir

CPU = min(os.sched_getaffinity(0))
THREADS = {"cluster.core": "thread", "cluster.replication_cpus": f"[{CPU},{CPU}]"}  # the lab's threads float
KERNEL_SEGMENTS_UDP = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) >= (6, 2)


def three(settings: dict[str, str], *arguments: str):
    """With rare heartbeats, so that a busy machine causes no failover."""
    return cluster.cluster("r", nodes=3, arguments=("--rf", 3, *arguments),
                           settings={"cluster.gossip_interval": "200ms", **settings})


def assert_values_replicate(lab: cluster.Cluster) -> None:
    for key, value in VALUES.items():
        assert call(lab, "n1", b"SET", key, value) == b"+OK\r\n"
        assert call(lab, "n2", b"GET", key) == value + b"\r\n"
    for node in NODES:
        counters = lab.counters(node)
        assert counters["items"] == len(VALUES)
        assert counters["cluster_key_unknown"] + counters["cluster_forged"] + counters["cluster_malformed"] == 0


def assert_worker_0_counts_all_frames(lab: cluster.Cluster) -> None:
    sent = sum(map(len, VALUES.values()))
    wait_for(lambda: sum(lab.counters(node)["peer_frames_out"] for node in NODES) > 2 * sent // 1500, 5, "the frames")
    assert sum(lab.counters(node)["tx_bytes"] for node in NODES) > 2 * sent


def cpu_ns_of_threads(pid: int) -> list[int]:
    return [int((task / "schedstat").read_text().split()[0]) for task in Path(f"/proc/{pid}/task").iterdir()
            if (task / "comm").read_text().startswith("replication-")]


def test_a_core_of_its_own_sends_runs_of_datagrams() -> None:
    with three({"cluster.core": "thread"}) as lab:
        lab.await_settled()
        assert_values_replicate(lab)
        assert_worker_0_counts_all_frames(lab)
        assert not cpu_ns_of_threads(lab.pid("n3"))
        if KERNEL_SEGMENTS_UDP:  # n3 has no TCP client
            assert lab.counters("n3")["tx_offloaded"] > 0


@pytest.mark.parametrize("transport", [(), ("--sockets",), ("--profile", "af_packet")],
                         ids=["af_xdp", "sockets", "through_worker_0"])
def test_threads_carry_the_data(transport: tuple[str, ...]) -> None:
    with three(THREADS, *transport) as lab:
        lab.await_settled()
        before = cpu_ns_of_threads(lab.pid("n1"))
        assert_values_replicate(lab)
        assert_worker_0_counts_all_frames(lab)
        assert len(before) == 2 and all(now > then for now, then in zip(cpu_ns_of_threads(lab.pid("n1")), before))


def test_threads_follow_a_new_key() -> None:
    """Only n1 has threads. After the last step, no node accepts the old key."""
    with three({}) as lab:
        lab("kill", "n1", "-9")
        lab("start", "n1", "--wait", *(f"--set={key}={value}" for key, value in THREADS.items()))
        lab.await_settled()
        old, new = f"{run_dir(lab)}/cluster.key", key_of(lab, "new.key")
        while "one-byte key id" in lab("in", "n1", "slipringd", "--check-config", "--config", f"{run_dir(lab)}/n1.yaml",
                                       "--cluster.previous-key-file", new, check=False).stderr:
            new = key_of(lab, "new.key")
        for step in ({"previous_key_file": new}, {"key_file": new, "previous_key_file": old},
                     {"previous_key_file": None}):
            for node in NODES:
                edit(lab, node, **step)
                lab.cli("-H", node, "reload")
            assert_values_replicate(lab)
        os.kill(lab.pid("n1"), signal.SIGTERM)
        wait_for(lambda: not lab.pid("n1"), 30, "a clean stop")


@pytest.mark.parametrize("cpus, floating, problem", [
    ("0,1,2,3,4", "true", "5 CPUs; a node has at most 4 replication threads"),
    (f"{CPU},{CPU}", "false", f"CPU {CPU} is listed twice"),
    ("1023", "true", "CPU 1023 is not one this process may use"),
    (f"{CPU}", "false", f"a worker or the control core runs on CPU {CPU}"),
])
def test_unsuitable_cpus_are_refused(tmp_path: Path, cpus: str, floating: str, problem: str) -> None:
    done = subprocess.run(
        [DAEMON, "--config", "/dev/null", "--check-machine", "--run-dir", tmp_path, "--state-dir", tmp_path,
         "--workers", "1", "--float-lcores=" + floating, "--cluster.enabled=true", "--cluster.insecure=true",
         "--cluster.replication-cpus", cpus], capture_output=True, text=True, timeout=30)
    assert done.returncode != 0 and f"cluster.replication_cpus: {problem}" in done.stdout + done.stderr
