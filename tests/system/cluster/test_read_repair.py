"""Full nodes evict different keys. With read repair, a leader fetches keys that it evicted from its replicas."""
import socket

import cluster
import pytest
from rack import wait_for

COUNT, SIZE = 30000, 1000  # twice what a node has memory for


@pytest.fixture(scope="module")
def three():
    with cluster.cluster("repair", nodes=3, arguments=["--rf=3"],
                         settings={"memory": "24M", "cluster.read_repair_enabled": "true"}) as lab:
        wait_for(lambda: lab.settled() and all(lab.status(node)["copies"]["slots_short"] == 0 for node in lab.nodes()),
                 30, "three copies")
        yield lab


def own_cas(key):
    """Every other key has a client-chosen CAS value, which read repair must preserve."""
    number = int(key[4:])
    return number if number % 2 else 0


class Memcached:
    def __init__(self, lab, node):
        self.socket = lab.socket(kind=socket.SOCK_STREAM)
        self.socket.settimeout(10)
        self.socket.connect((lab.address(node), 11211))
        self.lines = self.socket.makefile("rb")

    def store(self, keys):
        flags = (b" E%d" % own_cas(key) if own_cas(key) else b"" for key in keys)
        self.socket.sendall(b"".join(b"ms %s %d%s\r\n%s\r\n" % (key, SIZE, flag, key.ljust(SIZE, b"."))
                                     for key, flag in zip(keys, flags)))
        return [self.lines.readline() for _ in keys]

    def read(self, keys):
        """Returns the keys that were found."""
        self.socket.sendall(b"gets " + b" ".join(keys) + b"\r\n")
        found = []
        while (line := self.lines.readline()) != b"END\r\n":
            assert line.startswith(b"VALUE "), line
            found.append(line.split()[1])
            assert own_cas(found[-1]) in (0, int(line.split()[4])), line
            assert self.lines.read(SIZE + 2) == found[-1].ljust(SIZE, b".") + b"\r\n"
        return found

    def close(self):
        self.lines.close()
        self.socket.close()


def test_a_leader_that_is_full_gets_keys_back_from_replicas(three):
    client = Memcached(three, "n1")
    keys = [b"key-%05d" % i for i in range(COUNT)]
    stored = 0
    for at in range(0, COUNT, 50):
        stored += client.store(keys[at:at + 50]).count(b"HD\r\n")
        client.read(keys[at // 10:at // 10 + 20])  # some are popular, which only their leaders know
    assert stored > COUNT * 0.9
    assert all(three.counters(node)["evictions"] > 0 for node in three.nodes())
    before = sum(three.counters(node)["read_repairs"] for node in three.nodes())
    found = sum(len(client.read(keys[at:at + 50])) for at in range(0, COUNT, 50))
    repairs = sum(three.counters(node)["read_repairs"] for node in three.nodes()) - before
    client.close()
    assert found > 1000
    assert repairs > 0, f"of {found} keys"
    assert all(three.status(node)["read_repair_enabled"] is True for node in three.nodes())
    assert sum(three.counters(node)["copies_differences"] for node in three.nodes()) == 0
