"""cluster.mtu: replication and resync over a network with a small MTU, and with jumbo frames."""
import contextlib
import os
import socket
from collections.abc import Iterator

import pytest

import cluster
from rack import wait_for
from resp_wire import encode

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")

NODES = ("n1", "n2", "n3")
VALUES = {b"key%d" % i: bytes([65 + i]) * (100 + 9000 * i) for i in range(20)}


@contextlib.contextmanager
def replicated(mtu: int, *arguments: str) -> Iterator[cluster.Cluster]:
    settings = ("--rf", 3, "--set", f"cluster.mtu={mtu}", *arguments)
    with cluster.cluster("m", nodes=3, arguments=settings) as lab:
        for node in NODES:
            lab("in", "sw", "ip", "link", "set", f"p{node[1:]}", "mtu", mtu)
            if mtu > 1500:
                lab("in", node, "ip", "link", "set", "e0", "mtu", mtu)
        lab.await_settled()
        yield lab


def call(lab: cluster.Cluster, node: str, *words: bytes) -> bytes:
    with lab.socket(socket.AF_INET, socket.SOCK_STREAM) as connection:
        connection.settimeout(30)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
        connection.connect((lab.address(node), 6379))
        connection.sendall(encode(*words))
        reply = connection.makefile("rb")
        line: bytes = reply.readline()
        return bytes(reply.readline()) if line.startswith(b"$") and line != b"$-1\r\n" else line


def assert_values_survive_a_restart(lab: cluster.Cluster) -> None:
    for key, value in VALUES.items():
        assert call(lab, "n1", b"SET", key, value) == b"+OK\r\n"
    lab("kill", "n3", "-9")
    lab("start", "n3", "--wait")
    lab.await_settled()
    for key, value in VALUES.items():
        assert call(lab, "n3", b"GET", key) == value + b"\r\n"


def test_cards_keep_to_a_small_mtu() -> None:
    """The in-sync sets that the restart changes do not fit into one packet."""
    with replicated(576) as lab:
        assert_values_survive_a_restart(lab)


def test_sockets_use_jumbo_frames() -> None:
    with replicated(9000, "--sockets") as lab:
        def packets_to_n2() -> int:
            return int(lab("in", "n2", "cat", "/sys/class/net/e0/statistics/rx_packets").stdout)

        def bytes_to_n2() -> int:
            return int(lab("in", "n2", "cat", "/sys/class/net/e0/statistics/rx_bytes").stdout)

        def a_write_takes_long_packets() -> bool:
            packets, size = packets_to_n2(), bytes_to_n2()
            assert call(lab, "n1", b"SET", b"large", b"v" * 1000000) == b"+OK\r\n"
            return (bytes_to_n2() - size) / (packets_to_n2() - packets) > 1600

        wait_for(a_write_takes_long_packets, 30, "jumbo frames")
        assert_values_survive_a_restart(lab)


def test_sockets_follow_their_routes_mtu() -> None:
    """As on an overlay network, with the default of cluster.mtu."""
    with cluster.cluster("m", nodes=3, arguments=("--rf", 3, "--sockets")) as lab:
        def fragments() -> int:
            names, counts = (line.split() for line in lab("in", "n1", "cat", "/proc/net/snmp").stdout.splitlines()[:2])
            return int(counts[names.index("FragCreates")])

        for node in NODES:
            lab("in", "sw", "ip", "link", "set", f"p{node[1:]}", "mtu", 1450)
            lab("in", node, "ip", "link", "set", "e0", "mtu", 1450)
        for node in NODES:
            wait_for(lambda: "has an MTU of 1450" in lab.log(node), 30, "the route's MTU in the log")  # noqa: B023
        lab.await_settled()
        before = fragments()
        for key, value in VALUES.items():
            assert call(lab, "n1", b"SET", key, value) == b"+OK\r\n"
        assert fragments() - before < 10  # the values take more than 2000 packets, and only control packets are long
