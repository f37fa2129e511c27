"""Streams on real nodes: restarts, backups, full caches, failovers, and software that needs them."""
import json
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import clients
from rack import ROOT, wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_collections import TWO, found_cluster, run
from test_eviction import fill_up, is_full
from test_large_collections import await_no_pages, pages
from test_lists import await_blocked, block
from test_persistence import data, memcached, start

SAMPLES = f"{ROOT}/tests/released/streams-1"
LARGE_COUNT = 3000  # of the sample `large`; the samples never change


def raw(client):
    """The client, with replies as they come."""
    client.response_callbacks.clear()
    return client


def fields_of(number, width):
    return {b"number": b"%d" % number, b"text" if number % 50 else b"\x00\xff": b"%0*d" % (width, number)}


def grow(client, key, count, width=20, first=1):
    for start_at in range(first, count + 1, 1000):
        pipeline = client.pipeline(transaction=False)
        for number in range(start_at, min(start_at + 1000, count + 1)):
            pipeline.xadd(key, fields_of(number, width), id=f"{1 + number // 300}-{number}")
        pipeline.execute()
    return True


def entries(numbers, width=20):
    return [(b"%d-%d" % (1 + number // 300, number), fields_of(number, width)) for number in numbers]


def describe(address, key, port=6379, db=0):
    """All that a stream has, with its times, but not how many pages."""
    with raw(redis.Redis(address, port, db)) as client:
        reply = client.execute_command("XINFO", "STREAM", key, "FULL", "COUNT", 0)
    return reply[:2] + reply[6:]


# --- stored data ----------------------------------------------------------------------------------------------------

def store_samples(client):
    client.xgroup_create("empty", "readers", "$", mkstream=True)
    client.execute_command("XSETID", "empty", "9000000000000-5")
    for key, count, width in ("small", 9, 20), ("large", LARGE_COUNT, 400):
        grow(client, key, count, width)
        client.xgroup_create(key, "größe", 0)
        client.xreadgroup("größe", "one", {key: ">"}, count=4)
        client.xreadgroup("größe", "two", {key: ">"}, count=2)
        client.xack(key, "größe", "1-1")
        client.execute_command("XCLAIM", key, "größe", "two", 0, "1-2", "TIME", 1700000000000, "RETRYCOUNT", 7)
        client.xdel(key, "1-3")
    client.expire("small", 2_000_000_000)


def check_samples(client, keys=("small", "large")):
    assert (client.type("empty"), client.xlen("empty")) == (b"stream", 0) and client.ttl("small") > 1_000_000_000
    assert client.xadd("empty", {"f": "v"}) == b"9000000000000-6" and client.xinfo_groups("empty")[0]["lag"] == 1
    for key, count, width in (("small", 9, 20), ("large", LARGE_COUNT, 400))[:len(keys)]:
        assert client.xrange(key) == entries([1, 2, *range(4, count + 1)], width)
        pending = client.xpending_range(key, "größe", "-", "+", 99)
        assert [(each["message_id"], each["consumer"], each["times_delivered"]) for each in pending] == [
            (b"1-2", b"two", 7), (b"1-3", b"one", 1), (b"1-4", b"one", 1), (b"1-5", b"two", 1), (b"1-6", b"two", 1)]
        assert abs(client.time()[0] - pending[0]["time_since_delivered"] / 1000 - 1700000000) < 60
        assert client.xinfo_stream(key)["max-deleted-entry-id"] == b"1-3"
        assert client.xreadgroup("größe", "one", {key: ">"}, count=1)[0][1] == entries([7], width)


def test_the_samples_of_format_1_are_read(machine):
    shutil.copytree(f"{SAMPLES}/n1.data", f"{machine.dir}/n1.data")
    _, client = start(machine, "batch", *TWO, "--writers=all")
    check_samples(client, ["small"])
    client.flushall()
    run(machine, "restore", f"{SAMPLES}/cache.backup")
    check_samples(client)
    client.flushall()
    run(machine, "import", f"{SAMPLES}/export.jsonl")
    check_samples(client, ["small"])


def test_streams_survive_a_kill_a_backup_and_an_export_exactly(machine):
    def described():
        return [describe(machine.address, key) for key in ("empty", "small", "large")]

    node, client = start(machine, "always", *TWO)
    store_samples(client)
    client.save()
    client.xgroup_create("large", "many", 0)
    for consumer in range(100):  # so the groups alone fill several parts of a backup
        client.xreadgroup("many", f"{consumer:04000}", {"large": ">"}, count=3)
    client.copy("large", "large", destination_db=3)
    before = described()
    node.kill()
    assert data(machine, "verify").returncode == 0
    node, client = start(machine, "always", *TWO, "--writers=all")
    assert described() == before
    run(machine, "backup", f"{machine.dir}/backup")
    with open(f"{machine.dir}/keys", "w") as keys, open(f"{machine.dir}/export", "w") as export:
        print("empty\nsmall", file=keys, flush=True)
        export.write(run(machine, "export", keys.name))
    client.flushall()
    run(machine, "restore", f"{machine.dir}/backup")
    assert described() == before and describe(machine.address, "large", db=3) == before[2]
    client.delete("empty", "small")
    run(machine, "import", export.name)
    node.kill()
    _, client = start(machine, "batch")
    assert described() == before
    assert memcached(machine, b"get small\r\n").startswith(b"VALUE small 1398033713 ")
    assert memcached(machine, b"append small 0 0 1\r\nx\r\n") == b"NOT_STORED\r\n"
    check_samples(client)
    client.flushall()
    await_no_pages(machine)


def test_an_import_checks_the_type_of_a_line(machine):
    start(machine, "off")
    with open(f"{SAMPLES}/export.jsonl") as sample:
        line = json.loads(sample.readline())
    for wrong in {**line, "type": "list"}, {**line, "flags": 0}:
        result = machine.cli("import", "-", input=json.dumps(wrong))
        assert result.returncode == 2 and 'type: only "stream"' in result.stderr


@pytest.mark.long
def test_a_million_entries_are_listed_and_trimmed(machine):
    _, client = start(machine, "batch", *TWO, "--memory=512M")
    script = "for i = ARGV[1], ARGV[1] + 9999 do redis.call('XADD', KEYS[1], i, 'text', ARGV[2]) end"
    for first in range(1, 1_000_000, 10000):
        client.eval(script, 1, "key", first, "x" * 50)
    listed = raw(redis.Redis(machine.address)).execute_command("XRANGE", "key", "-", "+")  # more than 64 MiB
    assert [entry[0] for entry in listed] == [b"%d-0" % i for i in range(1, 1_000_001)]
    client.xgroup_create("key", "g", 0)
    assert len(client.xreadgroup("g", "c", {"key": ">"}, count=200_000)[0][1]) == 200_000
    assert client.xtrim("key", 700_000, approximate=False) == 300_000
    assert client.xgroup_delconsumer("key", "g", "c") == 200_000
    assert client.xtrim("key", 10, approximate=False) == 699_990
    assert client.xrange("key", count=1)[0][0] == b"999991-0"
    wait_for(lambda: pages(machine) < 10, PATIENCE, "the end of the trimmed pages")


# --- full caches ----------------------------------------------------------------------------------------------------

def check_that_consumers_drain_a_full_node(client):
    client.xgroup_create("jobs", "g", 0, mkstream=True)
    grow(client, "jobs", 5000, 200)
    fill_up(client, bytes(20000), "large")
    fill_up(client, bytes(300), "small")
    pipeline = client.pipeline(transaction=False)
    for _ in range(30):
        pipeline.xadd("jobs", {"f": bytes(2000)})
    assert all(map(is_full, pipeline.execute(raise_on_error=False)[-10:]))
    done = client.xreadgroup("g", "gone", {"jobs": ">"}, count=500)[0][1]
    assert client.xautoclaim("jobs", "g", "me", 0, count=500)[1] == done
    while len(done) < 5000:
        done += client.xreadgroup("g", "me", {"jobs": ">"}, count=500)[0][1]
        assert client.xack("jobs", "g", *[name for name, _ in done[-1000:]]) >= 500
    assert done[:5000] == entries(range(1, 5001), 200)
    assert client.xtrim("jobs", 100, approximate=False) >= 4900
    wait_for(lambda: not is_full(pipeline.xadd("jobs", {"f": "v"}).execute(raise_on_error=False)[0]), PATIENCE, "room")


@pytest.mark.parametrize("policy, options", [("none", ()), ("volatile", (*TWO, "--writers=one"))])
def test_consumers_drain_a_full_node(machine, policy, options):
    check_that_consumers_drain_a_full_node(start(machine, "off", f"--eviction={policy}", *options)[1])


def test_a_full_cache_evicts_whole_streams_and_keeps_the_used_one(machine):
    _, client = start(machine, "off", "--memory=32M", "--eviction=all")
    for number in range(150):
        grow(client, f"cold{number}", 100, 3000)
        grow(client, "hot", 10 * number + 10, first=10 * number + 1)
    assert client.xrange("hot") == entries(range(1, 1501))
    assert {client.xlen(f"cold{number}") for number in range(150)} == {0, 100}


# --- software -------------------------------------------------------------------------------------------------------

def run_program(machine, program, *arguments):
    done = subprocess.run([*clients.runner(program), machine.address, *map(str, arguments)], text=True,
                          capture_output=True, timeout=PATIENCE)
    assert done.returncode == 0 and "ok " in done.stdout, done.stdout + done.stderr


@pytest.mark.long
def test_bullmq_and_rq_on_a_node(machine):
    """RQ's commands span slots, so it needs a node with one writer."""
    clients.have("npm:bullmq", f"{clients.RQ}/rq")
    start(machine, "batch", *TWO, "--eviction=none")
    run_program(machine, "bullmq.js", 6379)
    run_program(machine, "rq_jobs.py", 6379, clients.RQ)
    run_program(machine, "socket_io.js", 6379, "streams")


# --- clusters -------------------------------------------------------------------------------------------------------

@pytest.mark.long
def test_bullmq_in_a_cluster(machine):
    clients.have("npm:bullmq")
    found_cluster(machine)
    run_program(machine, "bullmq.js", 6379, 6380, 6381)
    run_program(machine, "socket_io.js", 6379, 6380, 6381, "streams")


@pytest.mark.long
def test_bullmq_with_cluster_clients_and_consumers_of_a_full_cluster(machine):
    clients.have("npm:bullmq")
    cluster = Cluster(machine)
    cluster.settings.update({"resp.cluster": "redirect", "eviction": "none", "persistence.mode": "off"})
    cluster.found()
    run_program(machine, "bullmq.js", 6379, "cluster")
    check_that_consumers_drain_a_full_node(
        next(client for client in map(cluster.client, ALL) if not is_moved(client, "jobs")))


def is_moved(client, key):
    return isinstance(client.pipeline(transaction=False).xlen(key).execute(raise_on_error=False)[0], Exception)


@pytest.mark.long
def test_readers_and_a_group_go_on_through_failovers_and_a_resync(machine):
    def produce(client):
        acknowledged = []
        while not done.is_set():
            pipeline = client.pipeline(transaction=False)
            for key in keys:
                pipeline.xadd(key, {"f": "v" * 100})
            acknowledged += [pair for pair in zip(keys, pipeline.execute(False)) if isinstance(pair[1], bytes)]
            progress.append(len(acknowledged))
        return acknowledged

    def advance():
        before = progress[-1]
        wait_for(lambda: job.done() or progress[-1] > before + 1000, PATIENCE, "progress")

    cluster, done, progress = found_cluster(machine), threading.Event(), [0]
    keys = [f"stream{i}" for i in range(6)]
    for key in keys:
        cluster.retry(lambda client, key=key: client.delete(key) >= 0 and grow(client, key, 5000, 300))
        cluster.ask("XGROUP", "CREATE", key, "g", 0)
        cluster.ask("XREADGROUP", "GROUP", "g", "c", "COUNT", 700, "STREAMS", key, ">")
    waiters = [block((machine.address, 6381), "XREAD", "BLOCK", 0, "STREAMS", f"{{{key}}}idle", "$") for key in keys]
    await_blocked(cluster.client(3), len(keys))
    with ThreadPoolExecutor(1) as pool:
        job = pool.submit(produce, cluster.client(3))
        try:
            for node in (1, 2):
                advance()
                cluster.nodes[node].kill()
                advance()
                shutil.rmtree(f"{machine.dir}/n{node}.data")
                cluster.start(node)
                cluster.settle()
        finally:
            done.set()
    for key, waiter in zip(keys, waiters):
        added = [name for each, name in job.result() if each == key]
        stored = [name for name, _ in cluster.retry(lambda client, key=key: client.xrange(key, "100"))]
        assert [name for name in stored if name in set(added)] == added
        assert cluster.retry(lambda client, key=key: client.xpending(key, "g"))["pending"] == 700
        cluster.ask("XADD", f"{{{key}}}idle", 5, "f", "v")
        assert waiter.read_response()[0][1] == [[b"5-0", [b"f", b"v"]]]
