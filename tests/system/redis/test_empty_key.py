"""The empty key: beside Valkey, in notices, and in logs, backups, exports and imports."""
import contextlib

import pytest

from beside_valkey import CALL, pair, started  # noqa: F401
from large_strings import MIB, Link, noise
from rack import wait_for
from test_cluster_persistence import PATIENCE
from test_collections import TWO, run
from test_large_strings import http, link_to
from test_persistence import data, memcached, start

NEAR = "{06S}"  # has slot 0, like the empty key
LARGE = noise(2 * MIB)
COMMANDS = [
    ["GET", ""], ["SET", "", "1"], ["INCR", ""], ["APPEND", "", "0"], ["GETEX", "", "PXAT", 1 << 42], ["TYPE", ""],
    ["PEXPIRETIME", ""], ["MGET", NEAR, ""], ["MSET", NEAR, 1, "", 2], ["MSETNX", "", 3], ["EXISTS", "", NEAR, ""],
    ["SETBIT", "", 9, 1], ["BITOP", "XOR", "", "", NEAR], ["SET", "", LARGE[:100_000]], ["SET", "", LARGE, "GET"],
    ["STRLEN", ""], ["RENAME", "", NEAR], ["GET", ""], ["RENAMENX", NEAR, ""], ["COPY", "", NEAR], ["GETDEL", ""],
    ["DEL", "", NEAR], ["HSET", "", "f", "v", "g", LARGE], ["HMGET", "", "f", "g"], ["HLEN", ""], ["UNLINK", ""],
    ["RPUSH", "", "b", "a", "c"], ["SORT", "", "ALPHA", "STORE", NEAR], ["LMOVE", NEAR, "", "LEFT", "LEFT"],
    ["BLPOP", "", 1], ["SORT", NEAR, "ALPHA", "STORE", ""], ["LRANGE", "", 0, -1], ["DEL", "", NEAR],
    ["ZADD", "", 1, "m"], ["ZUNIONSTORE", "", 2, "", ""], ["ZMPOP", 1, "", "MIN"], ["SADD", "", "m"], ["SMEMBERS", ""],
    ["DEL", ""], ["XADD", "", "1-1", "f", "v"], ["XREAD", "STREAMS", "", 0], ["EXPIRE", "", -1], ["TTL", ""]]


@pytest.mark.parametrize("database", [0, 3])
def test_commands_are_those_of_valkey(pair, database):  # noqa: F811
    pair.everywhere("SELECT", database)
    for words in COMMANDS:
        pair.same(words)
    for _ in pair.links:
        pair.same(*COMMANDS)
        pair.same(["MULTI"], *COMMANDS, ["EXEC"])
        for words in COMMANDS:
            pair.same(["MULTI"], words, ["PING"], ["EXEC"])
        pair.same(*[["EVAL", CALL, 1, "", *words] for words in COMMANDS if words[0] != "BLPOP"])
        pair.same(["SET", "", "v"], ["KEYS", "*"], ["KEYS", ""], ["RANDOMKEY"], ["DBSIZE"], ["RENAME", "", "far"],
                  ["RENAME", "far", ""], ["MOVE", "", 5], ["GET", ""], ["SELECT", 5], ["GETDEL", ""],
                  ["SELECT", database])
        pair.same(["MSET", *[word for i in range(100) for word in (f"k{i}" * (i != 70), LARGE[:30_000])]],
                  ["STRLEN", ""], ["DEL", *[f"k{i}" * (i != 70) for i in range(100)]])
        pair.same(["WATCH", ""], ["SET", "", 1], ["MULTI"], ["GET", ""], ["EXEC"], ["WATCH", ""], ["MULTI"],
                  ["GETDEL", ""], ["EXEC"])


@pytest.mark.parametrize("pattern", ["*", "**", "", "?"])
def test_patterns_select_empty_names_as_in_valkey(pair, pattern):  # noqa: F811
    pair.same(["SET", "", "v"], ["KEYS", pattern], ["DEL", ""])
    pair.same(["HSET", "h", "", "v"], ["SADD", "s", ""], ["ZADD", "z", 1, ""])
    pair.same(*[[f"{key.upper()}SCAN", key, 0, "MATCH", pattern] for key in "hsz"])


def test_it_wakes_waiters_and_invalidates_caches(pair):  # noqa: F811
    for turn, writer in enumerate(pair.links):
        reader = pair.links[turn - 1]
        reader.socket.sendall(b'BLPOP "" 60\r\n')
        with contextlib.closing(Link(reader.socket.getpeername())) as beside:
            wait_for(lambda: b"blocked_clients:1" in beside.ask("INFO", "clients"), PATIENCE, "the waiter")
        assert writer.ask("RPUSH", "", "job") == 1 and reader.read() == [b"", b"job"]
        reader.ask_all([["HELLO", 3], ["CLIENT", "TRACKING", "ON"], ["GET", ""], ["PING"]])
        assert writer.ask("SET", "", "v") == "OK"
        while (notice := reader.read()) == [b"invalidate", None]:  # a cluster may begin with that
            reader.ask("GET", "")
            writer.ask("SET", "", "v")
        assert notice == [b"invalidate", [b""]]
        reader.ask_all([["DEL", ""], ["MULTI"], ["SCARD", NEAR], ["SCARD", ""], ["EXEC"], ["PING"]])
        assert writer.ask("SADD", "", "m") == 1 and reader.read() == [b"invalidate", [b""]]
        reader.ask_all([["RESET"], ["DEL", ""]])


def test_it_is_kept_and_other_protocols_do_not_list_it(machine):
    node, client = start(machine, "always", *TWO, "--resp.notify-keyspace-events=KEA")
    link, events = link_to(machine), link_to(machine)
    events.ask("SUBSCRIBE", "__keyevent@0__:set")
    link.ask_all([["SET", "", "v", "EX", 1000], ["SET", "other", 1], ["SELECT", 3], ["RPUSH", "", "a", LARGE]])
    assert events.read()[2] == b""
    assert link_to(machine).ask("SCAN", 0, "TYPE", "unknown") == [b"0", []]

    def check():
        replies = link_to(machine).ask_all([["GET", ""], ["TTL", ""], ["SCAN", 0, "COUNT", 1000, "MATCH", ""],
                                            ["DBSIZE"], ["SELECT", 3], ["LRANGE", "", 0, -1]])
        assert replies[0] == b"v" and 0 < replies[1] <= 1000 and replies[3] == 2 and replies[5] == [b"a", LARGE]
        assert list(client.scan_iter("")) == [b""]

    assert memcached(machine, b"lru_crawler metadump all\r\n").startswith(b"key=other ")
    assert " 404 " in http(machine, "/v1/cache/") and http(machine, "/v1/cache/?long_keys=true").endswith("\nv")
    node.kill()
    assert data(machine, "verify").returncode == 0
    node, client = start(machine, "batch", *TWO, "--writers=all")
    check()
    for save, load in (["backup"], "restore"), (["export", "--rdb"], "import"):
        run(machine, *save, f"{machine.dir}/saved.{load}")
        client.flushall()
        run(machine, load, f"{machine.dir}/saved.{load}")
        check()
    link_to(machine).ask_all([["SELECT", 3], ["FLUSHDB"]])
    listed = machine.cli("keys")
    assert listed.stdout == "other\n" and "the empty key" in listed.stderr and listed.returncode == 1
    assert machine.cli("import", "--overwrite", "-", input='{"key": "", "value": "new"}').returncode == 0
    assert client.get("") == b"new"
