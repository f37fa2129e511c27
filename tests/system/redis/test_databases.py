"""Numbered databases on real nodes: restarts, failovers, full caches, the operator's tools, and crafted keys."""
import base64
import http.client
import json
import shutil
import socket
import struct
import subprocess
import time
import urllib.parse

import pytest
import redis

import clients
import native
from rack import ROOT, wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_collections import TWO, found_cluster, run
from test_persistence import data, fill, memcached, start

SAMPLES = f"{ROOT}/tests/released/databases-1"
# What the samples contain. It never changes.
STRINGS = {0: {b"name": b"zero", b"only0": b"\x00\xff"}, 1: {b"name": b"one", b"\xff\x00": b"binary"},
           15: {b"name": b"fifteen", b"n" * 8192: b"x" * 3000}}
PREFIX = b"\xff{ \xc1\x9d\xf7\x00\x01"  # of the keys of database 1


def database(machine, number, node=1):
    return redis.Redis(machine.address, 6379 + node - 1, db=number, socket_timeout=PATIENCE)


def store_samples(machine):
    database(machine, 2).set("flushed", 1)
    for number, strings in STRINGS.items():
        client = database(machine, number)
        for key, value in strings.items():
            client.set(key, value)
        client.rpush("list", number, "last")
        client.expire("list", 2_000_000_000)
    database(machine, 2).flushdb()


def check_samples(machine, node=1):
    for number, strings in STRINGS.items():
        client = database(machine, number, node)
        assert sorted(client.keys()) == sorted([b"list", *strings]) and client.dbsize() == 3
        assert {key: client.get(key) for key in strings} == strings
        assert client.lrange("list", 0, -1) == [b"%d" % number, b"last"] and client.ttl("list") > 1_000_000_000
    assert database(machine, 2, node).keys() == []
    return True


def ask_http(machine, method, path, body=None):
    connection = http.client.HTTPConnection("localhost")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.connect(f"{machine.dir}/n1.sock")
    connection.request(method, path, body)
    reply = connection.getresponse()
    return reply.status, reply.read()


def test_the_samples_are_read(machine):
    shutil.copytree(f"{SAMPLES}/n1.data", f"{machine.dir}/n1.data")
    records = [json.loads(line) for line in data(machine, "dump", "--json").stdout.splitlines()]
    assert [record.get("database", 0) for record in records if record.get("key") == "name"] == list(STRINGS)
    _, client = start(machine, "batch")
    check_samples(machine)
    for refill in (("restore", f"{SAMPLES}/cache.backup"), ("import", f"{SAMPLES}/export.jsonl")):
        client.flushall()
        run(machine, *refill)
        check_samples(machine)


def test_databases_survive_a_kill_a_backup_and_an_export(machine):
    node, client = start(machine, "always", *TWO)
    store_samples(machine)
    many, large = database(machine, 7), bytes(range(256)) * 4096
    fill(many, 3000)
    many.mset({f"large{i}": large for i in range(5)})
    node.kill()
    start(machine, "batch", *TWO, "--writers=all")
    check_samples(machine)
    run(machine, "backup", f"{machine.dir}/cache.backup")
    with open(f"{machine.dir}/export.jsonl", "w") as export:
        for number in (*STRINGS, 7):
            keys = run(machine, "keys", "--hex", "--database", number)
            export.write(machine.cli("export", "-", "--hex", "--database", number, input=keys).stdout)
    for refill in (("restore", f"{machine.dir}/cache.backup"), ("import", f"{machine.dir}/export.jsonl")):
        client.flushall()
        run(machine, *refill)
        assert check_samples(machine) and many.dbsize() == 3005 and many.mget("key2999", "large4") == [b"v", large]


@pytest.mark.parametrize("release", ("archive-1/cache.backup", "0d21145/export.jsonl", "lists-1/export.jsonl"))
def test_earlier_files_go_into_database_0(machine, release):
    _, client = start(machine, "off")
    run(machine, "restore" if release.endswith("backup") else "import", f"{ROOT}/tests/released/{release}")
    assert client.dbsize() > 0 and list(client.info("keyspace")) == ["db0"]


@pytest.mark.long
def test_a_cluster_keeps_databases_apart_through_failovers_and_restarts(machine):
    cluster = found_cluster(machine)
    cluster.ask("FLUSHALL")
    store_samples(machine)
    fill(database(machine, 7, 2), 2000)
    fill(database(machine, 8, 3), 2000)
    run(machine, "-H", "n2", "backup", f"{machine.dir}/cache.backup")

    def check(node, counts):
        def attempt(_):
            return check_samples(machine, node) and [database(machine, n, node).dbsize() for n in (7, 8)] == counts
        wait_for(lambda: cluster.retry(attempt, node), PATIENCE, f"the counts {counts} at n{node}")

    cluster.nodes[3].kill()
    cluster.retry(lambda _: database(machine, 7).flushdb())
    check(2, [0, 2000])
    cluster.start(3)  # its log still has the keys
    cluster.settle()
    cluster.nodes[1].kill()
    check(3, [0, 2000])
    cluster.kill()
    cluster.start(*ALL)
    cluster.settle()
    check(1, [0, 2000])
    cluster.ask("FLUSHALL", node=3)
    run(machine, "-H", "n3", "restore", f"{machine.dir}/cache.backup")
    check(2, [2000, 2000])

    clients.have("php", "/usr/share/php/Illuminate/Cache", "py:django", "py:django_redis")
    for program, port in (("laravel_databases.php", 6380), ("django_databases.py", 6381)):
        done = subprocess.run([*clients.runner(program), machine.address, str(port)], text=True, capture_output=True,
                              timeout=PATIENCE)
        assert done.returncode == 0 and "ok " in done.stdout, done.stdout + done.stderr


def test_a_flush_makes_room_in_a_full_cache(machine):
    def fill_up(client):
        for count in range(10_000):
            try:
                client.set(count, b"v" * 50_000)
            except redis.ResponseError:
                return count
        raise AssertionError("the cache never refuses a write")

    _, sessions = start(machine, "off", *TWO, "--eviction=none")
    fill(sessions, 1000)
    first, second = database(machine, 1), database(machine, 2)
    count = fill_up(first)
    first.flushdb()
    wait_for(lambda: fill_up(second) > 0.9 * count, PATIENCE, "the memory of the flushed database")
    assert (sessions.dbsize(), first.dbsize(), sessions.get("key999")) == (1000, 0, b"v")


def test_counts_follow_evictions(machine):
    start(machine, "off", *TWO)
    both = [database(machine, number) for number in (0, 9)]
    for part in range(6):
        fill(both[part % 2], 4000, b"v" * 4000, f"part{part}:")
    assert both[0].info("stats")["evicted_keys"] > 0
    for client in both:  # eviction may go on for a moment
        wait_for(lambda client=client: 0 < client.dbsize() == len(client.keys()) < 12_000, what="equal counts")


def test_the_control_plane_takes_a_database(machine):
    _, client = start(machine, "off", *TWO)
    client.set("name", "zero")
    assert ask_http(machine, "PUT", "/v1/cache/name?database=3", b"three")[0] == 200
    assert (client.get("name"), database(machine, 3).get("name")) == (b"zero", b"three")
    assert ask_http(machine, "GET", "/v1/cache/name?database=3") == (200, b"three")
    assert ask_http(machine, "GET", "/v1/cache/name?database=4")[0] == 404
    assert [item["key"] for item in json.loads(ask_http(machine, "GET", "/v1/cache/keys?database=3")[1])["keys"]] == [
        "name"]
    for method, path in (("GET", "name?database=16"), ("GET", "keys?database=x"), ("POST", "clear?database=3")):
        assert ask_http(machine, method, f"/v1/cache/{path}")[0] == 400
    assert ask_http(machine, "DELETE", "/v1/cache/name?database=3")[0] == 200
    assert list(client.info("keyspace")) == ["db0"] and client.get("name") == b"zero"


def test_no_protocol_takes_the_stored_key_of_another_database(machine):
    _, client = start(machine, "off", *TWO)
    first, key = database(machine, 1), PREFIX + b"name"
    first.set("name", "secret")
    text = base64.b64encode(key)

    with pytest.raises(redis.ResponseError, match="reserved bytes"):
        client.get(key)
    assert client.keys(PREFIX + b"*") == [] and client.scan(match=b"*name")[1] == []
    for op, extras in ((native.GET, b""), (native.SET, native.set_extras()), (native.DELETE, b"")):
        for slot in (None, redis.crc.key_slot(b"name")):
            udp = machine.client()
            udp.stats()  # gets the cookie
            assert udp.send(native.operation(op, key, extras=extras, slot=slot)).results[0].status == native.BAD_KEY
    for line in (b"mg %s b v\r\n" % text, b"md %s b\r\n" % text, b"ms %s 1 b\r\nx\r\n" % text):
        assert memcached(machine, line).startswith(b"CLIENT_ERROR")
    assert memcached(machine, b"get %s\r\n" % key) == b"END\r\n"  # its blank makes it two keys
    for opcode in (0, 4):  # get and delete
        with machine.connect(11211) as sock:
            sock.sendall(struct.pack(">BBHBBHIIQ", 0x80, opcode, len(key), 0, 0, 0, len(key), 0, 0) + key)
            assert sock.recv(24)[6:8] == b"\0\4"
    for method in ("GET", "PUT", "DELETE"):
        assert ask_http(machine, method, f"/v1/cache/{urllib.parse.quote(key)}")[0] == 400
    items = json.dumps({"items": [{"key": text.decode(), "key_encoding": "base64"}]})
    for action in ("get", "delete"):
        assert b"bad_key" in ask_http(machine, "POST", f"/v1/cache/batch/{action}", items)[1]
    assert b"name" not in ask_http(machine, "GET", f"/v1/cache/keys?prefix={urllib.parse.quote(PREFIX)}")[1]
    imported = machine.cli("import", "-", input=json.dumps({"key_base64": text.decode(), "value": "x"}))
    assert imported.returncode == 2 and "reserved" in imported.stderr
    assert (first.keys(), first.get("name"), client.dbsize()) == ([b"name"], b"secret", 0)


def flush_all_spares_other_databases(machine, restart):
    def store():
        for number in 0, 1, 15:
            database(machine, number).set("cart", "value")

    def find():
        return [database(machine, number).exists("cart") for number in (0, 1, 15)]

    store()
    assert memcached(machine, b"flush_all\r\n") == b"OK\r\n" and find() == [0, 1, 1]
    store()
    with machine.connect(11211) as sock:
        sock.sendall(struct.pack(">BBHBBHIIQ", 0x80, 8, 0, 0, 0, 0, 0, 0, 0))
        assert sock.recv(24)[6:8] == b"\0\0" and find() == [0, 1, 1]
    assert memcached(machine, b"flush_all 2\r\n") == b"OK\r\n"
    store()
    restart()
    wait_for(lambda: find()[0] == 0, PATIENCE, "the delayed flush")
    assert find() == [0, 1, 1] and database(machine, 0).set("later", 1)
    restart()
    assert find() == [0, 1, 1] and database(machine, 0).exists("later")
    assert memcached(machine, b"flush_all 1\r\nflush_all\r\n", 2) == b"OK\r\n" * 2  # the last one counts
    store()
    time.sleep(2)
    assert find() == [1, 1, 1]


def test_flush_all_of_a_single_node_spares_other_databases(machine):
    def restart():
        machine.nodes[-1].kill()
        start(machine, "batch", *TWO)

    start(machine, "batch", *TWO)
    flush_all_spares_other_databases(machine, restart)


@pytest.mark.parametrize("copies", [pytest.param(1, marks=pytest.mark.long), 3])
def test_flush_all_of_a_cluster_spares_other_databases(machine, copies):
    def restart():
        cluster.nodes[2].kill()
        cluster.start(2)
        cluster.settle()

    cluster = Cluster(machine)
    cluster.settings["cluster.replication-factor"] = copies
    cluster.start(*ALL)
    cluster.settle()
    flush_all_spares_other_databases(machine, restart)
