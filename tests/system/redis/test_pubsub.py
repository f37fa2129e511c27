"""Pub/sub and keyspace notifications on real nodes: slow subscribers, limits, dead members, restarts and socket.io."""
import collections
import contextlib
import json
import signal
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import clients
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_persistence import fill, memcached, start

MIB = 1 << 20
TWO = ("--workers=2", "--float-lcores")
EXPIRED = "__keyevent@0__:expired"


class Connection(redis.Connection):
    """Over a socket that the test has made, which may be in a lab's namespace."""

    def __init__(self, address, plain=None, receive_buffer=None):
        super().__init__(*address, socket_timeout=PATIENCE)
        self.plain = plain or socket.socket()
        if receive_buffer:
            self.plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        self.plain.settimeout(PATIENCE)
        self.plain.connect(address)

    def _connect(self):
        return self.plain

    def ask(self, *command):
        self.send_command(*command)
        return self.read_response()

    def subscribed(self, name, command="SUBSCRIBE"):
        assert self.ask(command, name)[0] == command.lower().encode()
        return self

    def payloads(self, count):
        return [self.read_response()[-1] for _ in range(count)]

    def payloads_until_closed(self):
        received = []
        with pytest.raises(redis.ConnectionError):
            while True:
                received += self.payloads(1)
        return received


def numbered(count, size):
    return [b"%-*d" % (size, number) for number in range(count)]


def publish_all(connection, channel, payloads):
    """In pipelines of about a megabyte."""
    step = max(1, MIB // len(payloads[0]))
    for part in (payloads[first:first + step] for first in range(0, len(payloads), step)):
        connection.send_packed_command(connection.pack_commands([("PUBLISH", channel, payload) for payload in part]))
        assert all(connection.read_response() >= 0 for _ in part)


def publish_in_step(publisher, readers, payloads):
    """The readers keep up, however slow the machine is."""
    step = max(1, MIB // len(payloads[0]))
    for part in (payloads[first:first + step] for first in range(0, len(payloads), step)):
        publish_all(publisher, "news", part)
        assert all(reader.payloads(len(part)) == part for reader in readers)


def metrics_of(text):
    """Sums over workers."""
    sums = collections.Counter()
    for name, value in (line.rsplit(" ", 1) for line in text.splitlines() if line.startswith("slipring_")):
        sums[name.removeprefix("slipring_").split("{worker")[0]] += float(value)
    return sums


# --- one node, on a card and on sockets ---------------------------------------------------------

class Node:
    def __init__(self, end):
        self.end = end

    def connect(self, **how):
        return Connection((self.end.host, 6379), self.end.lab.socket(kind=socket.SOCK_STREAM), **how)

    def metrics(self):
        return metrics_of(subprocess.run(["curl", "-sf", "--unix-socket", self.end.lab.socket_path("n1"),
                                          "http://node/metrics"], capture_output=True, text=True, check=True).stdout)

    def connection_memory(self):
        metrics = self.metrics()
        return metrics["tcp_memory_taken_total"] - metrics["tcp_memory_given_total"]


@pytest.fixture(scope="module", params=clients.TRANSPORTS)
def node(request):
    with clients.node(request.param, "ps", **{"resp.subscriber_memory": "8M"}) as end, clients.surviving(end):
        yield Node(end)


@pytest.mark.parametrize("size", (1000, 100000))
def test_subscribers_that_do_not_read_are_closed_and_others_miss_nothing(node, size):
    before, payloads = node.metrics(), numbered(20 * MIB // size, size)
    stuck = [node.connect(receive_buffer=4096).subscribed("news") for _ in range(12)]
    publisher, reader = node.connect(), node.connect().subscribed("n*", "PSUBSCRIBE")
    for tenth in range(10):
        publish_in_step(publisher, [reader], payloads[tenth * len(payloads) // 10:(tenth + 1) * len(payloads) // 10])
        assert node.connection_memory() < 56 * MIB
    wait_for(lambda: node.metrics()["pubsub_subscribers"] == 1, PATIENCE, "the end of those that do not read")
    for connection in stuck:
        received = connection.payloads_until_closed()
        assert received == payloads[:len(received)]
    after = node.metrics()
    assert after["pubsub_closed_slow_total"] - before["pubsub_closed_slow_total"] == len(stuck)
    assert after["pubsub_published_total"] - before["pubsub_published_total"] == len(payloads)
    assert after["pubsub_delivered_total"] - before["pubsub_delivered_total"] > len(payloads)
    assert (after['pubsub_channels{kind="pattern"}'], after['pubsub_channels{kind="channel"}']) == (1, 0)
    reader.disconnect()
    wait_for(lambda: node.connection_memory() < MIB, PATIENCE, "free memory")


def test_a_large_message_reaches_more_subscribers_than_copies_would_fit(node):
    readers = [node.connect().subscribed("news") for _ in range(100)]
    publisher = node.connect()
    publish_all(publisher, "news", numbered(1, MIB))
    time.sleep(3)  # so they count as stalled, which must not give each a copy of its own
    with ThreadPoolExecutor(len(readers)) as pool:
        assert all(pool.map(lambda reader: reader.payloads(1) == numbered(1, MIB), readers))
    for command, error in ((("PUBLISH", "news", bytes(64 * MIB + 1)), "a message has at most 64 MiB"),
                           (("PUBLISH", "c" * 8257, ""), "at most 8256 bytes"),
                           (("PSUBSCRIBE", "a", "c" * 8257), "at most 8256 bytes")):
        with pytest.raises(redis.ResponseError, match=error):
            publisher.ask(*command)
    publish_in_step(publisher, readers, [b"nothing came between"])


# --- one node -----------------------------------------------------------------------------------

def connect(machine, node=1, port=6379, **how):
    return Connection((machine.address, port + node - 1), **how)


def test_subscriptions_are_bounded_and_outlast_the_idle_timeout(machine):
    _, client = start(machine, "off", "--tcp.memory=4M", "--tcp.idle-timeout=1s")
    listener = connect(machine)
    with pytest.raises(redis.ResponseError, match="half of tcp.memory"):
        for count in range(1, 3000):
            assert listener.ask("SUBSCRIBE", f"{count:900}")[2] == count
    assert count > 1000 and len(client.pubsub_channels()) == count - 1
    for _ in range(2):  # twice the timeout
        with pytest.raises(ConnectionResetError):
            connect(machine).plain.recv(1)
    assert connect(machine).ask("PUBLISH", f"{1:900}", "late") == 1 and listener.payloads(1) == [b"late"]


def test_a_reload_turns_on_the_events_of_all_protocols_and_of_a_full_cache(machine):
    with open(f"{machine.dir}/node.yaml", "w") as settings:
        settings.write("resp: {notify_keyspace_events: ''}\n")
    node, client = start(machine, "batch", *TWO, "--writers=all", "--memory=32M", "--config", settings.name)
    listener = connect(machine).subscribed("__keyevent@0__:*", "PSUBSCRIBE")
    client.set("unheard", 1)
    for letters, problem in (("Em", "misses (m) are not published"), ("x", "would publish nothing"), ("Eg$e", "")):
        with open(settings.name, "w") as changed:
            changed.write(f"resp: {{notify_keyspace_events: '{letters}'}}\n")
        result = machine.cli("reload")
        assert result.returncode == (4 if problem else 0) and problem in result.stdout + result.stderr, result
    assert client.config_get("notify-keyspace-events") == {"notify-keyspace-events": "g$eE"}
    assert memcached(machine, b"set a 0 100 1\r\n1\r\nincr a 1\r\ndelete a\r\n", 3) == b"STORED\r\n2\r\nDELETED\r\n"
    assert machine.cli("set", "b", "-", input="x" * 100000).returncode == 0  # an upload
    assert [b" ".join(listener.read_response()[2:]).split(b":")[1] for _ in range(5)] == [
        b"set a", b"expire a", b"incrby a", b"del a", b"set b"]
    listener = listener.disconnect() or connect(machine).subscribed("__keyevent@0__:evicted")
    fill(client, 40000, bytes(1000))
    wait_for(lambda: client.info()["evicted_keys"] > 5000, PATIENCE, "INFO, which lags by 100 ms")
    evicted = listener.payloads(client.info()["evicted_keys"])
    assert len(set(evicted)) == len(evicted) > 5000 and client.exists(*evicted[::50]) == 0


# --- a cluster ----------------------------------------------------------------------------------

def found_cluster(machine):
    cluster = Cluster(machine)
    cluster.settings.update({"workers": 2, "cluster.lease-time": "500ms", "persistence.mode": "off",
                             "resp.notify-keyspace-events": "Ex"})
    cluster.found()
    return cluster


@pytest.mark.long
def test_socket_io_with_its_servers_on_different_nodes(machine):
    clients.have("npm:socket.io")
    found_cluster(machine)
    for mode in ([], ["cluster"], ["sharded"]):
        done = subprocess.run([*clients.runner("socket_io.js"), machine.address, "6379", "6380", "6381", *mode],
                              text=True, capture_output=True, timeout=PATIENCE)
        assert done.returncode == 0 and done.stdout.count("\nok ") == 6, f"{mode}: {done.stdout}{done.stderr}"


def let_expire(cluster, prefix):
    keys = [f"{prefix}{i}".encode() for i in range(60)]
    for key in keys:
        cluster.ask("SET", key, 1, "PX", 300)
    return sorted(keys)


@pytest.mark.long
def test_a_cluster_reports_an_expiry_once_and_waits_for_no_dead_member(machine):
    cluster = found_cluster(machine)
    # On the second port a client listens at every node, and each reports its own keys.
    whole, own = ([connect(machine, n, port).subscribed(EXPIRED) for n in ALL] for port in (6379, 7379))
    keys = let_expire(cluster, "first")
    assert [sorted(listener.payloads(len(keys))) for listener in whole] == [keys] * 3
    parts = []
    for listener in own:
        listener.send_command("PING")
        parts.append([reply[-1] for reply in iter(listener.read_response, [b"pong", b""])])
    assert all(parts) and sorted(sum(parts, [])) == keys

    publisher, readers = connect(machine), [connect(machine, n).subscribed("news") for n in ALL]
    assert publisher.ask("PUBSUB", "NUMSUB", "news") == [b"news", 3]
    assert connect(machine, 1, 7379).ask("PUBSUB", "NUMSUB", "news") == [b"news", 1]
    cluster.nodes[3].process.send_signal(signal.SIGSTOP)
    publish_in_step(publisher, readers[:2], numbered(1000, 20000))
    cluster.nodes[3].process.send_signal(signal.SIGCONT)
    received = readers[2].payloads_until_closed()
    assert received == numbered(len(received), 20000) and len(received) < 1000
    metrics = json.loads(cluster.cli("stats", "--json", node=3).stdout)
    assert int(metrics["pubsub_closed_gap"]) >= 1

    cluster.settle()
    listener = connect(machine, 2).subscribed(EXPIRED)
    keys = [f"second{i}".encode() for i in range(60)]
    for key in keys:
        cluster.ask("SET", key, 1, "EX", 3)
    cluster.nodes[1].kill()
    assert sorted(listener.payloads(len(keys))) == sorted(keys)
    cluster.start(1)
    cluster.settle()
    publish_in_step(connect(machine), [readers[1], connect(machine).subscribed("news")], numbered(10, 10))
    with contextlib.closing(cluster.client(3)) as client:
        client.publish(EXPIRED, "no key came twice")
    assert listener.payloads(1) == [b"no key came twice"]
