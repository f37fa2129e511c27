"""Replicas answer plain reads in a real cluster of three nodes, and all nodes give the same answers."""
import json
import random
import signal
import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import local
import native
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster


def found(machine, **settings):
    cluster = Cluster(machine)
    cluster.settings.update({"persistence.mode": "off", "workers": 2, "cluster.lease-time": "500ms",
                             "cluster.gossip-interval": "200ms", "resp.cluster": "forward", "memcached.udp": "true",
                             **settings})
    cluster.start(*ALL, options=("--float-lcores", "--memcached.allow=127.0.0.0/8"))
    cluster.settle()
    return cluster


@pytest.fixture(scope="module")
def cluster():
    with local.machine() as machine:
        yield found(machine, memory="64M")


def counted(cluster, node, name="replica_reads"):
    return cluster.machine.counters(native.PORT + 2 * (node - 1))[name]


def is_local(cluster, node, read):
    before = counted(cluster, node)
    read()
    return counted(cluster, node) > before


def await_replica(cluster, key, nodes=ALL):
    """Returns a node that answers GETs of the key as a replica."""
    return wait_for(lambda: next((node for node in nodes if is_local(cluster, node, lambda: cluster.ask(
        "GET", key, node=node))), None), PATIENCE, f"a replica that answers for {key}")


def over_memcached(cluster, node, request):
    with cluster.machine.connect(11211 + node - 1) as connection:
        connection.sendall(request)
        connection.shutdown(socket.SHUT_WR)
        return connection.makefile("rb").read()


def over_memcached_udp(cluster, node, request):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as datagrams:
        datagrams.settimeout(20)
        datagrams.sendto(struct.pack("!4H", 1, 0, 1, 0) + request, (cluster.machine.address, 11211 + node - 1))
        return datagrams.recv(2048)[8:]


def test_a_replica_answers_plain_reads_in_every_protocol_and_no_others(cluster):
    cluster.ask("HSET", "{k}hash", "field", "value")
    cluster.ask("SET", "k", "plain")
    node = await_replica(cluster, "k")
    client, frames = cluster.client(node), cluster.machine.client(native.PORT + 2 * (node - 1), timeout=20)
    text, binary = b"VALUE k 0 5\r\nplain\r\nEND\r\n", struct.pack("!BBHBBHIIQ", 0x80, 0, 1, 0, 0, 0, 1, 0, 0) + b"k"

    def stays(read, expected):
        def check():
            assert read() == expected
        return is_local(cluster, node, check)

    for read, expected in [
            (lambda: client.mget("k", "k"), [b"plain"] * 2), (lambda: client.strlen("k"), 5),
            (lambda: client.exists("k"), 1), (lambda: client.getrange("k", 1, 2), b"la"),
            (lambda: client.hget("{k}hash", "field"), b"value"), (lambda: client.hlen("{k}hash"), 1),
            (lambda: client.hmget("{k}hash", "other", "field"), [None, b"value"]),
            (lambda: client.hgetall("{k}hash"), {b"field": b"value"}), (lambda: frames.get(b"k"), b"plain"),
            (lambda: over_memcached(cluster, node, b"get k\r\n"), text),
            (lambda: over_memcached(cluster, node, binary)[-5:], b"plain"),
            (lambda: over_memcached_udp(cluster, node, b"get k\r\n"), text)]:
        wait_for(lambda: stays(read, expected), 10, f"a local read of {expected}")
    assert not stays(lambda: client.get("{k}missing"), None)
    assert not stays(lambda: client.pipeline().get("k").execute(), [b"plain"])
    assert not stays(lambda: over_memcached(cluster, node, b"mg k v\r\n"), b"VA 5\r\nplain\r\n")
    assert not stays(lambda: over_memcached(cluster, node, b"gets k\r\n")[-12:], b"plain\r\nEND\r\n")
    for mode in b"WATCH k", b"CLIENT TRACKING on":
        with cluster.machine.connect(6379 + node - 1) as connection:
            connection.sendall(mode + b"\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\nQUIT\r\n")
            assert not stays(connection.makefile("rb").read, b"+OK\r\n$5\r\nplain\r\n+OK\r\n")
    cluster.ask("EXPIRE", "k", 9)
    time.sleep(0.1)
    assert not stays(lambda: client.get("k"), b"plain")
    assert all(counted(cluster, node, f"forwarded_reads_{why}") > 0 for why in ("missing", "not_plain", "expiring"))
    metrics = cluster.cli("metrics", node=node).stdout.splitlines()
    assert 0 < next(float(line.split()[1]) for line in metrics if line.startswith("slipring_replica_read_ratio")) < 1


def test_reads_at_a_replica_count_as_hot(cluster):
    cluster.ask("SET", "celebrity", 1)
    replica = await_replica(cluster, "celebrity")

    def is_hot():
        with cluster.client(replica) as client:
            pipeline = client.pipeline(transaction=False)
            for _ in range(5000):
                pipeline.get("celebrity")
            assert is_local(cluster, replica, pipeline.execute)
        return "celebrity" in json.dumps(json.loads(cluster.cli("hot", "--json", node=replica % 3 + 1).stdout))

    wait_for(is_hot, 30, "the key among the hot ones")


def test_a_replica_that_was_stopped_returns_no_old_value(cluster):
    cluster.ask("SET", "paused", "old")
    replica = await_replica(cluster, "paused")
    with cluster.machine.connect(6379 + replica - 1) as connection:
        cluster.nodes[replica].process.send_signal(signal.SIGSTOP)
        try:
            cluster.ask("SET", "paused", "new", node=replica % 3 + 1)
            connection.sendall(b"GET paused\r\n")
        finally:
            cluster.nodes[replica].process.send_signal(signal.SIGCONT)
        assert connection.recv(200).startswith((b"$3\r\nnew", b"-"))
    cluster.settle()


def store(client, keys, size):
    pipeline = client.pipeline(transaction=False)
    for key in keys:
        pipeline.set(key, b"v" * size)
    pipeline.execute()


def check_nodes_agree(cluster, nodes, keys):
    """The keys that SCAN lists at their leaders are those that a plain read finds, at any node."""
    listed = set(cluster.retry(lambda client: list(client.scan_iter("cold*", 10000)), nodes[0]))
    assert listed and not listed.issuperset(keys)
    for node in nodes:
        found_here = {key for at in range(0, len(keys), 50) for key, size in zip(keys[at:at + 50], cluster.retry(
            lambda client: [client.strlen(key) for key in keys[at:at + 50]], node)) if size}
        assert found_here <= listed, node


def test_a_full_cache_keeps_what_replicas_read_and_evicts_at_all_nodes():
    with local.machine() as machine:
        cluster = found(machine, memory="256M")
        cluster.terminate(2)  # n2 gets less room than the others, which would keep what it evicts
        cluster.settings["memory"] = "32M"
        cluster.start(2, options=("--float-lcores", "--memcached.allow=127.0.0.0/8"))
        cluster.settle()
        hot, cold = [b"hot%d" % i for i in range(200)], [b"cold%d" % i for i in range(3000)]
        cluster.retry(lambda client: store(client, hot, 100))
        await_replica(cluster, "hot0")
        for at in range(0, len(cold), 20):
            if at % 100 == 0:
                assert None not in cluster.ask("MGET", *hot[:50], node=3) + cluster.retry(
                    lambda client: [client.get(key) for key in hot[50:]], 3)
                time.sleep(0.03)
            cluster.retry(lambda client: store(client, cold[at:at + 20], 20000))
        assert counted(cluster, 2, "evictions") > 0 and counted(cluster, 3, "evictions") == 0
        check_nodes_agree(cluster, ALL, cold[::3])

        cluster.nodes[1].kill()  # n2 then leads keys that it has evicted, and that n3 still has
        wait_for(lambda: counted(cluster, 2, "copies_pruned") > 0, 30, "pruned keys")
        check_nodes_agree(cluster, (2, 3), cold[::3])
        wait_for(lambda: is_local(cluster, 3, lambda: cluster.ask("MGET", *hot[:50], node=3)), 30, "a new grant")
        assert None not in cluster.ask("MGET", *hot[:50], node=3)
        check_nodes_agree(cluster, (2, 3), cold[::3])


def test_the_setting_sends_all_default_reads_to_the_leader():
    with local.machine() as machine:
        cluster = found(machine, **{"cluster.replica-reads-enabled": "false"})
        cluster.ask("SET", "k", "v")
        time.sleep(0.3)
        assert [cluster.ask("GET", "k", node=node) for node in ALL] == [b"v"] * 3
        assert sum(counted(cluster, node) for node in ALL) == 0
        assert sum(counted(cluster, node, "forwarded_reads_not_ready") for node in ALL) >= 2


@pytest.fixture(scope="module")
def led():
    """Returns a cluster with one leader, the number of a replica, and a function that connects to that."""
    with local.machine() as machine:
        cluster = found(machine, writers="one", memory="64M", **{"resp.cluster": "off"})
        cluster.ask("SET", "k", "v")
        node = await_replica(cluster, "k")
        yield cluster, node, lambda: cluster.client(node)


def test_a_replica_of_one_leader_answers_the_reads_between_writes(led):
    cluster, node, connect = led
    client, draw, keys, reads = connect(), random.Random(1), 20000, 0
    values = dict.fromkeys(range(keys), b"0")
    client.mset(values)
    time.sleep(0.2)
    before = counted(cluster, node)
    for turn in range(300):
        pipe, expected = client.pipeline(transaction=False), []
        for key in (draw.randrange(keys) for _ in range(16)):
            if draw.random() < 0.1:
                values[key] = b"%d" % turn
                pipe.set(key, values[key])
                expected.append(True)
            else:
                pipe.get(key)
                expected.append(values[key])
                reads += 1
        assert pipe.execute() == expected
    assert counted(cluster, node) - before >= 0.9 * reads


def test_a_pipeline_at_a_replica_reads_while_it_holds_a_lock(led):
    """Each holder leaves a value that is odd only while it has the lock."""
    cluster, node, connect = led
    names = [f"guarded{number}" for number in range(3)]
    connect().mset(dict.fromkeys(names, 0))
    before, until = counted(cluster, node), time.monotonic() + 3

    def change():
        client = connect()
        while time.monotonic() < until:
            if client.set("lock", "writer", nx=True):
                for _ in range(2):
                    client.pipeline().incr(names[0]).incr(names[1]).incr(names[2]).execute()
                client.delete("lock")
                time.sleep(0.05)

    def look():
        client, seen = connect(), set()
        while time.monotonic() < until:
            pipe = client.pipeline(transaction=False).set("lock", "reader", nx=True)
            for name in names:
                pipe.get(name)
            has_lock, *values, _ = pipe.execute_command("DELIFEQ", "lock", "reader").execute()
            seen.update([tuple(map(int, values))] * bool(has_lock))
            time.sleep(0.001)
        return seen

    with ThreadPoolExecutor() as pool:
        changer, seen = pool.submit(change), pool.submit(look).result()
        changer.result()
    assert len(seen) > 1 and all(len(set(values)) == 1 and values[0] % 2 == 0 for values in seen), seen
    assert counted(cluster, node) > before
