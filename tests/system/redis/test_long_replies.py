"""Replies of more than 1 MiB on real nodes: pipelines, slow readers, writers beside them, and the limits."""
import socket

import pytest
import redis

from resp_wire import encode
from test_cluster_persistence import Cluster
from test_collections import TWO
from test_large_collections import await_no_pages, expected, grow, member
from test_persistence import connect, start

MIB = 1 << 20


def slow_reader(machine, port=6379):
    sock = socket.socket()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)
    sock.settimeout(60)
    sock.connect((machine.address, port))
    return sock


@pytest.mark.parametrize("writers", ["one", "all"])
def test_replies_behind_long_ones_keep_their_order_up_to_the_end(machine, writers):
    _, client = start(machine, "batch", *TWO, f"--writers={writers}")
    members = expected("list", 3000, 1000)
    for key in "ab":
        grow(client, "list", key, 3000, 1000)
    commands = b"LRANGE a 0 -1\r\nRPOP a\r\nLRANGE b 1 -2\r\nPING\r\nLRANGE a 0 -1\r\nRPUSH a " + members[-1] + b"\r\n"
    replies = (encode(*members) + encode(*members[-1:])[4:] + encode(*members[1:-1]) + b"+PONG\r\n" +
               encode(*members[:-1]) + b":3000\r\n")
    for ending in (b"QUIT\r\n", b"", b"QUIT\r\n"):
        with machine.connect() as sock, sock.makefile("rb") as stream:
            sock.sendall(commands + ending)
            if not ending:
                sock.shutdown(socket.SHUT_WR)
            assert stream.read() == replies + b"+OK\r\n" * bool(ending)


def test_a_slow_reader_gets_one_moment_and_delays_no_writer(machine):
    _, client = start(machine, "off", *TWO, "--memory=512M")
    grow(client, "zset", "board", 40000, 1000)
    with slow_reader(machine) as sock, sock.makefile("rb") as stream:
        sock.sendall(b"ZRANGE board 0 -1\r\n")
        first = stream.read(MIB)
        for number in range(39000, 40000):
            client.zadd("board", {member(number, 1000): -1, f"new{number}": 1e9})
        assert client.zpopmin("board", 500) and client.delete("board")
        reply = encode(*expected("list", 40000, 1000))
        assert first + stream.read(len(reply) - MIB) == reply
    await_no_pages(machine)


@pytest.mark.long
def test_readers_that_leave_release_the_collection(machine):
    _, client = start(machine, "off", *TWO, "--memory=512M")
    grow(client, "set", "set", 30000, 1000)
    for _ in range(20):
        with slow_reader(machine) as sock:
            sock.sendall(b"SMEMBERS set\r\n" * 3)
            assert sock.recv(8) == b"*30000\r\n"
    client.delete("set")
    await_no_pages(machine)


def check_each_kind(client):
    members = expected("list", 3000, 1000)
    for kind in ("hash", "set", "zset", "list"):
        client.delete("{t}" + kind)
        grow(client, kind, "{t}" + kind, 3000, 1000)
    assert sorted(client.hkeys("{t}hash")) == members and len(client.hvals("{t}hash")) == 3000
    assert client.zrevrangebyscore("{t}zset", "inf", 0, 5, 2900) == members[::-1][5:2905]
    assert client.sunion("{t}set", "{t}none") == set(client.srandmember("{t}set", 3000)) == set(members)
    assert client.eval("return redis.call('lrange', KEYS[1], 0, -1)", 1, "{t}list") == members
    transaction = client.pipeline().hgetall("{t}hash").rpop("{t}list").lrange("{t}list", 0, -1).smembers("{t}set")
    assert transaction.execute() == [expected("hash", 3000, 1000), members[-1], members[:-1], set(members)]
    assert client.lpop("{t}list", 2999) == members[:-1] and len(client.zpopmin("{t}zset", 2500)) == 2500
    return True


def test_each_kind_of_reply_can_be_long(machine):
    _, client = start(machine, "batch", *TWO, "--writers=all", "--memory=256M")
    check_each_kind(client)
    check_each_kind(redis.Redis(machine.address, db=2))
    assert machine.counters(7411)["exec_non_atomic"] == 0


@pytest.mark.long
def test_long_replies_pass_through_other_nodes(machine):
    cluster = Cluster(machine)
    cluster.settings.update({"workers": 2, "cluster.lease-time": "500ms", "resp.work-limit": "200ms",
                             "memory": "256M"})
    cluster.found()
    assert all(cluster.retry(check_each_kind, node) for node in (1, 2, 3))


def test_only_a_range_may_exceed_66_mib(machine):
    _, client = start(machine, "off", "--memory=1G")
    for _ in range(70):
        client.rpush("list", bytes(1_000_000))
    assert connect(machine).lrange("list", 0, -1) == [bytes(1_000_000)] * 70
    script = "redis.call('incr', 'written') local t = {} for i = 1, ARGV[1] do t[i] = ARGV[2] end return t"
    assert client.eval(script, 0, 130, bytes(500_000)) == [bytes(500_000)] * 130
    with pytest.raises(redis.ResponseError, match="66 MiB"):
        client.eval(script, 0, 139, bytes(500_000))
    assert client.get("written") == b"1"
