"""The daemon under cgroup limits. It sees a made-up tree in a mount namespace of its own; no real cgroup is changed."""
import os
import re
import subprocess

import pytest

from nodes import DAEMON
from test_eviction import MIB, store
from test_persistence import connect, stop

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root for a mount namespace")


def print_config(wrap, *arguments):
    return subprocess.run([*wrap, DAEMON, "--print-config", "--ipv4", "10.9.0.1/24", "--interfaces", "e0",
                           "--sockets.insecure", *arguments],
                          env={"PATH": os.environ["PATH"]}, text=True, capture_output=True, timeout=20)


def test_the_budget_follows_the_limit(limited):
    assert re.search(r"^memory: 512M", print_config(limited(1025), "--memory", "50%").stdout, re.M)
    assert re.search(r"^memory: 70M", print_config(limited(200)).stdout, re.M)
    refused = print_config(limited(200), "--memory", "1G")
    assert refused.returncode == 2 and "--memory: memory: 1024M does not fit into the limit of 200M" in refused.stderr


def test_a_start_warns_of_tight_limits(limited, start):
    output = start("--interfaces", "e0", wrap=limited(64, "50000 100000")).ready().said
    assert re.search(r"WARN .*memory: 16M may not fit into the limit of 64M", output), output
    assert re.search(r"WARN .*CPU quota of 0.5.*raise the CPU limit to 1$", output, re.M), output


@pytest.mark.parametrize("mode", ["off", "batch"])
def test_the_default_budget_fits_the_limit_when_full_and_under_load(machine, limited, mode):
    def start_limited():
        return machine.start("--persistence.mode", mode, wrap=limited(256), memory=None).ready(), connect(machine)

    node, client = start_limited()
    budget = client.info()["maxmemory"]
    for size, clients in (100, 50), (5000, 50), (4 * MIB, 8), (200, 50), (16 * MIB, 2), (28 * MIB, 1):
        subprocess.run(["redis-benchmark", "-h", machine.address, "-t", "set,get", "-r", "100000000", "-d", str(size),
                        "-c", str(clients), "-P", str(32 if size < MIB else 1), "-n", str(300 * MIB // (size + 100))],
                       capture_output=True, timeout=300)
    assert client.eval("local t = {} for i = 1, 300000 do t[i] = 'x' .. i end return #t", 0) == 300000
    assert store(client, ["last"], bytes(16 * MIB)) == [True] and client.info()["evicted_keys"] > 500_000
    with open(f"/proc/{node.pid}/status") as status:
        peak = int(re.search(r"VmHWM:\s+(\d+)", status.read())[1]) << 10
    assert budget < peak < 256 * MIB and "may not fit" not in node.log()
    stop(node)
    assert start_limited()[1].info()["maxmemory"] == budget


def advised_huge_mib(node):
    """The size of the mappings that are marked for transparent huge pages."""
    with open(f"/proc/{node.process.pid}/smaps") as file:
        mappings = re.findall(r"^Size: +(\d+) kB\n.*?^VmFlags:(.*?)$", file.read(), re.M | re.S)
    return sum(int(size) for size, flags in mappings if "hg" in flags.split()) >> 10


@pytest.mark.skipif(not os.path.exists("/sys/kernel/mm/transparent_hugepage"), reason="needs transparent huge pages")
def test_a_node_with_a_card_uses_transparent_huge_pages_if_the_limit_has_room(limited, start):
    node = start("--interfaces", "e0", "--memory", "1G", wrap=limited(4096)).ready()
    assert advised_huge_mib(node) >= 64  # tcp.memory alone
    assert node.stop() == 0
    assert advised_huge_mib(start("--interfaces", "e0", wrap=limited(200)).ready()) == 0
