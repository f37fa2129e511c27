"""A client's commands on one key run in their order, through every node, at every read level and in every protocol.

Each node is a replica of the keys that it does not lead. The keys rest before each pipeline, because a replica answers
only reads of values that it knows to be committed.
"""
import os
import random
import re
import socket
import struct
import time

import pytest

import local
import native
from test_cluster_persistence import ALL, Cluster

KEYS, REST_S = [b"key:%d" % i for i in range(8)], 0.05


def found_cluster(machine, level):
    cluster = Cluster(machine)
    cluster.settings.update({"persistence.mode": "off", "workers": 2, "cluster.read-consistency": level,
                             "cluster.lease-time": "500ms", "resp.cluster": "forward", "memcached.udp": "true"})
    cluster.start(*ALL, options=("--float-lcores", "--memcached.allow=127.0.0.0/8"))
    cluster.settle()
    return cluster


def count_replica_reads(cluster):
    return sum(cluster.machine.counters(native.PORT + 2 * (node - 1))["replica_reads"] for node in ALL)


@pytest.fixture(scope="module", params=["one", "quorum", "all"])
def cluster(request):
    with local.machine() as machine:
        yield found_cluster(machine, request.param)


# Each of these runs (key, value) as a write and (key, None) as a read, and returns the values that it has read.

def as_text(steps):
    return b"".join(b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value) if value else b"get %s\r\n" % key
                    for key, value in steps)


def converse(machine, port, text):
    with machine.connect(port) as connection:
        connection.sendall(text)
        return re.findall(rb"<\d+>", connection.makefile("rb").read())


def over_resp(machine, offset, steps, first=b""):
    text = b"".join(b"SET %s %s\r\n" % (key, value) if value else b"GET %s\r\n" % key for key, value in steps)
    return converse(machine, 6379 + offset, first + text + b"QUIT\r\n")


def after_readonly(machine, offset, steps):
    return over_resp(machine, offset, steps, b"READONLY\r\n")


def over_text(machine, offset, steps):
    return converse(machine, 11211 + offset, as_text(steps) + b"quit\r\n")


def over_meta(machine, offset, steps):
    text = b"".join(b"ms %s %d\r\n%s\r\n" % (key, len(value), value) if value else b"mg %s v\r\n" % key
                    for key, value in steps)
    return converse(machine, 11211 + offset, text + b"quit\r\n")


def over_binary(machine, offset, steps):
    def packet(opcode, key=b"", extras=b"", value=b""):
        body = extras + key + value
        return struct.pack(">BBHB3xI12x", 0x80, opcode, len(key), len(extras), len(body)) + body
    text = b"".join(packet(1, key, bytes(8), value) if value else packet(0, key) for key, value in steps)
    return converse(machine, 11211 + offset, text + packet(7))


def over_memcached_udp(machine, offset, steps):
    with socket.socket(type=socket.SOCK_DGRAM) as datagrams:
        datagrams.settimeout(20)
        datagrams.sendto(struct.pack(">4H", 1, 0, 1, 0) + as_text(steps), (machine.address, 11211 + offset))
        return re.findall(rb"<\d+>", datagrams.recv(2048))


def over_native(machine, offset, steps):
    client = machine.client(native.PORT + 2 * offset, timeout=20)
    client.get(b"for a cookie")
    results = client.send(*(native.operation(native.SET, key, value, native.set_extras()) if value else
                            native.operation(native.GET, key) for key, value in steps)).results
    while len(results) < len(steps):
        results += client.receive().results
    return [result.value for result in sorted(results, key=lambda it: it.index) if result.op == native.GET]


@pytest.mark.parametrize("run", [over_resp, after_readonly, over_text, over_meta, over_binary, over_memcached_udp,
                                 over_native])
def test_a_read_sees_the_writes_before_it_and_no_others(cluster, run):
    chance, values = random.Random(os.environ["TEST_SEED"]), dict.fromkeys(KEYS, b"<000000>")
    cluster.retry(lambda client: client.mset(values))
    reads_before = count_replica_reads(cluster)
    for number in range(6):
        steps = [(chance.choice(KEYS), chance.choice([None, None, b"<%03d%03d>" % (number, i)])) for i in range(20)]
        expected = []
        for key, value in steps:
            expected += [] if value else [values[key]]
            values[key] = value or values[key]
        time.sleep(REST_S)
        assert run(cluster.machine, number % 3, steps) == expected, steps
    level, is_local = cluster.settings["cluster.read-consistency"], count_replica_reads(cluster) > reads_before
    assert is_local == (run is after_readonly or level == "one" or (level == "quorum" and run is not over_meta))
