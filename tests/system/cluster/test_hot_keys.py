"""Replicas keep the keys that clients read at the leader, so a full cache has them after a failover and a restart."""
import socket

import cluster
from rack import wait_for

HOT = [b"hot-%d" % i for i in range(1500)]
COLD_BYTES, COLD_SIZE, COLD_BATCH = 24 << 20, 20000, 10


class Memcached:
    def __init__(self, lab, node):
        self.socket = lab.socket(kind=socket.SOCK_STREAM)
        self.socket.settimeout(30)
        self.socket.connect((lab.address(node), 11211))
        self.lines = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.lines.close()
        self.socket.close()

    def store(self, keys, size):
        self.socket.sendall(b"".join(b"set %s 0 0 %d\r\n%s\r\n" % (key, size, b"v" * size) for key in keys))
        assert [self.lines.readline() for _ in keys] == [b"STORED\r\n"] * len(keys)

    def count_hot_keys(self):
        count = 0
        for at in range(0, len(HOT), 100):
            self.socket.sendall(b"get " + b" ".join(HOT[at:at + 100]) + b"\r\n")
            while (line := self.lines.readline()) != b"END\r\n":
                assert line.startswith(b"VALUE "), line
                self.lines.readline()
                count += 1
        return count


def is_complete(lab):
    return lab.settled() and all(lab.status(node)["copies"]["slots_short"] == 0 for node in lab.nodes())


def test_hot_keys_survive_a_failover_and_a_resync_in_a_full_cache():
    with cluster.cluster("hot", nodes=3, arguments=["--rf=3"], settings={"memory": "16M"}) as lab:
        wait_for(lambda: is_complete(lab), 30, "three copies")
        with Memcached(lab, "n1") as client:
            for at in range(0, len(HOT), 100):
                client.store(HOT[at:at + 100], 100)
            for turn in range(COLD_BYTES // COLD_SIZE // COLD_BATCH):
                if turn % 20 == 0:
                    assert client.count_hot_keys() == len(HOT)
                client.store([b"cold-%d-%d" % (turn, i) for i in range(COLD_BATCH)], COLD_SIZE)
        counters = [lab.counters(node) for node in lab.nodes()]
        assert all(node["evictions"] > 0 and node["copies_malformed"] == 0 for node in counters)

        lab("kill", "n1", "-9")
        wait_for(lambda: lab.status("n2")["copies"]["slots_short"] > 0, 10, "a failover")
        with Memcached(lab, "n2") as client:
            assert client.count_hot_keys() >= 0.99 * len(HOT)
        lab("start", "n1")
        wait_for(lambda: is_complete(lab), 60, "three copies again")
        with Memcached(lab, "n1") as client:
            assert client.count_hot_keys() >= 0.99 * len(HOT)
        assert all(node["copies_hot_reported"] > 0 for node in counters)
