"""A node whose link is down: its readiness, its log, and its gratuitous ARPs when the link returns."""
import os
import subprocess
import time

import pytest

from nodes import ip
from rack import wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")

# Prints the arrival time of each gratuitous ARP.
LISTEN = """
import socket, time
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x806))
s.bind(("pe0", 0))
print("listening", flush=True)
while True:
    try:
        frame = s.recv(100)
    except OSError:  # the interface was taken down
        continue
    if frame[28:32] == frame[38:42] == bytes([10, 9, 0, 1]):
        print(time.monotonic(), flush=True)
"""


@pytest.fixture
def announcements(netns, tmp_path_factory):
    """Yields a function that returns the times at which the node announced its address on e0."""
    path = tmp_path_factory.mktemp("heard") / "times"
    with open(path, "w") as out:
        listener = subprocess.Popen(["ip", "netns", "exec", netns, "python3", "-c", LISTEN], stdout=out)
    try:
        wait_for(lambda: path.read_text(), 5, "the listener")
        yield lambda: [float(line) for line in path.read_text().splitlines()[1:]]
    finally:
        listener.kill()
        listener.wait()


def reasons(node):
    return node.get("/readyz")["reasons"]


@pytest.mark.parametrize("profile", ["af_xdp", "af_packet"])
def test_a_node_announces_its_address_when_the_link_comes_up(start, netns, announcements, profile):
    """Regression test: the gratuitous ARPs were sent while the link was down, so no switch learned the address."""
    ip("-n", netns, "link", "set", "pe0", "down")
    node = start("--interfaces", "e0", "--profile", profile).ready()
    assert reasons(node) == ["interface e0: link down"]
    assert node.get("/workers")[0]["link"] == "down"
    time.sleep(2.5)  # long enough for all three announcements
    for _ in range(2):
        before = len(announcements())
        ip("-n", netns, "link", "set", "pe0", "up")
        wait_for(lambda: len(announcements()) >= before + 2, 5, "announcements")
        assert reasons(node) == []
        ip("-n", netns, "link", "set", "pe0", "down")
        wait_for(lambda: reasons(node), 2, "the loss of the link")
    assert node.stop() == 0
    assert " WARN n1 interface e0: the link is down" in node.said
    assert node.said.count(" INFO n1 interface e0: the link is up") == 2
