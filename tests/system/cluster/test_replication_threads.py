"""Who sends the packets between nodes: a core on worker 0, a core of its own, or replication threads."""
import contextlib
import ctypes
import os
import re
import signal
import subprocess
from collections.abc import Iterator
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


def threads_of(pid: int, name: str) -> list[Path]:
    return [task for task in Path(f"/proc/{pid}/task").iterdir() if (task / "comm").read_text().startswith(name)]


def cpu_ns_of_threads(pid: int) -> list[int]:
    return [int((task / "schedstat").read_text().split()[0]) for task in threads_of(pid, "replication-")]


@contextlib.contextmanager
def stalled(thread: Path) -> Iterator[None]:
    seize, interrupt, detach, any_child = 0x4206, 0x4207, 17, 0x40000000
    libc, tid = ctypes.CDLL(None), int(thread.name)
    if libc.ptrace(seize, tid, None, None) != 0:
        pytest.skip("needs ptrace to stop one thread")
    libc.ptrace(interrupt, tid, None, None)
    os.waitpid(tid, any_child)
    try:
        yield
    finally:
        libc.ptrace(detach, tid, None, None)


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


def test_runs_go_only_to_nodes_that_accept_them() -> None:
    """With its default offloads, the switch passes a run on as one frame, which AF_PACKET cannot use."""
    with three({}) as lab:
        lab("kill", "n3", "-9")
        lab("start", "n3", "--wait", "--set=profile=af_packet")
        lab.exec("ethtool", "-K", "e0", "tx", "off")
        for port in ("p1", "p2", "p3"):
            lab("in", "sw", "ethtool", "-K", port, "tx", "on", "tso", "on", "gso", "on", check=False)
        lab.await_settled()
        assert_values_replicate(lab)
        assert lab.counters("n3")["drop_udp_checksum"] + lab.counters("n3")["drop_ipv4_header"] == 0


def test_a_stalled_thread_causes_a_failover() -> None:
    with three(THREADS) as lab:
        for name in ("replication-1", "rte-worker"):
            lab.await_settled()
            with stalled(threads_of(lab.pid("n3"), name)[0]):
                wait_for(lambda: lab.states("n1")["n3"] != "Alive", 20, f"a suspicion while {name} is stalled")
        lab.await_settled()
        assert_values_replicate(lab)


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
    assert done.returncode == (2 if "twice" in problem or "at most" in problem else 3)  # configuration, or machine
    assert f"cluster.replication_cpus: {problem}" in done.stdout + done.stderr
