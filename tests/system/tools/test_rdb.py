"""Files and payloads of real Redis and Valkey servers on real nodes: import, export, DUMP, RESTORE and MIGRATE."""
import gzip
import json
import os
import pathlib
import random
import re
import resource
import subprocess

import pytest

import local
from large_strings import MIB, MOST, Error, brief, command, noise
from rack import wait_for
from redis_peers import FAR, PROGRAMS, Peer, assert_equal, collections, contents, fill, loading, run_all
from test_cluster_persistence import ALL, Cluster
from test_collections import TWO
from test_large_strings import link_to

ROOMY = ("--memory", "512M")
# A bloom filter of a module, with a number, a float, a double and a string.
MODULE_VALUE = b"\x81" + bytes.fromhex("3016e5a289bef804") + b"\x02\x05\x03abcd\x04abcdefgh\x05\x02ab\x00"


def node_of(machine, *options):
    machine.start(*ROOMY, *options).ready()
    return link_to(machine)


def cluster_of(machine, **settings):
    cluster = Cluster(machine)
    cluster.settings.update({"persistence.mode": "off", "memory": "512M"}, **settings)
    cluster.start(*ALL)
    cluster.settle()
    return cluster


def succeed(result):
    assert result.returncode == 0, result
    return result.stdout


def piped(machine, data, *arguments, **how):
    result = subprocess.run([f"{local.BUILD}/slipring", *arguments], input=data, capture_output=True, timeout=60,
                            env={**os.environ, "SLIPRING_RUN_DIR": machine.dir}, **how)
    return result.returncode, result.stdout, result.stderr.decode()


def text(data):
    return (bytes([len(data)]) if len(data) < 64 else b"\x80" + len(data).to_bytes(4, "big")) + data


def write_file(machine, *records, header=b"REDIS0011"):
    """Its CRC is 0, as with `rdbchecksum no`."""
    with open(f"{machine.dir}/made.rdb", "wb") as file:
        file.write(header + b"".join(records) + b"\xff" + bytes(8))
    return file.name


def sealed(value, version=11):
    payload, crc = value + version.to_bytes(2, "little"), 0
    for byte in payload:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95ac9329ac4bc9b5 if crc & 1 else 0)
    return payload + crc.to_bytes(8, "little")


# --- import and export ----------------------------------------------------------------------------------------------

@pytest.mark.parametrize("name", [
    name if name == "valkey" else pytest.param(name, marks=pytest.mark.long) for name in PROGRAMS])
def test_a_file_goes_in_and_comes_out_with_every_key(machine, name):
    source, link, counts = Peer(machine, name), node_of(machine, *TWO), name != "6.2"
    fill(source.link)
    for length in 125, 126, 16377, 16378, 16379:  # where a listpack's trailing length gains a byte
        item = b"z" * length
        run_all(source.link, [["RPUSH", "edges", item, 1], ["XADD", "edges:stream", "*", item, item, "g", 1]])
    expected, path = contents(source.link, counts=counts), f"{machine.dir}/out.rdb"
    assert succeed(machine.cli("import", source.save())) == f"{len(expected)} stored\n"
    assert_equal(contents(link, counts=counts), expected)
    version = {"6.2": 10, "7.0": 10, "8.8": 14, "valkey": 80}.get(name, 12)
    result = machine.cli("export", "--rdb", path, *["--rdb-version", version] * (version > 12))
    assert 'key "edges:stream" has a field of 16378 bytes' in result.stderr and result.stderr.count("\n") == 1
    assert succeed(result).startswith(f"{len(expected)} exported, as RDB version {version}")
    assert_equal(contents(loading(machine, max(name, "7.0"), path).link, counts=counts), expected)


@pytest.mark.long
@pytest.mark.parametrize("mode", ["forward", "redirect", "off"])
def test_a_cluster_takes_standard_input_and_exports_to_standard_output(machine, mode):
    source = Peer(machine, "7.4", "--rdbcompression", "no")
    cluster = cluster_of(machine, **{"resp.cluster": mode, "workers": 2})
    fill(source.link, 15000)
    with open(source.save(), "rb") as file:
        assert piped(machine, file.read() + b"f" * 40, "-H", "n2", "import", "-")[0] == 0
    code, data, said = piped(machine, b"", "-H", "n3", "export", "--rdb", "-")
    with open(f"{machine.dir}/out.rdb", "wb") as file:
        file.write(data)
    assert (code, said) == (0, "") and cluster.losses() == (0, 0)
    assert_equal(contents(loading(machine, "7.4", file.name).link), contents(source.link))


def test_the_export_has_the_oldest_version_that_holds_the_data(machine):
    link, path = node_of(machine), f"{machine.dir}/out.rdb"
    run_all(link, [["SET", "s", 1], *collections("c", [1, "b"])])
    assert "version 9" in succeed(machine.cli("export", "--rdb", path))
    assert_equal(contents(loading(machine, "6.2", path).link, counts=False), contents(link, counts=False))
    link.ask("HPEXPIREAT", "hash:c", FAR, "FIELDS", 1, "b")
    result = machine.cli("export", "--rdb", "--rdb-version", 11, path)
    assert result.returncode == 4 and 'key "hash:c" has fields that expire' in result.stderr
    with open(path, "rb") as file:
        assert file.read(9) == b"REDIS0009"


@pytest.mark.parametrize("name", ["7.4", "valkey"])
def test_an_item_at_the_next_edge_of_a_listpack_arrives_whole(machine, name):
    source = Peer(machine, name)
    run_all(source.link, [["XADD", "wide", "*", "f", bytes(2097146), "g", 1], ["SET", "fine", 1]])
    link = node_of(machine)
    assert succeed(machine.cli("import", source.save())) == "2 stored\n"
    assert link.ask("XRANGE", "wide", "-", "+")[0][1] == [b"f", bytes(2097146), b"g", b"1"]


def test_what_cannot_be_stored_is_named_and_stops_the_import(machine):
    link, fine = node_of(machine), b"\0" + text(b"fine") + text(b"1")
    large = b"\x02" + text(b"wide") + b"\x03" + text(noise(300000)) + text(b"b") + text(bytes(MOST + 1))
    obstacles = {'key "bloom" cannot be stored: it has a module\'s type, MBbloom--': b"\x07\x05bloom" + MODULE_VALUE,
                 "its name has 8193 bytes": b"\0" + text(b"k" * 8193) + b"\0",
                 'key "huge" cannot be stored: it has 67108865 bytes': b"\0\x04huge" + text(bytes(MOST + 1)),
                 'key "wide" cannot be stored: an element has 67108865 bytes': large,
                 'the library "mine" cannot be stored': b"\xf5" + text(b"#!lua name=mine\nreturn"),
                 'key "\\x1b" of database 16 cannot be stored': b"\xfe\x10\0\x01\x1b\0\xfe\0"}
    for message, record in obstacles.items():
        result = machine.cli("import", write_file(machine, fine, record))
        assert result.returncode == 4 and message in result.stderr and "--skip-unsupported" in result.stderr
    path = write_file(machine, b"\xf7" + MODULE_VALUE, *obstacles.values(), b"\xfc" + bytes(8) + b"\0\x01x\0", fine)
    result = machine.cli("import", "--dry-run", path)
    assert result.returncode == 1 and all(message in result.stderr for message in obstacles)
    assert result.stdout.startswith("1 can be stored, 1 had expired, 6 cannot\n") and link.ask("DBSIZE") == 0
    assert succeed(machine.cli("import", "--skip-unsupported", path)) == "1 stored, 1 had expired, 6 left out\n"
    assert link.ask("KEYS", "*") == [b"fine"]


def test_forms_that_only_old_servers_write_and_the_two_meanings_of_22(machine):
    link = node_of(machine)
    ziplist = bytes.fromhex("13000000 0e000000 0200 00 02 6162 04 c0 3930 ff")
    path = write_file(machine, b"\xfd\xff\xff\xff\x7f\xf8\x05\xf9\x07\x03\x01z\x03\x01a\x031.5\x01b\xfe\x01c\xff",
                      b"\x0a\x01l" + text(ziplist), b"\x12\x01p\x01\x01\x05plain", header=b"REDIS0006")
    succeed(machine.cli("import", path))
    assert link.ask("ZRANGE", "z", 0, -1, "WITHSCORES") == [b"c", b"-inf", b"a", b"1.5", b"b", b"inf"]
    assert link.ask_all([["EXPIRETIME", "z"], ["LRANGE", "l", 0, -1], ["LPOP", "p"]]) == [
        (1 << 31) - 1, [b"ab", b"12345"], b"plain"]
    dated = b"\x16\x01h\x01\x01f\x01v" + FAR.to_bytes(8, "little")
    assert "unknown type 22" in machine.cli("import", write_file(machine, dated, header=b"REDIS0012")).stderr
    succeed(machine.cli("import", write_file(machine, dated, header=b"VALKEY080")))
    assert link.ask("HPEXPIRETIME", "h", "FIELDS", 1, "f") == [FAR]


def test_a_damaged_file_is_refused_before_anything_is_stored(machine):
    source, link, chance = Peer(machine, "7.4"), node_of(machine), random.Random(92)
    fill(source.link, 100)
    with open(source.save(), "rb") as file:
        whole = file.read()

    def refusal(data):
        with open(source.dump, "wb") as file:
            file.write(data)
        result = machine.cli("import", *["--skip-unsupported"] * data.startswith(b"REDIS"), source.dump)
        assert result.returncode == 2 and link.ask("DBSIZE") == 0, result
        return result.stderr

    for at in 5, 9, len(whole) - 1, len(whole) - 9, *chance.sample(range(9, len(whole)), 20):
        assert "is cut off at byte" in refusal(whole[:at])
    for at in len(whole) - 1, *chance.sample(range(9, len(whole)), 40):
        assert re.search("is damaged|is cut off", refusal(whole[:at] + bytes([whole[at] ^ 4]) + whole[at + 1:]))
    assert "append-only file" in refusal(whole + command("SET", "a", "b"))
    assert "RDB version 4 is too old" in refusal(b"REDIS0004" + whole[9:])
    packed = gzip.compress(whole)
    for at in 2, 12, len(packed) // 2, len(packed) - 1:
        assert "the gzip file is cut off" in refusal(packed[:at])
    assert "the gzip file is damaged" in refusal(packed[:-8] + bytes(8))
    assert "the RDB file is cut off" in refusal(gzip.compress(whole[:-1]))
    assert "the input is empty" in refusal(b"") and "the input is empty" in refusal(gzip.compress(b""))
    assert piped(machine, b"", "import", "--rdb", "-")[0] == 2 and "is empty" in piped(machine, b"", "import", "-")[2]
    code, _, said = piped(machine, whole[:-1] + bytes([whole[-1] ^ 1]), "import", "-")
    assert code == 2 and "its checksum is wrong" in said and "keys were stored" in said


def test_a_read_error_is_not_taken_for_empty_input(machine):
    with open(f"{machine.dir}/unreadable", "wb") as file:
        assert "Bad file descriptor" in machine.cli("import", "--dry-run", "-", stdin=file).stderr


def test_a_later_version_is_read_up_to_an_unknown_form(machine):
    link, dated = node_of(machine), b"\x16\x01h\x01\x01f\x01v" + FAR.to_bytes(8, "little")
    enterprise = b"\xfc" + FAR.to_bytes(8, "little") + b"\x6b\x32\x79\x40\x43"
    succeed(machine.cli("import", write_file(machine, enterprise, b"\x02\x01s\x01\x01m", header=b"REDIS0017")))
    succeed(machine.cli("import", write_file(machine, dated, header=b"VALKEY081")))
    assert link.ask_all([["PEXPIRETIME", "s"], ["HPEXPIRETIME", "h", "FIELDS", 1, "f"]]) == [FAR, [FAR]]
    for record, message in (b"\x3c\x01k\0", 'unknown type 60 at byte 12, in key "k"'), (b"\x66\x3f", "opcode 102"):
        result = machine.cli("import", write_file(machine, record, header=b"REDIS0017"))
        assert result.returncode == 2 and message in result.stderr and "version 17" in result.stderr
    assert link.ask("RESTORE", "k", 0, sealed(b"\0\x01v", 17)) == "OK"
    assert link.ask("RESTORE", "u", 0, sealed(b"\x3c\x01v", 17)) == "ERR Bad data format"


def test_released_entries_of_redis_8_8_can_be_claimed_and_its_arrays_are_named(machine):
    source, link = Peer(machine, "8.8"), node_of(machine)
    for key, count in ("small", 5), ("large", 9000):
        run_all(source.link, [*(["XADD", key, i, "a", noise(100, i)] for i in range(1, count)),
                              *(["XGROUP", "CREATE", key, group, 0] for group in "gh"),
                              ["XREADGROUP", "GROUP", "g", "c", "STREAMS", key, ">"],
                              ["XNACK", key, "g", "FAIL", "IDS", 2, 3, 1]])
    run_all(source.link, [["ARSET", "sparse", 999, "a", 1, 3.5, "b" * 99], ["ARINSERT", "ring", "a", -5]])
    assert "is an array" in link.ask("RESTORE", "ring", 0, source.link.ask("DUMP", "ring"))
    result = machine.cli("import", "--skip-unsupported", source.save())
    assert succeed(result) == "2 stored, 2 left out\n" and '"sparse" is left out: it is an array' in result.stderr
    source.link.ask("DEL", "sparse", "ring")
    assert "all equal" in succeed(machine.cli("migrate", "--verify", source.url))
    for key in "small", "large":
        claim = [["XCLAIM", key, "g", "next", 3600000, 1, 2, 3, 4, "JUSTID"], ["XPENDING", key, "g"]]
        replies = link.ask_all(claim)
        assert replies == source.link.ask_all(claim) and replies[0] == [b"1-0", b"3-0"]


def test_a_gzip_file_may_have_several_members_and_come_from_a_pipe(machine):
    source, link = Peer(machine, "8.8"), node_of(machine)
    fill(source.link, 12000)
    whole, expected = pathlib.Path(source.save()).read_bytes(), contents(source.link)
    packed = b"".join(gzip.compress(part, 1) for part in (whole[:3], b"", whole[3:])) + bytes(512)
    pathlib.Path(source.dump).write_bytes(packed)
    for path in source.dump, "-":
        assert link.ask("FLUSHALL") == "OK" and piped(machine, packed, "import", path, **capped(32))[0] == 0
        assert_equal(contents(link), expected)


@pytest.mark.parametrize("name", ["7.0", "valkey"])
def test_no_file_of_an_append_only_folder_is_taken_for_all_keys(machine, name):
    source = Peer(machine, name, "--appendonly", "yes", "--appendfsync", "always")
    folder = pathlib.Path(source.dir, "appendonlydir")
    run_all(source.link, [["SET", "old", 1], ["BGREWRITEAOF"], ["SET", "new", 1]])
    wait_for(lambda: not list(folder.glob("*.1.*")), 20, "the rewrite")
    link, base = node_of(machine), folder / "appendonly.aof.2.base.rdb"
    for path in folder, *folder.glob("appendonly*"), "-":
        code, _, said = piped(machine, base.read_bytes(), "import", path)
        assert code == 2 and "start Redis on these files" in said and link.ask("DBSIZE") == 0, path
    result = machine.cli("import", "--skip-unsupported", base)
    assert succeed(result) == "1 stored\n" and "since its rewrite are left out" in result.stderr
    assert succeed(machine.cli("import", "--overwrite", source.save())) == "2 stored\n"


def capped(mib):
    sanitized = "asan" in local.BUILD
    return {} if sanitized else {"preexec_fn": lambda: resource.setrlimit(resource.RLIMIT_DATA, (mib * MIB,) * 2)}


@pytest.mark.parametrize("value", [
    b"\0\x01k\x80\x03\xff\xff\xff", b"\0\x01k\x81" + b"\xff" * 8, b"\0\x01k\xc3\x01\x80\x03\xff\xff\xff\0",
    b"\x01\x01k\x81" + b"\x7f" * 8, b"\x15\x01k\0\0\0\0\0\0\0\0\0\x01\x01g\0\0\0\x81" + b"\x7f" * 8])
def test_a_claimed_length_allocates_nothing(machine, value):
    code, _, said = piped(machine, b"REDIS0011" + value, "import", "--dry-run", "-", **capped(32))
    assert code == 2 and re.search("is cut off|is damaged", said)


def test_memory_does_not_grow_with_the_file(machine):
    link, element = node_of(machine), text(noise(1000))
    path = write_file(machine, *(b"\0" + text(b"k%d" % i) + element for i in range(50000)),
                      b"\x01\x04list\x80" + (50000).to_bytes(4, "big") + element * 50000)
    assert piped(machine, b"", "import", path, **capped(32))[:2] == (0, b"50001 stored\n")
    assert link.ask("LLEN", "list") == 50000


def used_memory(link):
    return int(link.ask("INFO", "memory").split(b"used_memory:")[1].split()[0])


@pytest.mark.parametrize("shape", ["strings", "small", "large"])
@pytest.mark.long
def test_a_dry_run_tells_the_memory(machine, shape):
    source, link = Peer(machine, "7.0"), node_of(machine)
    members = [b"%020d" % i for i in range(100000)]
    run_all(source.link, {"strings": [["SET", it, it * 5] for it in members], "large": list(collections(0, members)),
                          "small": [it for i in range(5000) for it in collections(i, members[:20])]}[shape])
    estimate = json.loads(succeed(machine.cli("import", "--dry-run", "--json", source.save())))["memory_bytes"]
    before = used_memory(link)
    succeed(machine.cli("import", source.dump))
    wait_for(lambda: 0.8 < estimate / max(1, used_memory(link) - before) < 1.3, 10, "about the estimated memory")


@pytest.mark.parametrize("eviction, message", [("all", "has evicted"), ("volatile", "OOM"), ("none", "OOM")])
def test_a_node_that_is_too_small_fails_the_import(machine, eviction, message):
    link = node_of(machine, "--memory", "16M", "--eviction", eviction)
    path = write_file(machine, *(b"\0" + text(b"k%d" % i) + text(bytes(900)) for i in range(30000)))
    result = machine.cli("import", path)
    assert result.returncode == 4 and message in result.stderr
    link.ask("FLUSHALL")
    result = machine.cli("import", write_file(machine, b"\x01\x01l\x80\0\0\x80\0" + text(bytes(900)) * 32768))
    assert result.returncode == 4 and 'key "l"' in result.stderr and link.ask("EXISTS", "l") == 0


@pytest.mark.long
def test_add_keeps_existing_keys(machine):
    source, link = Peer(machine, "7.0"), node_of(machine)
    fill(source.link)
    kept = ["string:0", "list:small", "list:large"]
    link.ask("MSET", *(word for key in kept for word in (key, "mine")))
    assert ", 3 already existed" in succeed(machine.cli("import", "--add", source.save()))
    assert link.ask("MGET", *kept) == [b"mine"] * 3
    succeed(machine.cli("import", "--overwrite", source.dump))
    assert_equal(contents(link), contents(source.link))


# --- DUMP and RESTORE -----------------------------------------------------------------------------------------------

def copy_keys(source, target, wrap=lambda it: [it]):
    for key in source.ask("KEYS", "*"):
        payload = source.ask_all(wrap(["DUMP", key]))[-1]
        payload = payload[0] if isinstance(payload, list) else payload
        date = max(0, source.ask("PEXPIRETIME", key))
        assert target.ask_all(wrap(["RESTORE", key, date, payload, "ABSTTL"]))[-1] in ("OK", ["OK"]), key


def in_first_database(link):
    return {key: value for key, value in contents(link).items() if key[0] == 0}


@pytest.mark.parametrize("wrap", [
    pytest.param(lambda it: [it], marks=pytest.mark.long), lambda it: [["MULTI"], it, ["EXEC"]],
    pytest.param(lambda it: [["EVAL", f"return redis.call('{it[0]}', KEYS[1], unpack(ARGV))", 1, *it[1:]]],
                 marks=pytest.mark.long)],
    ids=["alone", "multi", "script"])
def test_payloads_go_both_ways_through_any_node(machine, wrap):
    source, back = Peer(machine, "7.4"), Peer(machine, "7.4", "--sanitize-dump-payload", "yes", port=7001)
    cluster_of(machine, **{"resp.cluster": "off"})
    fill(source.link, 45000 if len(wrap(["DUMP"])) == 1 else 3000)
    copy_keys(source.link, link_to(machine, 2), wrap)
    copy_keys(link_to(machine, 3), back.link, wrap)
    assert_equal(contents(back.link), in_first_database(source.link))


def test_migrate_of_redis_reaches_a_node(machine):
    source, link = Peer(machine, "valkey"), node_of(machine, *TWO, "--writers=all")
    fill(source.link, 3000)
    expected = {key: (kind, value) for key, (kind, _, value) in in_first_database(source.link).items()}
    run_all(source.link, [["MIGRATE", machine.address, 6379, "", 0, 20000, "KEYS", *(key for _, key in expected)]])
    assert_equal({key: (kind, value) for key, (kind, _, value) in contents(link).items()}, expected)
    assert abs(link.ask("PEXPIRETIME", "expires") - FAR) < 20000


def test_restore_answers_like_redis(machine):
    peer, link, good = Peer(machine, "7.4"), node_of(machine), sealed(b"\0\x01v")
    options = [[], ["REPLACE"], ["replace", "ABSTTL"], ["IDLETIME", 5], ["IDLETIME", -1], ["IDLETIME"], ["FREQ", 256],
               ["FREQ", "x"], ["FREQ", 3, "REPLACE"], ["FREQ", 1, "IDLETIME", 1], ["NOPE"]]
    payloads = [good, good[:-1] + b"!", b"", sealed(b"\x01\0"), sealed(b"\x63\0"),
                sealed(b"\x01\x02\x01a"), sealed(b"\x05\x01\x01m" + b"\xff" * 8), sealed(b"\x02\x01\x01m")]
    commands = [it for before in (["DEL", "k"], ["LPUSH", "k", 1]) for ttl in (0, 90000, -1, "x")
                for payload in payloads for option in options
                for it in (["DEL", "k"], before, ["RESTORE", "k", ttl, payload, *option], ["TYPE", "k"],
                           ["PERSIST", "k"])]
    commands += [["DUMP", "missing"], ["RESTORE-ASKING", "asked", 0, good], ["GET", "asked"]]
    for it, ours, theirs in zip(commands, link.ask_all(commands), peer.link.ask_all(commands)):
        assert ours == theirs, it
    assert "module's type, MBbloom--" in link.ask("RESTORE", "m", 0, sealed(b"\x07" + MODULE_VALUE))


@pytest.mark.parametrize("count", [0, 10, 9000])
def test_groups_of_redis_6_get_the_lag_that_valkey_gives_them(machine, count):
    old, valkey, link = Peer(machine, "6.2"), Peer(machine, "valkey", port=7001).link, node_of(machine)
    run_all(old.link, [*(["XADD", "jobs", 2 + i, "a", noise(100, i)] for i in range(count)),
                       *(["XGROUP", "CREATE", "jobs", at, at, "MKSTREAM"] for at in ("$", 0, 1, 2, 5))])
    restore = ["RESTORE", "jobs", 0, old.link.ask("DUMP", "jobs"), "REPLACE"]
    later = [["XADD", "jobs", "*", "a", 1]] * 3 + [["XINFO", "GROUPS", "jobs"]]
    expected = run_all(valkey, [restore, *later])[-1]
    succeed(machine.cli("import", old.save()))
    assert run_all(link, later)[-1] == run_all(link, [restore, *later])[-1] == expected and expected[0][-1] == 3


def test_restore_wakes_waiters_and_reports_an_event(machine):
    link, waiter, listener = node_of(machine, "--resp.notify-keyspace-events", "Eg"), link_to(machine), link_to(machine)
    listener.ask("SUBSCRIBE", "__keyevent@0__:restore")
    waiter.socket.sendall(command("BLPOP", "jobs", 0))
    assert link.ask("RESTORE", "jobs", 0, sealed(b"\x01\x01\x03job")) == "OK"
    assert waiter.read() == [b"jobs", b"job"] and listener.read()[2] == b"jobs"


def test_a_piece_may_be_repeated_but_needs_the_earlier_ones(machine):
    link, piece = node_of(machine), sealed(b"\x01\x02\x01c\x01d")
    assert link.ask("SLIPRING.LOAD", "l", 2, piece).startswith("NOPIECES")
    link.ask("RPUSH", "l", "a", "b")
    assert link.ask("SLIPRING.LOAD", "l", 3, piece).startswith("NOPIECES")
    assert link.ask_all([["SLIPRING.LOAD", "l", 2, piece]] * 2) == ["OK", "OK"]
    assert link.ask("LRANGE", "l", 0, -1) == [b"a", b"b", b"c", b"d"]
    assert link.ask("SLIPRING.LOAD", "l", 2, sealed(b"\x02\x01\x01m")).startswith("WRONGTYPE")


@pytest.mark.parametrize("eviction", ["all", "volatile", "none"])
def test_a_full_node_dumps_and_restores_whole_or_not_at_all(machine, eviction):
    link = node_of(machine, "--memory", "32M", "--eviction", eviction)
    members = [b"%0100d" % i for i in range(15000)]
    run_all(link, [["RPUSH", "l", *members]])
    payload = link.ask("DUMP", "l")
    link.ask_all([["SET", f"k{i}", bytes(1000)] for i in range(40000)])
    assert eviction == "all" or link.ask("DUMP", "l") == payload
    reply = link.ask("RESTORE", "copy", 0, payload)
    assert reply == "OK" if eviction == "all" else reply.startswith("OOM")
    assert brief(link.ask("LRANGE", "copy", 0, -1)) == brief(members if eviction == "all" else [])


def test_a_long_dump_shows_one_moment_and_has_no_limit(machine):
    link, reader = node_of(machine), link_to(machine)
    run_all(link, [["RPUSH", "l", *[noise(10000, i)] * 100] for i in range(80)] + [["SET", "s", noise(MOST)]])
    payload = link.ask("DUMP", "l")
    reader.socket.sendall(command("DUMP", "l"))
    reader.file.peek(1)
    run_all(link, [["LSET", "l", -1, "changed"], ["DEL", "l"]])
    assert len(payload) > 80000000 and brief(reader.read()) == brief(payload)
    assert "less than 65 MiB" in link.ask("RESTORE", "l", 0, payload)
    assert link.ask("RESTORE", "t", 0, link.ask("DUMP", "s")) == "OK" and link.ask("GET", "t") == noise(MOST)


# --- RENAME ---------------------------------------------------------------------------------------------------------

@pytest.mark.parametrize("layout", ["cluster", "workers"])
@pytest.mark.long
def test_large_values_are_renamed_to_other_slots(machine, layout):
    if layout == "cluster":
        cluster_of(machine, **{"resp.cluster": "off", "resp.non_atomic": "plain"})
    link = link_to(machine, 2) if layout == "cluster" else \
        node_of(machine, *TWO, "--writers=all", "--resp.non_atomic=plain")
    fill(link, 50000)
    before = contents(link)
    for key in (key for _, key in before if b"large" in key):
        assert link.ask_all([["SET", "x", 1], ["RENAME", key, "x"], ["EXISTS", key]]) == ["OK", "OK", 0]
        assert link.ask_all([["MULTI"], ["RENAME", "x", "y"], ["RENAME", "y", key], ["EXEC"]])[-1] == ["OK", "OK"]
    assert_equal(contents(link), before)


@pytest.mark.parametrize("eviction", ["volatile", "none"])
def test_a_large_value_that_finds_no_room_keeps_its_name(machine, eviction):
    link = node_of(machine, *TWO, "--writers=all", "--memory", "64M", "--eviction", eviction)
    run_all(link, [["RPUSH", "jobs", *[bytes(1000)] * 100]] * 30 + [["SET", "a", "old"]])
    link.ask_all([["SET", f"k{i}", bytes(1000)] for i in range(70000)])
    assert link.ask("RENAME", "jobs", "a").startswith("OOM")
    assert link.ask_all([["LLEN", "jobs"], ["GET", "a"]]) == [3000, b"old"]


def test_one_of_several_clients_renames_a_large_list(machine):
    cluster_of(machine, **{"resp.cluster": "off"})
    links = [link_to(machine, n) for n in ALL]
    assert [link.ask("SELECT", 2) for link in links] == ["OK"] * 3
    run_all(links[0], [["RPUSH", "jobs", *[bytes(10000)] * 100]] * 60 + [["MSET", "a", "old", "b", "old"]])
    for link, name in zip(links, "abc"):
        link.socket.sendall(command("RENAME", "jobs", name))
    replies = [link.read() for link in links]
    assert sorted(replies) == ["ERR no such key", "ERR no such key", "OK"]
    assert links[0].ask_all([["TYPE", name] for name in "abc"]) == [
        "list" if reply == "OK" else was for reply, was in zip(replies, ("string", "string", "none"))]
    winner = "abc"[replies.index("OK")]
    run_all(links[0], [["RPUSH", winner, *[bytes(10000)] * 100]] * 10)
    reply = links[0].ask("RENAME", winner, "jobs")
    assert isinstance(reply, Error) and "more than 64 MiB" in reply and links[0].ask("LLEN", winner) == 7000
