"""A node with a spare port. The drills `cables` and `copies-cables` pull the same cables under load."""
import json
import os
import resource
import socket
import time

import pytest

import nodes
from cluster import Asker
from frames import ethernet
from nodes import ip, xdp_of
from rack import wait_for
from resp_wire import encode

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")

MAC = bytes.fromhex("020000090001")
ALL_PROTOCOLS, OUTGOING = 3, 4


def with_spare(fresh, workers=2, **up):
    lab = fresh(workers=workers, no_huge=True, **up)
    lab("kill", "n1")
    lab.add_port("n1", "e1", "q1")
    lab("start", "n1", "--set=spare_interface=e1")
    return lab


def get(lab, path):
    return Asker(lab.socket_path("n1"), 5)("GET", path)[2].decode()


def status(lab):
    return json.loads(get(lab, "/cluster/status"))


def await_links(lab, first, second, active):
    wanted = [{"interface": name, "link": link, "active": name == active}
              for name, link in (("e0", first), ("e1", second))]
    wait_for(lambda: status(lab)["links"] == wanted, 5, f"links {wanted}")


def listen(lab, port):
    listener = lab.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_PROTOCOLS), where="sw")
    listener.bind((port, ALL_PROTOCOLS))
    listener.setblocking(False)
    return listener


def sent_by_node(listener):
    """The frames that have come to this port of the switch since the last call."""
    frames = []
    while True:
        try:
            frame, (_, _, kind, *_) = listener.recvfrom(100)
        except BlockingIOError:
            return frames
        if kind != OUTGOING and frame[6:12] == MAC:
            frames.append(frame)


def kinds(frames):
    """An ICMPv6 message of type 136 is a neighbour advertisement."""
    return ({"ARP" for frame in frames if frame[12:14] == b"\x08\x06"}
            | {"NA" for frame in frames if frame[12:14] == b"\x86\xdd" and frame[54] == 136})


def connect(lab, address=None):
    connection = lab.socket(socket.AF_INET6 if address else socket.AF_INET, socket.SOCK_STREAM)
    connection.settimeout(10)
    connection.connect((address or lab.address(), 6379))
    return connection


def ping(connection):
    connection.sendall(b"PING\r\n")
    assert connection.recv(100) == b"+PONG\r\n"


@pytest.mark.parametrize("profile, workers", [("af_xdp", 2), pytest.param("af_packet", 1, marks=pytest.mark.long)])
def test_the_spare_is_silent_until_it_takes_over_and_announces_the_node(fresh, profile, workers):
    lab = with_spare(fresh, workers, ipv6=True, settings={"profile": profile})
    spare, connections = listen(lab, "q1"), [connect(lab, address) for address in (None, "fd09::1") * 4]
    for i, connection in enumerate(connections):
        lab.exec("ip", "neigh", "flush", "all")  # requests for the address reach both ports
        ping(connection)
        lab.cli("set", f"key{i}", "before")
    assert sent_by_node(spare) == []
    assert status(lab)["warnings"] == []

    lab.plug("p1", False)
    await_links(lab, "down", "up", "e1")
    heard = []
    wait_for(lambda: heard.extend(sent_by_node(spare)) or {"ARP", "NA"} <= kinds(heard), 5, "the announcements")
    for i, connection in enumerate(connections):
        ping(connection)
        assert lab.client().get(b"key%d" % i) == b"before"
    assert status(lab)["unready"] == []
    assert "Interface e0 has no link, so this node has no spare port" in status(lab)["warnings"][0]
    assert {'slipring_interface_link_up{interface="e0"} 0', 'slipring_interface_link_up{interface="e1"} 1',
            'slipring_interface_active{interface="e0"} 0', 'slipring_interface_active{interface="e1"} 1',
            "slipring_interface_switches_total 1",
            'slipring_port_link_up{worker="0"} 1'} <= set(get(lab, "/metrics").splitlines())
    assert "link               e0 down, spare\nlink               e1 up, in use\n" in lab.cli("status").stdout
    assert lab.client().stats(b"workers")["worker0_interface"] == "e1"
    assert " WARN n1 interface e1 takes over from e0" in lab.log()

    lab.plug("p1", True)
    await_links(lab, "up", "up", "e1")
    assert status(lab)["warnings"] == []


def test_a_node_without_any_link_is_not_ready_and_takes_the_first_that_returns(fresh):
    lab = with_spare(fresh)
    value, connection = os.urandom(1 << 20), connect(lab)
    connection.sendall(encode("SET", "large", value))
    assert connection.recv(100) == b"+OK\r\n"
    connection.sendall(encode("GET", "large") * 20)  # the node is still sending when the links go
    lab.plug("q1", False)
    await_links(lab, "up", "down", "e0")
    assert status(lab)["unready"] == []
    lab.plug("p1", False)
    await_links(lab, "down", "down", "e0")
    assert status(lab)["unready"] == ["interface e0: link down"]
    lab.plug("q1", True)
    await_links(lab, "down", "up", "e1")
    assert status(lab)["unready"] == []
    replies = b"$%d\r\n%b\r\n" % (len(value), value) * 20
    assert connection.makefile("rb").read(len(replies)) == replies


def test_a_switch_that_has_learned_the_idle_port_is_corrected(fresh):
    lab = with_spare(fresh)
    connection = connect(lab)
    wait_for(lambda: lab.counters()["announced"] >= 3, 10, "the announcements of the start")
    assert lab.counters()["spare_port_frames"] == 0
    late = lab.socket(socket.AF_PACKET, socket.SOCK_RAW, where="n1")
    late.sendto(ethernet(bytes(46), source=MAC, target=b"\xff" * 6), ("e1", 0))
    ping(connection)
    assert lab.counters()["spare_port_frames"] > 0
    assert lab.counters()["announced"] > 3
    await_links(lab, "up", "up", "e0")


def test_a_node_without_free_descriptors_still_knows_its_links(fresh):
    lab = with_spare(fresh)
    connection, pid = connect(lab), lab.pid()
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
    try:
        time.sleep(0.3)  # six looks at the links
        assert "the link is down" not in lab.log()
        lab.plug("p1", False)
        ping(connection)
    finally:
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    await_links(lab, "down", "up", "e1")


def test_a_node_starts_on_its_spare_and_after_a_crash(start, netns):
    ip("-n", netns, "link", "set", "pe0", "down")
    arguments = "--interfaces", "e0", "--spare-interface", "e1"
    start(*arguments).ready().stop(9)
    assert xdp_of(netns, "e1")
    node = start(*arguments).ready()
    assert node.get("/readyz")["status"] == "ready" and node.get("/workers")[0]["interface"] == "e1"
    assert "interface e1 is in use" in start("--interfaces", "e1", node="n2").refused()
    assert node.stop() == 0
    assert xdp_of(netns, "e0") is None and xdp_of(netns, "e1") is None


def test_the_spare_needs_as_many_queues(start):
    refusal = start("--interfaces", "q0", "--workers", "2", "--spare-interface", "e1").refused()
    assert "interface e1 has 1 receive queues for 2 workers" in refusal


@pytest.mark.parametrize("arguments, text", [
    (("--interfaces", "e0", "--spare-interface", "e0"), "e0 is in interfaces too"),
    (("--interfaces", "e0,e1", "--workers", "2", "--spare-interface", "q0"), "interfaces names several devices"),
    (("--spare-interface", "e1"), "interfaces is empty"),
])
def test_a_spare_needs_one_other_interface(start, arguments, text):
    node = start(*arguments)
    assert text in node.process.communicate(timeout=20)[1] and node.process.returncode == 2


def test_a_failed_card_ends_the_node_only_when_no_link_is_left(start, netns, tmp_path, monkeypatch):
    monkeypatch.setattr(nodes, "DAEMON", os.path.join(nodes.BUILD, "tests/system/failing_card"))
    node = start("--interfaces", "e0", "--spare-interface", "e1", CARD_FAULT=str(tmp_path / "fault")).ready()
    (tmp_path / "fault").write_text("removed")
    wait_for(lambda: node.get("/workers")[0]["interface"] == "e1", 5, "the spare")
    time.sleep(0.6)  # the main thread looks for failed cards four times a second
    assert node.get("/readyz")["status"] == "ready" and node.get("/healthz")["status"] == "ok"
    ip("-n", netns, "link", "set", "pe1", "down")
    log = node.process.communicate(timeout=10)[1]
    assert node.process.returncode == 5
    assert log.count("interface e0: the card was removed; the node has no spare port") == 1
    assert "interface e0: the card was removed; the node exits" in log
