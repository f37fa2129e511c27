"""A full cache accepts every value, as memcached and Redis do: a SET waits until evicted memory is reclaimed."""
import contextlib
import socket

import pytest

import cluster
import rack

RESP, MEMCACHED = 6379, 11211


@pytest.fixture(scope="module", params=(1, 2))
def lab(request):
    with rack.lab(f"f{request.param}", workers=request.param, settings={"memory": f"{32 * request.param}M"}) as it:
        yield it


@contextlib.contextmanager
def connection(lab, port):
    with lab.socket(socket.AF_INET, socket.SOCK_STREAM) as sock:
        sock.settimeout(60)
        sock.connect((lab.address(), port))
        yield sock, sock.makefile("rb")


def refused(lab):
    return lab.counters()["refused_memory"]


def test_values_of_a_megabyte_and_small_ones_in_turn(lab):
    with connection(lab, MEMCACHED) as (sock, stream):
        for turn in range(2):
            for i in range(40):
                sock.sendall(b"set k%d 0 0 1000000\r\n%s\r\n" % (i, b"x" * 1000000))
                assert stream.readline() == b"STORED\r\n", (turn, i)
            for i in range(0, 12000, 100):
                sock.sendall(b"".join(b"set s%d 0 0 3000\r\n%s\r\n" % (i + j, b"s" * 3000) for j in range(100)))
                assert [stream.readline() for _ in range(100)] == [b"STORED\r\n"] * 100
    assert refused(lab) == 0


@pytest.mark.parametrize("length,depth,rounds", [(100000, 1, 20), (30000, 8, 6)])
def test_many_connections_at_once(lab, length, depth, rounds):
    value = b"v" * length
    with contextlib.ExitStack() as stack:
        ends = [stack.enter_context(connection(lab, RESP)) for _ in range(50)]
        for turn in range(rounds):
            for i, (sock, _) in enumerate(ends):
                sock.sendall(b"".join(b"*3\r\n$3\r\nSET\r\n$7\r\n%07d\r\n$%d\r\n%s\r\n" %
                                      (turn * 1000 + i * depth + j, length, value)
                                      for j in range(depth)))
            for _, stream in ends:
                assert [stream.readline() for _ in range(depth)] == [b"+OK\r\n"] * depth
    assert refused(lab) == 0


def test_forwarded_writes_wait_for_memory_at_a_worker_that_hosts_the_core():
    """EXPIRE copies the item, so a pipeline of them needs more memory at once than a full cache has free."""
    pages, value = range(30), b"v" * 300000
    with cluster.cluster("f", nodes=3, arguments=["--rf=3"], settings={"memory": "32M"}) as lab:
        lab.await_settled()
        rack.wait_for(lambda: lab.status("n1")["copies"]["slots_short"] == 0, 30, "three copies")
        with connection(lab, MEMCACHED) as (sock, stream):
            for key in [b"filler-%d" % i for i in range(100)] + [b"page-%d" % i for i in pages]:
                sock.sendall(b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value))
                stream.readline()
        assert all(lab.counters(node)["evictions"] > 0 for node in lab.nodes())
        with connection(lab, RESP) as (sock, stream):
            replies = []
            for turn in range(10):
                sock.sendall(b"".join(b"EXPIRE page-%d %d\r\n" % (i, 600 + turn) for i in pages))
                replies += [stream.readline() for _ in pages]
        assert len(lab.running()) == 3
        assert b":1\r\n" in replies and b"" not in replies
