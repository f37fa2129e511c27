"""Nodes of the size that servers have: many workers, large tables in real huge pages, and many descriptors."""
import json
import os
import re
import socket
import subprocess
from pathlib import Path

import pytest

import rack
from local import preloading
from nodes import BUILD, ROOT, ip

KEYS = 10_000_000


def gib_in(file, name):
    return int(re.search(rf"{name}:\s+(\d+) kB", Path(file).read_text())[1]) / (1 << 20)


def test_a_node_of_16g_with_8_queues_keeps_10_million_keys():
    if gib_in("/proc/meminfo", "MemTotal") < 17 or gib_in("/proc/meminfo", "MemAvailable") < 10:
        pytest.skip("needs 17 GiB of memory, 10 GiB of it free")
    # Idle workers sleep early, because the machine may have fewer CPUs than workers.
    with rack.lab("large", workers=8, settings={"memory": "16G", "idle_polls": 16}) as lab:
        if "no huge pages" in lab.log():
            pytest.skip("the kernel found no 3.4 GiB for huge pages")
        assert gib_in(f"/proc/{lab.pid()}/status", "HugetlbPages") > 1.5 and "compact" not in lab.log()
        assert len(os.listdir(f"/proc/{lab.pid()}/fd")) < 300
        lab.exec("env", f"PYTHONPATH={ROOT}/lib/client/python", f"SLIPRING_LIBRARY={BUILD}/libslipring.so.0",
                 "/usr/bin/python3", "-B", Path(__file__).with_name("large_node_client.py"), KEYS, timeout=1800)
        counters, workers = lab.counters(), lab.counters_of_workers()
        assert (counters["items"], counters["evictions"]) == (KEYS + 4, 0) and counters["tx_offloaded"] > 0
        assert [worker["queue"] for worker in workers] == list(range(8))
        assert sum(worker["rx_frames"] > 1000 for worker in workers) > 1
        assert "/proc/self/fd" not in lab.log() and json.loads(lab.cli("status", "--json").stdout)["warnings"] == []


def test_16_workers_report_and_stop_without_touching_their_empty_tables(start, netns, connect, tmp_path):
    if gib_in("/proc/meminfo", "MemAvailable") < 8:
        pytest.skip("needs 8 GiB of free memory")
    queues = ("numtxqueues", "16", "numrxqueues", "16")
    ip("-n", netns, "link", "add", "q1", "up", *queues, "type", "veth", "peer", "name", "pq1", *queues)
    ip("-n", connect("q1"), "link", "set", "pq1", "up")
    node = start("--interfaces=q1", "--workers=16", "--memory=32G", "--idle-polls=16",
                 **preloading("large_machine", tmp_path)).ready()
    assert "making hash table 16 of 16" in node.said
    names = subprocess.check_output(["ip", "netns", "exec", netns, f"{BUILD}/slipring", "-H", "10.9.0.1", "stats",
                                     "workers"], text=True).split()[::2]
    first = [name.removeprefix("worker0_") for name in names if name.startswith("worker0_")]
    assert len(first) > 100 and set(names) == {f"worker{i}_{name}" for i in range(16) for name in first}
    stats = node.get("/cluster/stats")
    assert stats["absent"] == [] and ["decr_misses" in each for each in stats["nodes"][0]["workers"]] == [True] * 16
    running_gib = gib_in(f"/proc/{node.process.pid}/status", "VmHWM")
    node.process.terminate()
    _, status, usage = os.wait4(node.process.pid, 0)
    assert status == 0 and usage.ru_maxrss / (1 << 20) < running_gib + 0.5


def test_the_socket_of_af_xdp_is_found_among_many_descriptors(start, connect):
    maker = rack.Maker(connect("e0"))
    inherit = 'ulimit -n 4096; for fd in {3..1200}; do eval "exec $fd</dev/null"; done; exec "$@"'
    node = start("--interfaces", "e0", wrap=("bash", "-c", inherit, "bash")).ready()
    with maker.make(socket.AF_INET, socket.SOCK_STREAM) as client:
        maker.end()
        client.settimeout(30)
        client.connect(("10.9.0.1", 6379))
        client.sendall(b"SETRANGE large 99999 x\r\nGET large\r\n")
        assert len(client.makefile("rb").read(100000)) == 100000
    assert node.get("/stats")["counters"]["tx_offloaded"] > 0
