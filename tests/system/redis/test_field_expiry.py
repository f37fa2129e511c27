"""Fields of hashes that expire, on real nodes: hiding and purging, events, disks, backups, full caches, clusters."""
import contextlib
import json
import shutil
import time

import pytest

from large_strings import Error, command
from rack import ROOT, wait_for
from test_cluster_persistence import PATIENCE, Cluster
from test_collections import TWO, run
from test_eviction import fill_up
from test_large_collections import await_no_pages, pages
from test_large_strings import link_to
from test_persistence import data, memcached, start

SAMPLES = f"{ROOT}/tests/released/field-expiry-1"
FAR = 1 << 42
FLAGS = 1213421617


def names(numbers):
    return [b"f%d" % number for number in numbers]


def store(link, key, numbers, *expiry, width=1):
    for first in range(0, len(numbers), 2000):
        part = names(numbers[first:first + 2000])
        pairs = [word for name in part for word in (name, name.ljust(width))]
        assert link.ask("HSETEX", key, *expiry, "FIELDS", len(part), *pairs) == 1


def dates(link, key):
    """All fields, with their values and dates."""
    words = link.ask("HGETALL", key)
    found = link.ask("HPEXPIRETIME", key, "FIELDS", len(words) // 2, *words[::2]) if words else []
    return {name: (value.rstrip(), date) for name, value, date in zip(words[::2], words[1::2], found)}


def expected(*groups):
    return {name: (name, date) for numbers, date in groups for name in names(numbers)}


def purged(link):
    return int(link.ask("INFO", "stats").split(b"expired_subkeys:")[1].split()[0])


def now_ms():
    return int(time.time() * 1000)


def sleep_until(date_ms):
    time.sleep(max(0, date_ms + 2 - now_ms()) / 1000)


# --- hiding and purging ---------------------------------------------------------------------------------------------

@pytest.mark.parametrize("mode, writers", [("off", "one"), ("batch", "all")])
def test_the_leader_frees_fields_and_keys_without_a_read(machine, mode, writers):
    start(machine, mode, *TWO, f"--writers={writers}")
    link = link_to(machine)
    store(link, "large", range(10))
    store(link, "large", range(10, 30000), "PX", 300)
    link.ask_all([["HSETEX", f"k{i}", "PX", 1 + i % 300, "FIELDS", 1, "f", "v"] for i in range(5000)])
    wait_for(lambda: purged(link) == 34990 and pages(machine) < 5, PATIENCE, "the purge")
    assert link.ask("DBSIZE") == 1 and dates(link, "large") == expected((range(10), -1))


@contextlib.contextmanager
def purge_held_up(machine):
    """The purge waits for a long step, and reads do not."""
    runner, link = link_to(machine), link_to(machine)
    runner.socket.sendall(command("EVAL", "while true do end", 0))
    yield
    assert link.ask("SCRIPT", "KILL") == "OK" and isinstance(runner.read(), Error)


def test_expired_fields_are_hidden_until_they_are_purged(machine):
    start(machine, "off", *TWO)
    link, live = link_to(machine), names(range(40))
    store(link, "h", range(20), width=40000)
    store(link, "h", range(20, 40), "PXAT", FAR, width=40000)
    for key in "few", "sparse":
        store(link, key, range(3))
    date = now_ms() + 2500
    for key in "h", "few", "spent":
        store(link, key, range(40, 80), "PXAT", date)
    store(link, "sparse", range(3, 9003), "PXAT", date, width=200)
    with purge_held_up(machine):
        sleep_until(date)
        for reader in (link_to(machine) for _ in range(4)):
            assert dates(reader, "h") == expected((range(20), -1), (range(20, 40), FAR))
            assert reader.ask_all([["HLEN", "h"], ["HMGET", "few", "f43", "f1"]]) == [40, [None, b"f1"]]
            assert reader.ask("HTTL", "h", "FIELDS", 1, "f44") == [-2]
            assert reader.ask_all([[name, "h", "f40"] for name in ("HGET", "HEXISTS", "HSTRLEN")]) == [None, 0, 0]
            reads = {"EXISTS": 0, "TYPE": "none", "HLEN": 0, "HGETALL": [], "TTL": -2, "HRANDFIELD": None}
            assert {name: reader.ask(name, "spent") for name in reads} == reads
        assert dates(link, "sparse") == expected((range(3), -1))
        assert link.ask("HMGET", "few", "f2", "f50", *["x" * 600000] * 2) == [b"f2", None, None, None]
        assert set(link.ask("HRANDFIELD", "few", -50)) == set(link.ask("HKEYS", "few")) == set(live[:3])
        cursor, scanned = None, []
        while cursor != b"0":
            cursor, found = link.ask("HSCAN", "h", cursor or 0, "NOVALUES")
            scanned += found
        assert sorted(scanned) == sorted(live) and purged(link) == 0
    wait_for(lambda: purged(link) == 9120, PATIENCE, "the purge")


def test_expiries_have_events_end_watches_and_invalidate_caches(machine):
    start(machine, "batch", *TWO, "--resp.notify-keyspace-events=Kgh")
    link, listener, cache = (link_to(machine) for _ in range(3))
    listener.ask("SUBSCRIBE", "__keyspace@0__:h")
    cache.ask_all([["HELLO", 3], ["CLIENT", "TRACKING", "ON", "NOLOOP"]])
    link.ask_all([["HSETEX", "h", "EX", 900, "FIELDS", 3, "a", 1, "b", 2, "c", 3],
                  ["HGETEX", "h", "PERSIST", "FIELDS", 1, "b"], ["HGETDEL", "h", "FIELDS", 1, "c"],
                  ["HPEXPIRE", "h", 1000, "FIELDS", 1, "a"], ["WATCH", "h"]])
    assert cache.ask("HGET", "h", "a") == b"1"
    assert cache.read() == [b"invalidate", [b"h"]]
    assert link.ask_all([["MULTI"], ["EXEC"], ["HGETEX", "h", "PX", 1, "FIELDS", 1, "b"]]) == ["OK", None, [b"2"]]
    events = b"hset hexpire hpersist hdel hexpire hexpired hexpire hexpired del".split()
    assert [listener.read()[2] for _ in events] == events


def test_a_script_sees_one_moment(machine):
    start(machine, "off")
    script = """redis.call('hsetex', 'h', 'px', 1, 'fields', 1, 'f', 'v')
                for i = 1, 3000000 do end
                return {redis.call('hpttl', 'h', 'fields', 1, 'f'), redis.call('hlen', 'h')}"""
    assert link_to(machine).ask("EVAL", script, 0) == [[1], 1]
    await_no_pages(machine)


# --- disks and backups ----------------------------------------------------------------------------------------------

def store_samples(link):
    for key, count in ("small", 2), ("large", 1500):
        store(link, key, range(count), width=count // 4)
        store(link, key, range(count, 2 * count), "PXAT", FAR, width=count // 4)
    link.ask_all([["PEXPIREAT", "small", FAR], ["COPY", "small", "small", "DB", 3]])


def check_samples(machine, keys=("small", "large")):
    link = link_to(machine)
    for key in keys:
        count = 2 if key == "small" else 1500
        assert dates(link, key) == expected((range(count), -1), (range(count, 2 * count), FAR))
    assert abs(link.ask("PEXPIRETIME", "small") - FAR) < 60_000 and link.ask("EXISTS", "spent") == 0


def test_the_samples_of_format_1_are_read(machine):
    """Each sample also has fields that have expired since."""
    shutil.copytree(f"{SAMPLES}/n1.data", f"{machine.dir}/n1.data")
    _, client = start(machine, "batch", *TWO, "--writers=all")
    check_samples(machine, ["small"])
    for action, name, keys in ("restore", "cache.backup", ("small", "large")), ("import", "export.jsonl", ["small"]):
        client.flushall()
        run(machine, action, f"{SAMPLES}/{name}")
        check_samples(machine, keys)


def test_dates_survive_a_kill_a_backup_and_an_export_and_fields_do_not_return(machine):
    node, client = start(machine, "always", *TWO)
    link = link_to(machine)
    store_samples(link)
    client.save()
    store(link, "large", range(5000, 6000), "PX", 1)
    date = now_ms() + 3000
    for key, count in ("small", 1), ("large", 500), ("spent", 1), ("large and spent", 4000):
        store(link, key, range(9000, 9000 + count), "PXAT", date, width=400)
    run(machine, "backup", f"{machine.dir}/backup")
    with open(f"{machine.dir}/keys", "w") as keys, open(f"{machine.dir}/export", "w") as export:
        print("small\nspent", file=keys, flush=True)
        export.write(machine.cli("export", keys.name).stdout)
    node.kill()
    sleep_until(date)
    assert data(machine, "verify").returncode == 0
    node, client = start(machine, "always", *TWO, "--writers=all")
    check_samples(machine)
    wait_for(lambda: client.dbsize() == 2, PATIENCE, "the purge")
    client.flushall()
    run(machine, "restore", f"{machine.dir}/backup")
    check_samples(machine)
    assert dates(link := link_to(machine), "large and spent") == {}
    assert link.ask("SELECT", 3) == "OK" and dates(link, "small") == expected((range(2), -1), (range(2, 4), FAR))
    assert "already existed" in run(machine, "restore", "--add", f"{machine.dir}/backup")
    check_samples(machine)
    client.delete("small")
    run(machine, "import", export.name)
    node.kill()
    _, client = start(machine, "batch")
    check_samples(machine)
    client.flushall()
    await_no_pages(machine)


def test_other_protocols_read_the_dates_and_cannot_store_them(machine):
    start(machine, "off")
    link = link_to(machine)
    store(link, "h", [1], "PXAT", FAR)
    value = b"+dated\r\n$2\r\nf1\r\n$2\r\nf1\r\n$15\r\n%015d\r\n" % FAR
    assert memcached(machine, b"get h\r\n", 10) == b"VALUE h %d %d\r\n%b\r\nEND\r\n" % (FLAGS, len(value), value)
    assert memcached(machine, b"mg h s f\r\n") == b"HD s%d f%d\r\n" % (len(value), FLAGS)
    assert memcached(machine, b"append h 0 0 1\r\nx\r\n") == b"NOT_STORED\r\n"
    assert b"ERROR" in memcached(machine, b"set k %d 0 %d\r\n%b\r\n" % (FLAGS, len(value), value))
    assert memcached(machine, b"set text %d 0 1\r\nx\r\n" % FLAGS) == b"STORED\r\n"
    assert link.ask_all([["TYPE", "h"], ["TYPE", "text"], ["TYPE", "k"]]) == ["hash", "string", "none"]
    with open(f"{machine.dir}/export", "w") as export:
        print(json.dumps({"key": "k", "value": value[:-3].decode(), "flags": FLAGS, "type": "hash"}), file=export)
    assert machine.cli("import", export.name).returncode != 0 and link.ask("EXISTS", "k") == 0


@pytest.mark.parametrize("writers", ["one", "all"])
def test_dates_move_with_their_key(machine, writers):
    start(machine, "batch", *TWO, f"--writers={writers}")
    check_moves(link_to(machine))


def check_moves(link):
    store(link, "a", range(5))
    store(link, "a", range(5, 2000), "PXAT", FAR)
    store(link, "a", [2000], "PX", 300)
    link.ask("HSETEX", "b", "EX", 900, "FIELDS", 1, "old", 1)
    moves = [["RENAME", "a", "b"], ["RENAME", "b", "c"], ["RENAME", "c", "{c}1"], ["RENAMENX", "{c}1", "{c}2"],
             ["MULTI"], ["RENAME", "{c}2", "{c}3"], ["EXEC"], ["RENAME", "{c}3", "d"], ["EXPIRE", "d", 900],
             ["MOVE", "d", 1], ["SELECT", 1]]
    assert link.ask_all(moves) == ["OK", "OK", "OK", 1, "OK", "QUEUED", ["OK"], "OK", 1, 1, "OK"]
    wait_for(lambda: link.ask("HLEN", "d") == 2000, PATIENCE, "the expiry")
    assert dates(link, "d") == expected((range(5), -1), (range(5, 2000), FAR))


# --- full caches ----------------------------------------------------------------------------------------------------

@pytest.mark.parametrize("policy, options", [("none", ()), ("volatile", (*TWO, "--writers=one"))])
def test_expiring_fields_make_room_in_a_full_node(machine, policy, options):
    _, client = start(machine, "off", f"--eviction={policy}", *options)
    link = link_to(machine)
    store(link, "h", range(3000), width=1000)
    fill_up(client, bytes(20000), "large")
    fill_up(client, bytes(300), "small")
    assert link.ask("SET", "more", bytes(100000)).startswith("OOM")
    for first in range(10, 3000, 299):
        assert link.ask("HPEXPIRE", "h", 200, "FIELDS", 299, *names(range(first, first + 299))) == [1] * 299
    wait_for(lambda: purged(link) == 2990 and link.ask("SET", "more", bytes(100000)) == "OK", PATIENCE, "room")
    assert dates(link, "h") == expected((range(10), -1))


@pytest.mark.parametrize("kind", ["dated hash", "hash", "string"])
def test_a_rename_that_finds_no_room_keeps_its_source(machine, kind):
    """Some of the new names are in other slots of the same worker."""
    _, client = start(machine, "off", "--eviction=none", *TWO, "--writers=all")
    link = link_to(machine)
    if kind == "string":
        client.set("h", bytes(250000))
    else:
        store(link, "h", range(500), *["PXAT", FAR] * (kind != "hash"), width=500)
    fill_up(client, bytes(20000), "large")
    fill_up(client, bytes(300), "small")
    for name in (f"o{number}" for number in range(6)):
        error, *exist = link.ask_all([["RENAME", "h", name], ["EXISTS", "h"], ["EXISTS", name]])
        assert error.startswith("OOM") and exist == [1, 0]


def test_a_full_cache_evicts_whole_hashes_and_purges_the_others(machine):
    start(machine, "off", "--memory=32M", "--eviction=all")
    link = link_to(machine)
    for number in range(200):
        store(link, f"k{number}", range(100), "PXAT", FAR, width=3000)
        store(link, f"k{number}", range(100, 150), "PX", 1 + number % 50)
    time.sleep(0.06)
    assert {len(dates(link, f"k{number}")) for number in range(200)} == {0, 100}
    assert purged(link) > 5000


# --- clusters -------------------------------------------------------------------------------------------------------

@pytest.mark.long
def test_dates_survive_failovers_and_a_resync_and_each_leader_purges(machine):
    cluster = Cluster(machine)
    cluster.found()
    link, keys = link_to(machine, 3), [f"hash{i}" for i in range(12)]
    wait_for(lambda: link.ask("HSETEX", "first", "PX", 1, "FIELDS", 1, "f", "v") == 1, PATIENCE, "the feature level")
    check_moves(link_to(machine, 2))
    for key in keys:
        store(link, key, range(300), "PXAT", FAR)
    for node in (1, 2):
        date, before = now_ms() + 1500, cluster.ask("DBSIZE", node=3)
        for key in keys:
            store(link, key, range(300, 600), "PX", 1)
            store(link, key, range(600, 900), "PXAT", date)
            store(link, f"spent {key}", range(3), "PXAT", date)
        cluster.nodes[node].kill()
        sleep_until(date)
        wait_for(lambda before=before: cluster.ask("DBSIZE", node=3) <= before, PATIENCE, "the purge")
        shutil.rmtree(f"{machine.dir}/n{node}.data")
        cluster.start(node)
        cluster.settle()
        assert [dates(link_to(machine, node), key) for key in keys] == [expected((range(300), FAR))] * len(keys)
    store_samples(link)
    assert cluster.cli("backup", f"{machine.dir}/backup").returncode == 0
    cluster.ask("FLUSHALL")
    assert cluster.cli("restore", f"{machine.dir}/backup").returncode == 0
    check_samples(machine)
    assert [dates(link, key) for key in keys] == [expected((range(300), FAR))] * len(keys)


def test_a_damaged_hash_that_cannot_be_purged_is_named(machine):
    """A copy of the log's head, with a root that does not exist, stands for the damage."""
    node, client = start(machine, "batch")
    client.hset("broken", mapping={"a": 1, "b": 2})
    client.execute_command("HEXPIRE", "broken", 9999, "FIELDS", 1, "a")
    node.kill()
    records = map(json.loads, data(machine, "dump", "--json").stdout.splitlines())
    head = bytearray.fromhex([record for record in records if record.get("key") == "broken"][-1]["value_hex"])
    head[40:44], head[48:56] = (99).to_bytes(4, "little"), (1).to_bytes(8, "little")
    node, client = start(machine, "batch")
    assert memcached(machine, b"set broken %d 0 64\r\n%s\r\n" % (0x48534832, head)) == b"STORED\r\n"
    wait_for(lambda: 'delete the key "broken" of database 0' in node.log(), 30, "the message")
    assert client.delete("broken") == 1
