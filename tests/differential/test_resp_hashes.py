"""Compares hashes with Redis 7.4, in cases that the random streams of test_resp.py do not reach.

Commands of later Redis releases are compared with equivalent Lua scripts.
"""
import random
import re
import time

import pytest

import resp_ends
from test_resp import both_same, fresh, pair, scan  # noqa: F401

# flake8 mistakes each use of the imported fixture for a redefinition.
# flake8: noqa: F811


def test_all_reads_over_resp3(pair):
    pair.both("HELLO", "3")
    both_same(pair, "HSET", "h", "a", "1", "b", "2", "a", "3")
    for key in ("h", "missing"):
        for name, *args in (["HGETALL"], ["HKEYS"], ["HVALS"], ["HGET", "c"], ["HMGET", "a", "c"], ["HSCAN", "0"],
                            ["TYPE"]):
            both_same(pair, name, key, *args)
    both_same(pair, "OBJECT", "ENCODING", "h")


@pytest.mark.flat
def test_typed_commands(pair):
    text = (b'HSET h a 1 b 2\r\nHSET h "with blank" "" c 3\r\nHSETNX h a 9\r\nHDEL h b x\r\nHMGET h a b\r\n'
            b'MULTI\r\nHSET h d 4\r\nRENAME h g\r\nHGETALL g\r\nEXEC\r\nRENAME g h\r\nHGETALL h\r\n')
    assert pair.node.talk(text) == pair.redis.talk(text)


def test_many_fields_and_large_values(pair):
    names = [f"field:{i}" for i in range(1500)]
    large = random.Random(1).randbytes(900000)
    for args in (["HSET", "h", *[part for name in names + names[:70] for part in (name, name * 2)]],
                 ["HMGET", "h", *names[::-3], "none"], ["HSET", "h", "field:7", large], ["HGET", "h", "field:7"],
                 ["HDEL", "h", *names[::2] * 2],
                 ["EXPIRE", "h", "900"], ["RENAME", "h", "g"], ["TTL", "g"], ["HGETALL", "g"]):
        both_same(pair, *args)
    both_same(pair, "HDEL", "g", "field:7")  # a call that meets the large value leaves the rest to the next cursor
    both_same(pair, "HSCAN", "g", "0", "MATCH", "*1299", "COUNT", "9999")
    both_same(pair, "HDEL", "g", *names)
    both_same(pair, "EXISTS", "g")


def test_a_hash_grows_beyond_the_largest_flat_value(pair):
    most = (1 << 20) - len(b"$1\r\nf\r\n$1048557\r\n\r\n")
    for args in (["HSET", "h", "f", b"w" * (most + 1)], ["HSET", "h", "", ""], ["HINCRBY", "h", "n", "1"]):
        for command in (["DEL", "h"], ["HSET", "h", "f", b"v" * most], args, ["HLEN", "h"], ["HGET", "h", "f"]):
            both_same(pair, *command)


@pytest.mark.timed
def test_the_largest_hash_does_not_take_quadratic_time(pair):
    """Comparing each name with each field would take minutes."""
    names = [f"{i:04x}" for i in range(65000)]
    begin = time.monotonic()
    for added in (65000, 0):
        assert pair.node.ask("HSET", "h", *[part for name in names for part in (name, "")]) == b":%d\r\n" % added
    pair.node.socket.sendall(resp_ends.command("HMGET", "h", *names))
    assert pair.node.bytes(8 + 6 * 65000) == b"*65000\r\n" + b"$0\r\n\r\n" * 65000
    assert pair.node.ask("HDEL", "h", *names) == b":65000\r\n"
    assert time.monotonic() - begin < 20


def test_scan_distinguishes_hashes_from_strings(pair):
    for i in range(40):
        both_same(pair, *(["HSET", f"k{i}", "f", "v"] if i % 3 else ["SET", f"k{i}", "v"]))
    for options in ((), ("TYPE", "hash"), ("TYPE", "STRING"), ("TYPE", "list")):
        assert scan(pair.node, *options)[0] == scan(pair.redis, *options)[0]


def test_a_write_that_changes_nothing_is_no_change_for_watch(pair):
    both_same(pair, "HSET", "h", "f", "v")
    for args in (["HDEL", "h", "none"], ["HSETNX", "h", "f", "w"], ["HSET", "h", "f", "v"]):
        commands = [["WATCH", "h"], args, ["MULTI"], ["HINCRBY", "h", "n", "1"], ["EXEC"]]
        assert pair.node.ask_all(commands) == pair.redis.ask_all(commands)


def test_rename_loses_no_concurrent_write(pair):
    other = resp_ends.End(pair.node_address)
    for i in range(100):
        pair.node.ask("SET", f"old{i}", "0")
        other.socket.sendall(resp_ends.command("INCR", f"old{i}") * 3)
        assert pair.node.ask("RENAME", f"old{i}", f"new{i}") == b"+OK\r\n"
        assert all(other.reply().startswith(b":") for _ in range(3))
        assert sum(int(value or 0) for value in resp_ends.tree(other.ask("MGET", f"old{i}", f"new{i}"))[0]) == 3


SET_IFEQ = """local old = redis.call('get', KEYS[1])
local done = old == ARGV[2] and redis.call('set', KEYS[1], ARGV[1], unpack(ARGV, 3))
if ARGV[3] == 'GET' then return old end return done"""
DELIFEQ = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"


def test_ifeq_in_random_order(pair):
    pick, values = random.Random(7).choice, [b"", b"one", b"large" * 4000]
    for _ in range(300):
        key, new, old = pick("abc"), pick(values), pick(values)
        both_same(pair, *pick([["SET", key, pick(values), "EX", "5000"]] * 3 + [["HSET", key, "f", "v"], ["DEL", key]]))
        options = pick([[], ["GET"]]) + pick([[], ["KEEPTTL"], ["EX", "90000"]])
        ours, theirs = pick([(["SET", key, new, "IFEQ", old, *options], [SET_IFEQ, 1, key, new, old, *options]),
                             (["DELIFEQ", key, old], [DELIFEQ, 1, key, old])])
        assert pair.node.ask(*ours) == re.sub(rb" script: .*", b"\r", pair.redis.ask("EVAL", *theirs)), ours
        both_same(pair, "GET", key)
        both_same(pair, "TTL", key)
    for options in (["IFEQ"], ["NX", "IFEQ", "x"], ["IFEQ", "x", "XX"], ["IFEQ", "x", "IFEQ", "x"]):
        assert pair.node.ask("SET", "a", "v", *options) == b"-ERR syntax error\r\n"


def test_a_node_is_its_own_shard(pair):
    if resp_ends.replicas:
        pytest.skip("one leader answers CLUSTER as a standalone Redis does")
    assert re.fullmatch(rb"\$40\r\n[0-9a-f]{40}\r\n", pair.node.ask("CLUSTER", "MYSHARDID"))
