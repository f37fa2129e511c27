"""A client behind one address may get to any node: to one that has not seen its commands, or one that is detached."""
import collections
import hashlib
import signal
import time

import pytest
import redis

import local
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_pubsub import connect

EVENTS = "notify-keyspace-events"


@pytest.fixture(scope="module")
def cluster():
    with local.machine() as machine:
        made = Cluster(machine)
        made.settings.update({"workers": 2, "cluster.lease-time": "500ms", "persistence.mode": "off"})
        made.seeds = ALL
        made.found()
        yield made


def at(cluster, node):
    return connect(cluster.machine, node)


def pipeline(connection, *commands):
    def reply():
        try:
            return connection.read_response()
        except redis.ResponseError as error:
            return error
    connection.send_packed_command(connection.pack_commands(commands))
    return [reply() for _ in commands]


def test_scripts_are_loaded_and_flushed_at_all_nodes(cluster):
    texts = ["return 1", "return 2 --" + "x" * 900000, "return 3", "return 4"]
    digests = [hashlib.sha1(text.encode()).hexdigest().encode() for text in texts]
    replies = pipeline(at(cluster, 1), ("SCRIPT", "LOAD", texts[0]), ("SCRIPT", "LOAD", "no Lua"),
                       ("SCRIPT", "LOAD", texts[1]), ("MULTI",), ("ECHO", "a"), ("SCRIPT", "LOAD", texts[2]),
                       ("SCRIPT", "LOAD", texts[3]), ("ECHO", "b"), ("EXEC",), ("PING",))
    assert [replies[0], replies[2], *replies[-2:]] == [*digests[:2], [b"a", *digests[2:], b"b"], b"PONG"]
    assert "compiling" in str(replies[1])
    for node in ALL:
        assert [cluster.ask("EVALSHA", digest, 1, "key", node=node) for digest in digests] == [1, 2, 3, 4]
    skipping = at(cluster, 2)
    skipping.send_packed_command(skipping.pack_commands([("CLIENT", "REPLY", "SKIP"), ("SCRIPT", "LOAD", texts[0])]))
    assert skipping.ask("SCRIPT", "FLUSH") == b"OK"
    assert [at(cluster, node).ask("SCRIPT", "EXISTS", *digests) for node in ALL] == [[0] * 4] * 3


def check_events(cluster, prefix):
    listener, keys = at(cluster, 2).subscribed("__keyevent@0__:del"), [f"{prefix}{i}".encode() for i in range(30)]
    for key in keys:
        cluster.ask("SET", key, 1)
        cluster.ask("DEL", key)
    assert sorted(listener.payloads(len(keys))) == sorted(keys)


def test_keyspace_events_that_a_client_turns_on_reach_all_nodes_and_outlast_restarts(cluster):
    """Spring Session sends this at its start."""
    def letters(node):
        return at(cluster, node).ask("CONFIG", "GET", EVENTS)[1]

    assert at(cluster, 3).ask("CONFIG", "SET", EVENTS, "Egx") == b"OK"
    assert [letters(node) for node in ALL] == [b"gxE"] * 3
    check_events(cluster, "first")
    cluster.nodes[3].kill()
    cluster.start(3)
    cluster.settle()
    assert letters(3) == b"gxE"
    check_events(cluster, "second")
    with pytest.raises(redis.ResponseError, match="Invalid event class"):
        at(cluster, 1).ask("CONFIG", "SET", EVENTS, "E?")
    assert at(cluster, 1).ask("CONFIG", "SET", EVENTS, "") == b"OK"
    assert [letters(node) for node in ALL] == [b""] * 3


def test_a_script_tracks_what_it_reads_through_any_node(cluster):
    """A waiter for a lock learns that the holder has released it."""
    for key in (f"lock{i}" for i in range(6)):
        cluster.ask("SET", key, "holder")
        cluster.ask("SET", f"{{{key}}}unnamed", 1)
        receiver, waiter = at(cluster, 1), at(cluster, 1)
        waiter.ask("CLIENT", "TRACKING", "ON", "REDIRECT", receiver.ask("CLIENT", "ID"))
        receiver.subscribed("__redis__:invalidate")
        script = "redis.call('SET', KEYS[1], 'w', 'NX') return redis.call('MGET', KEYS[1], '{'..KEYS[1]..'}unnamed')"

        def is_cached(waiter=waiter, receiver=receiver, script=script, key=key):
            """Until the leader has agreed to report changes, an invalidation follows each reply."""
            assert waiter.ask("EVAL", script, 1, key) == [b"holder", b"1"]
            is_quiet = not receiver.can_read(0.1)
            while receiver.can_read(0.05):
                receiver.read_response()
            return is_quiet
        wait_for(is_cached, PATIENCE, "a reply that may be cached")
        cluster.ask("DEL", key, f"{{{key}}}unnamed", node=3)
        assert sorted(receiver.payloads(2)) == [[key.encode()], [f"{{{key}}}unnamed".encode()]]
        # The holder renews its lock at each invalidation, so its own renewal must cause none.
        cluster.ask("SET", key, "holder")
        time.sleep(0.1)  # for the report of that write
        renew = "redis.call('PEXPIRE', KEYS[1], 90000) return redis.call('GET', KEYS[1])"
        assert waiter.ask("EVAL", renew, 1, key) == b"holder" and not receiver.can_read(0.3)
        cluster.ask("DEL", key, node=3)
        assert receiver.payloads(1) == [[key.encode()]]


@pytest.mark.parametrize("count", (64, 65, 5000))
def test_many_keys_are_watched(cluster, count):
    """Dramatiq's limiter watches a key for each second of its window."""
    client, keys = at(cluster, 2), [f"{{limit}}@{second}" for second in range(count)]
    for changed in (None, keys[0], keys[-1]):
        for queue in ([("INCR", keys[1])], []):
            assert client.ask("WATCH", *keys) == b"OK"
            if changed:
                cluster.ask("INCR", changed)
            executed = pipeline(client, ("MULTI",), *queue, ("EXEC",))[-1]
            assert executed is None if changed else len(executed) == len(queue)


def test_idle_workers_of_many_queues_get_nil_and_share_their_checks(cluster):
    queues, before = [f"queue:{i}" for i in range(50)], cluster.machine.counters()
    workers, replies = [at(cluster, 1) for _ in range(600)], collections.Counter()
    for _ in range(2):
        for worker in workers:
            worker.send_command("BRPOP", *queues, 1)
        replies.update(worker.read_response() for worker in workers)
    assert replies == {None: 1200}
    assert 0 < cluster.machine.counters()["forward_sent"] - before["forward_sent"] < 1200 * len(queues) / 5


def open_waiting(cluster, node):
    subscriber, tracker, *blocked = (at(cluster, node) for _ in range(22))
    subscriber.subscribed("news")
    assert tracker.ask("CLIENT", "TRACKING", "ON") == b"OK"
    for connection in blocked:
        connection.send_command("BLPOP", "none", 0)
    wait_for(lambda: b"blocked_clients:20" in at(cluster, node).ask("INFO", "clients"), PATIENCE, "20 waiters")
    return [subscriber, tracker, *blocked]


def check_detached(cluster, node, waiting, cause):
    for connection in waiting:
        with pytest.raises(redis.RedisError, match=f"reset|{cause}"):  # a pop that is under way gets the error
            connection.read_response()
    for command in (("PUBLISH", "news", 1), ("SPUBLISH", "news", 1), ("BLPOP", "a", "b", 0),
                    ("CONFIG", "SET", EVENTS, "KEA")):
        assert cause in str(pipeline(at(cluster, node), command)[0])
    for command in (("CLIENT", "TRACKING", "ON"), ("PSUBSCRIBE", "*"), ("SUBSCRIBE", "a")):
        connection = at(cluster, node)
        assert cause in str(pipeline(connection, command)[0]) and connection.plain.recv(1) == b""


def test_a_node_that_is_cut_off_or_has_left_closes_those_who_wait(cluster):
    waiting = open_waiting(cluster, 3)
    for node in (1, 2):
        cluster.nodes[node].process.send_signal(signal.SIGSTOP)
    try:
        check_detached(cluster, 3, waiting, "cannot reach a majority")
    finally:
        for node in (1, 2):
            cluster.nodes[node].process.send_signal(signal.SIGCONT)
    cluster.settle()
    waiting, staying = open_waiting(cluster, 3), at(cluster, 1).subscribed("news")
    assert cluster.cli("leave", node=3).returncode == 0
    check_detached(cluster, 3, waiting, "has left")
    cluster.ask("PUBLISH", "news", "still here", node=2)
    assert staying.payloads(1) == [b"still here"]


def test_one_of_two_nodes_without_copies_serves_its_subscribers_alone():
    with local.machine() as machine:
        pair = Cluster(machine)
        pair.settings.update({"persistence.mode": "off", "cluster.replication-factor": 1})
        pair.start(1, 2)
        pair.settle()
        listener = at(pair, 1).subscribed("news")
        pair.nodes[2].kill()
        wait_for(lambda: "majority" in str(pipeline(at(pair, 1), ("CLUSTER", "SLOTS"))[0]), PATIENCE, "no majority")
        assert at(pair, 1).ask("PUBLISH", "news", "alone") == 1 and listener.payloads(1) == [b"alone"]
