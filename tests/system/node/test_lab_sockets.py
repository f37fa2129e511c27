"""Nodes on kernel sockets in the lab: impairments reach them, and a node can change its transport."""
import socket
import time

import pytest

import cluster


def kernel_has_address(lab, node):
    return f" {lab.address(node)}/24 " in lab("in", node, "ip", "-o", "addr", "show", "e0").stdout


def ask(lab, host, command, timeout=30):
    with lab.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_STREAM) as connection:
        connection.settimeout(timeout)
        connection.connect((host, 6379))
        connection.sendall(command + b"\r\n")
        return connection.makefile("rb").readline()


def test_impairments_reach_a_node_on_sockets(fresh):
    lab = fresh(sockets=True, ipv6=True)
    assert kernel_has_address(lab, "n1") and "kernel sockets" in lab("status").stdout
    assert ask(lab, "fd09::1", b"PING") == b"+PONG\r\n"
    lab("delay", "n1", 50)
    begin = time.monotonic()
    assert ask(lab, lab.address(), b"PING") == b"+PONG\r\n" and time.monotonic() - begin >= 0.2
    lab("heal")
    lab("partition", "n1", "client")
    with pytest.raises(OSError):
        ask(lab, lab.address(), b"PING", timeout=0.3)
    lab("heal")
    assert ask(lab, lab.address(), b"PING") == b"+PONG\r\n"


def test_nodes_of_a_mixed_cluster_change_their_transport_and_keep_the_keys():
    keys = b" ".join(b"key%d" % i for i in range(20))
    with cluster.cluster("x", nodes=3, arguments=("--rf", 3, "--sockets", "n2")) as lab:
        def on_sockets():
            return [node for node in lab.nodes() if kernel_has_address(lab, node)]

        assert on_sockets() == ["n2"]
        lab.await_settled()
        assert ask(lab, lab.address("n1"), b"MSET " + keys.replace(b" ", b" v ") + b" v") == b"+OK\r\n"
        for node, transport in (("n2", "--card"), ("n3", "--sockets")):
            lab("kill", node)
            lab("start", node, transport, "--wait")
        assert on_sockets() == ["n3"]
        lab.await_settled()
        assert [ask(lab, lab.address(node), b"EXISTS " + keys) for node in lab.nodes()] == [b":20\r\n"] * 3
