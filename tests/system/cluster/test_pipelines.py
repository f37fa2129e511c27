"""A connection's writes are in flight several passes at a time, and keep their order, in a cluster of real nodes."""
import concurrent.futures
import socket

import pytest

import local
from rack import wait_for
from resp_wire import encode
from test_cluster_persistence import PATIENCE
from test_replica_reads import counted, found

KEYS = 50


@pytest.fixture(scope="module", params=["all", "one"])
def cluster(request):
    with local.machine() as machine:
        yield found(machine, memory="128M", writers=request.param, **{"resp.cluster": "off"})


def stream(connection, requests, meanwhile=None):
    """Sends everything and hangs up, while the replies are read. Returns their lines."""
    def send():
        connection.sendall(requests)
        connection.shutdown(socket.SHUT_WR)
    with connection, concurrent.futures.ThreadPoolExecutor() as threads:
        connection.settimeout(PATIENCE)
        sent, replies = threads.submit(send), connection.makefile("rb")
        first = replies.readline()
        if meanwhile:
            meanwhile()
        lines = (first + replies.read()).split(b"\r\n")[:-1]
        sent.result()
    return lines


def over_resp(cluster, commands, meanwhile=None):
    return stream(cluster.machine.connect(6379), b"".join(encode(*words) for words in commands), meanwhile)


def goes_ahead(cluster, load):
    before = counted(cluster, 1, "passes_ahead")
    load()
    return counted(cluster, 1, "passes_ahead") > before


@pytest.mark.parametrize("database", [0, 3])
@pytest.mark.parametrize("verb", ["INCR", "RPUSH", "HINCRBY"])
def test_replies_count_up_and_no_read_overtakes(cluster, verb, database):
    tail, read = {"INCR": ((), "GET"), "RPUSH": (("x",), "LLEN"), "HINCRBY": (("f", 1), "HVALS")}[verb]
    commands, expected = [("SELECT", database)], [b"+OK"]
    for number in range(1, 201):
        commands += [(verb, f"{verb}{key}", *tail) for key in range(KEYS)]
        expected += [b":%d" % number] * KEYS
        if number % 50 == 0:
            commands.append((read, f"{verb}{KEYS - 1}"))
            text = [b"$%d" % len(str(number)), b"%d" % number]
            expected += {"GET": text, "LLEN": [b":%d" % number], "HVALS": [b"*1", *text]}[read]

    def load():
        assert over_resp(cluster, commands) == expected
    assert goes_ahead(cluster, load)


@pytest.mark.parametrize("size", [1100, 16384, 300000])
def test_the_last_large_value_stays(cluster, size):
    values = [b"%0*d" % (size, number) for number in range(20_000_000 // max(size, 20000))]
    commands = [("SET", f"large{number % 3}", value) for number, value in enumerate(values)]

    def load():
        assert over_resp(cluster, [*commands, ("GET", commands[-1][1])]) == [
            *[b"+OK"] * len(values), b"$%d" % size, values[-1]]
    assert goes_ahead(cluster, load)


def test_many_loaders_get_no_error(cluster):
    """Together they have more passes than a leader has mails."""
    def load(number):
        requests = b"".join(encode("SET", f"many{number}.{i}", i) for i in range(4000))
        return set(stream(cluster.machine.connect(6379 + number % 3), requests))
    with concurrent.futures.ThreadPoolExecutor(24) as threads:
        assert list(threads.map(load, range(24))) == [{b"+OK"}] * 24


def test_memcached_sets_keep_their_order(cluster):
    sets = b"".join(b"set text%d 0 0 4\r\n%04d\r\n" % (number % 7, number) for number in range(7000))

    def load():
        assert stream(cluster.machine.connect(11211), sets + b"get text6\r\n") == [
            *[b"STORED"] * 7000, b"VALUE text6 0 4", b"6999", b"END"]
    assert goes_ahead(cluster, load)


def test_a_setting_changes_only_after_the_writes_before_it(cluster):
    channel, setting = "__keyevent@0__:set", ("CONFIG", "SET", "notify-keyspace-events")
    early = [("SET", f"early{number}", 1) for number in range(1000)]
    with cluster.machine.connect(6379) as listener, listener.makefile("rb") as heard:
        def read_last_word(lines):
            return [heard.readline() for _ in range(lines)][-1].strip()
        listener.settimeout(PATIENCE)
        listener.sendall(encode("SUBSCRIBE", channel))
        assert read_last_word(6) == b":1"
        for _ in range(10):
            assert set(over_resp(cluster, [*early, (*setting, "E$"), ("SET", "later", 1), (*setting, "")])) == {b"+OK"}
            assert read_last_word(7) == b"later"


def test_a_client_that_vanishes_leaves_nothing_behind(cluster):
    def used():
        return counted(cluster, 1, "tcp_memory_taken") - counted(cluster, 1, "tcp_memory_given")
    before = used()
    for _ in range(20):
        with cluster.machine.connect(6379) as connection:
            connection.sendall(b"".join(encode("SET", f"gone{i}", "v" * (i % 5 * 1000)) for i in range(500)))
    wait_for(lambda: used() <= before, PATIENCE, "the connections' memory")


@pytest.mark.parametrize("victim", [2, 3])
def test_order_survives_a_failover(cluster, victim):
    """An increment whose outcome is unknown may count or not. No other one may be missing, or count twice."""
    lines = over_resp(cluster, [("INCR", f"failover{victim}.{i % KEYS}") for i in range(3000 * KEYS)],
                      cluster.nodes[victim].process.kill)
    cluster.nodes[victim].process.wait()
    cluster.start(victim, options=("--float-lcores", "--memcached.allow=127.0.0.0/8"))
    cluster.settle()
    assert len(lines) == 3000 * KEYS
    for key in range(KEYS):
        last = failed = 0
        for number, line in enumerate(lines[key::KEYS], 1):
            failed += line.startswith(b"-")
            if line.startswith(b":"):
                assert max(last + 1, number - failed) <= int(line[1:]) <= number, (key, number, line)
                last = int(line[1:])
        assert failed < 1000, lines[key::KEYS][-1]
