"""Compares the elements of collections around 1 MiB and at 64 MiB with Valkey, also through a cluster."""
import os
import random

import pytest

from beside_valkey import CALL, pair, started  # noqa: F401
from large_strings import MIB, MOST, PAGE, Error, brief, noise

HASHES, LISTS, SORTED_SETS = ["{t}h", "{t}i"], ["{t}l", "{t}m"], ["{t}y", "{t}z"]
SETS, STREAMS = ["{t}s", "{t}t"], ["{t}w", "{t}x"]
STEM = MIB - 1024 - 13  # the shortest member with overflow pages
NOISE = noise(4 * MIB)
FIELDS = [b"a", b"", NOISE[:MIB - 500], NOISE[:MIB + 1]]
FAR = 1 << 42
LISTING = """local all, result = redis.call('hgetall', KEYS[1]), {}
for i = 1, #all, 2 do result[#result + 1] = redis.sha1hex(all[i]) .. redis.sha1hex(all[i + 1]) end
table.sort(result) return result"""


class Commands:
    """Lengths lie around the longest element of a leaf, around 1 MiB, and around the ends of pages."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        sizes = [base + self.random.randint(-30, 2) for base in (MIB - 1024, MIB - 1024, MIB, MIB, MIB // 2)]
        sizes += [129 * PAGE + self.random.randint(-1, 1), 2 * MIB, 0, 5, 12, 9000]
        self.values = [NOISE[start:start + size] for size in sizes for start in (0, 1)] + [b"7", b"h"]

    def next(self):
        choose = self.random.choice
        (key, other), (one, two) = self.random.sample(HASHES, 2), self.random.sample(LISTS, 2)
        field, value, more = choose(FIELDS), choose(self.values), choose(self.values)
        index, stop, end = self.random.randint(-3, 3), self.random.randint(-3, 3), choose(["LEFT", "RIGHT"])
        return choose([
            *[[choose(["HSET", "HSET", "HMSET"]), key, field, value, choose(FIELDS), more]] * 2,
            ["HSETNX", key, field, value], ["HSETEX", key, "PXAT", FAR, "FIELDS", 1, field, value],
            *[[choose(["HGET", "HGET", "HSTRLEN", "HEXISTS", "HDEL"]), key, field]] * 3,
            ["HMGET", key, *self.random.choices([*FIELDS, "none"], k=3)],
            choose([["HGETDEL", key, "FIELDS", 1, field], ["HGETEX", key, "PXAT", FAR, "FIELDS", 2, field, "a"],
                    ["HPERSIST", key, "FIELDS", 1, field], ["HPEXPIREAT", key, choose([1, FAR]), "FIELDS", 1, field]]),
            [choose(["HINCRBY", "HINCRBYFLOAT"]), key, field, 1],
            choose([["COPY", key, other, "REPLACE"], ["COPY", one, two, "REPLACE"], ["RENAME", key, other]]),
            *[[choose(["LPUSH", "RPUSH", "RPUSHX"]), one, value, *choose([[], [more]])]] * 2,
            [choose(["LPOP", "RPOP"]), one, *choose([[], [], [2]])], ["LINDEX", one, index],
            ["LSET", one, index, value], ["LRANGE", one, index, stop], ["LTRIM", one, index, stop],
            choose([["LINSERT", one, "AFTER", value, more], ["LREM", one, index, value], ["LPOS", one, value]]),
            ["LMOVE", one, choose(LISTS), end, "LEFT"], ["LMPOP", 2, one, two, end, "COUNT", 2],
            choose([["SORT", one, "ALPHA", "STORE", two],
                    ["SORT", one, "BY", "nosort", "GET", "{t}*->a", "GET", "#"]])])


class SortedSetCommands:
    """The large members begin alike."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        sizes = [STEM, STEM + 1, MIB - 30, MIB, MIB + 1, 129 * PAGE, 2 * MIB]
        self.members = [NOISE[:size - 1] + bytes([self.random.randrange(256)]) for size in sizes]
        self.members += [NOISE[:4096], NOISE[:300_000], NOISE[:STEM - 1], NOISE[3:15], b"", b"m"]

    def next(self):
        choose = self.random.choice
        key, other = self.random.sample(SORTED_SETS, 2)
        member, more = self.random.choices(self.members, k=2)
        score, index, stop = choose([1, 1, 2.5, "-inf"]), self.random.randint(-3, 3), self.random.randint(-3, 3)
        absent, scores = choose([member + b"x", member[:-1] + b"?", member[:STEM]]), choose([[], ["WITHSCORES"]])
        return choose([
            *[["ZADD", key, *choose([[], ["CH"], ["GT"]]), score, member, choose([1, 7]), more]] * 4,
            ["ZINCRBY", key, 1, member], ["ZREM", key, member, absent], ["ZMSCORE", key, member, absent, more],
            [choose(["ZSCORE", "ZRANK", "ZREVRANK"]), key, choose([member, member, absent])],
            ["ZRANGE", key, index, stop, *choose([[], ["REV"]]), *scores], ["ZRANGEBYSCORE", key, score, 3, *scores],
            choose([["ZPOPMIN", key], ["ZPOPMAX", key, 2], ["ZMPOP", 2, key, other, "MIN"]]),
            choose([["ZREMRANGEBYRANK", key, index, stop], ["ZREMRANGEBYSCORE", key, score, 1]]),
            choose([["ZUNIONSTORE", key, 2, key, other], ["ZINTER", 2, key, other, *scores], ["ZDIFF", 2, key, other]]),
            choose([["COPY", key, other, "REPLACE"], ["ZRANGESTORE", other, key, index, -1],
                    ["SORT", key, "BY", "nosort", "LIMIT", 1, 2]])])


class SetCommands(SortedSetCommands):
    def next(self):
        choose = self.random.choice
        (key, other), (member, more) = self.random.sample(SETS, 2), self.random.choices(self.members, k=2)
        return choose([
            *[["SADD", key, member, more]] * 3, ["SREM", key, member, more + b"x"], ["SMOVE", key, other, member],
            ["SISMEMBER", key, member], ["SMISMEMBER", key, member, member[:-1], more], ["COPY", key, other, "REPLACE"],
            [choose(["SUNIONSTORE", "SINTERSTORE", "SDIFFSTORE"]), key, key, other], ["SINTERCARD", 2, key, other]])


class StreamCommands(Commands):
    last = 0

    def next(self):
        choose = self.random.choice
        (key, other), (value, more) = self.random.sample(STREAMS, 2), self.random.choices(self.values, k=2)
        self.last += 1
        some, count = self.random.randint(max(self.last - 12, 1), self.last), self.random.randint(1, 3)
        return choose([
            *[["XADD", key, "MAXLEN", 5, self.last, *choose([["f", value], [value, "v", "g", more]])]] * 5,
            ["XRANGE", key, some, "+", "COUNT", count], ["XREVRANGE", key, "+", "-", "COUNT", count],
            ["XDEL", key, some, some + 1], ["XTRIM", key, "MINID", some], ["COPY", key, other, "REPLACE"],
            ["XREAD", "COUNT", count, "STREAMS", key, other, some, 0], ["XGROUP", "CREATE", key, "g", 0, "MKSTREAM"],
            ["XREADGROUP", "GROUP", "g", "c", "COUNT", count, "STREAMS", key, choose([">", 0])],
            ["XAUTOCLAIM", key, "g", "d", 0, 0, "COUNT", count]])


def check_set(pair, key):  # noqa: F811
    link, members = next(pair.turns), sorted(pair.valkey.ask("SMEMBERS", key))
    cursor, found = 0, []
    while cursor != b"0":
        cursor, part = link.ask("SSCAN", key, cursor)
        found += part
    assert brief(sorted(found)) == brief(sorted(link.ask("SMEMBERS", key))) == brief(members)
    for count in 2, 20:
        drawn = link.ask("SRANDMEMBER", key, count)
        assert set(drawn) <= set(members) and len(set(drawn)) == min(count, len(members))
    popped = link.ask("SPOP", key, 2)
    assert not popped or pair.valkey.ask("SREM", key, *popped) == min(2, len(members))


def check_sorted_set(pair, key):  # noqa: F811
    link, members = next(pair.turns), pair.same(["ZRANGE", key, 0, -1], ["ZRANGE", key, 0, -1, "WITHSCORES"])[0]
    cursor, found = 0, []
    while cursor != b"0":
        cursor, part = link.ask("ZSCAN", key, cursor)
        found += part[::2]
    assert brief(sorted(found)) == brief(sorted(members))
    for count in 2, -2, 20:
        drawn = link.ask("ZRANDMEMBER", key, count)
        assert set(drawn) <= set(members) and len(drawn) == (min(count, len(members)) if count > 0 else 2 * bool(found))


def check_hash(pair, key):  # noqa: F811
    """The order of fields differs, and each command has its own way to them."""
    flat = pair.valkey.ask("HGETALL", key)
    fields, link = dict(zip(flat[::2], flat[1::2])), next(pair.turns)
    every, names, values = link.ask_all([["HGETALL", key], ["HKEYS", key], ["HVALS", key]])
    assert names == every[::2] and brief(values) == brief(every[1::2]) and len(names) == len(fields)
    assert all(fields[name] == value for name, value in zip(names, values))
    assert brief(link.ask_all([["MULTI"], ["HGETALL", key], ["HKEYS", key], ["EXEC"]])[3]) == brief([every, names])
    for options, expected in (([], every), (["NOVALUES"], names), (["MATCH", "a"], [b"a", fields.get(b"a")])):
        cursor, found = 0, []
        while cursor != b"0":
            cursor, part = link.ask("HSCAN", key, cursor, *options)
            found += part
        assert brief(found) == brief(expected if None not in expected else [])
    drawn = link.ask("HRANDFIELD", key, -2, "WITHVALUES")
    drawn = sum(drawn, []) if drawn and isinstance(drawn[0], list) else drawn
    assert len(drawn) == 4 * bool(fields) and all(fields[name] == value for name, value in zip(drawn[::2], drawn[1::2]))
    pair.same(["EVAL", LISTING, 1, key], ["HPEXPIRETIME", key, "FIELDS", len(FIELDS), *FIELDS])


@pytest.mark.parametrize("form", ["alone", "pipeline", "transaction", "script"])
@pytest.mark.parametrize("kind", [Commands, SortedSetCommands, SetCommands, StreamCommands])
def test_random_commands_around_1_mib(pair, kind, form):  # noqa: F811
    source = kind(f"{os.environ['TEST_SEED']} {form}")
    pair.everywhere("SELECT", source.random.choice([0, 3]))
    pair.everywhere("HELLO", source.random.choice([2, 3]))
    for turn in range(20):
        pair.same_as(form, [source.next() for _ in range(6)])
        if kind is SortedSetCommands:
            check_sorted_set(pair, SORTED_SETS[turn % 2])
        elif kind is SetCommands:
            check_set(pair, SETS[turn % 2])
        elif kind is StreamCommands:
            pair.same(["XRANGE", STREAMS[turn % 2], "-", "+"])
        else:
            pair.same(["LRANGE", LISTS[turn % 2], 0, -1], ["LTRIM", LISTS[turn % 2], 0, 5])
        if kind is Commands and turn % 3 == 0:
            check_hash(pair, HASHES[turn % 2])


@pytest.mark.long
def test_elements_of_64_mib(pair):  # noqa: F811
    value, (key, _), (one, two) = noise(MOST), HASHES, LISTS
    for _ in set(pair.links):
        replies = pair.same(["HSET", key, "small", 1, "f", value], ["HGET", key, "f"], ["HSTRLEN", key, "f"],
                            ["HMGET", key, "f", "none", "f", "small"], ["HSET", key, "f", value[::-1]])
        assert replies[1] == value and replies[2] == MOST
        pair.same(["RPUSH", one, "first", value], ["LINDEX", one, 1], ["LPOS", one, value], ["LRANGE", one, 0, -1],
                  ["BLMOVE", one, two, "RIGHT", "LEFT", 1], ["BRPOP", two, 1], ["HGETDEL", key, "FIELDS", 1, "f"])
        pair.same(["ZADD", "{t}z", 2, value, 1, "first"], ["ZRANK", "{t}z", value], ["ZINCRBY", "{t}z", 1, value],
                  ["ZRANGE", "{t}z", 0, -1, "WITHSCORES"], ["BZPOPMAX", "{t}z", 1])
        pair.same(["SADD", "s", value], ["SMEMBERS", "s"], ["SPOP", "s"], ["HSET", "h", value, "v"],
                  ["HGETALL", "h"], ["HGET", "h", value], ["HDEL", "h", value])
        pair.same(["XADD", "x", 1, "f", value], ["XRANGE", "x", "-", "+"], ["XGROUP", "CREATE", "x", "g", 0],
                  ["XREADGROUP", "GROUP", "g", "c", "BLOCK", 1000, "STREAMS", "x", ">"], ["DEL", "x"])
    pair.same(["MULTI"], ["LPUSH", one, value], ["LPOP", one], ["EXEC"])
    pair.same(["EVAL", "return redis.call('hset', KEYS[1], 'f', ARGV[1])", 1, key, value],
              ["EVAL", "return redis.call('hget', KEYS[1], 'f')", 1, key], ["RENAME", key, "elsewhere"],
              ["HGET", "elsewhere", "f"])
    for link in pair.links:
        for words in (["HSET", "elsewhere", "f", value + b"x"], ["RPUSH", one, value + b"x"],
                      ["ZADD", "{t}z", 1, value + b"x"], ["SADD", "s", value + b"x"], ["HSET", "h", value + b"x", 1],
                      ["XADD", "x", "*", "f", value + b"x"]):
            assert isinstance(reply := link.ask(*words), Error) and "64 MiB" in reply
    pair.same(["HGET", "elsewhere", "f"], ["LRANGE", one, 0, -1])


@pytest.mark.parametrize("size", [MIB - 1030, 3 * MIB, pytest.param(MOST, marks=pytest.mark.long)])
def test_each_restores_the_payloads_of_the_other(pair, size):  # noqa: F811
    """Valkey compresses the second value."""
    link = pair.links[0]
    for value in noise(size), noise(size // 64) + bytes(size - size // 64):
        pair.same(["FLUSHALL"], ["HSET", "plain", "f", value, "g", "small"], ["RPUSH", "list", "a", value, "z"],
                  ["HSETEX", "dated", "PXAT", FAR, "FIELDS", 2, "f", value, "g", "small"],
                  ["ZADD", "sorted", 0.1, value, 0, "a", 1, "z"], ["SADD", "set", value],
                  ["HSETEX", "named", "PXAT", FAR, "FIELDS", 2, value, "v", "g", "small"],
                  *[["XADD", "stream", i + 1, "f", text, "g", ""] for i, text in enumerate([b"a", value, b"z"])])
        for key in "plain", "dated", "list", "sorted", "set", "named", "stream":
            ours, theirs = link.ask("SLIPRING.DUMP", key, 80), pair.valkey.ask("DUMP", key)
            assert link.ask("RESTORE", key, 0, theirs, "REPLACE") == "OK"
            assert pair.valkey.ask("RESTORE", key, 0, ours, "REPLACE") == "OK"
        pair.same(["HMGET", "plain", "f", "g"], ["HMGET", "dated", "f", "g"], ["LRANGE", "list", 0, -1],
                  ["HPEXPIRETIME", "dated", "FIELDS", 2, "f", "g"], ["ZRANGE", "sorted", 0, -1, "WITHSCORES"])
        pair.same(["SMEMBERS", "set"], ["HGET", "named", value], ["HPEXPIRETIME", "named", "FIELDS", 1, value],
                  ["XADD", "stream", 4, "f", 1], ["XRANGE", "stream", "-", "+"], ["XREVRANGE", "stream", "+", "-"])


def test_a_name_whose_length_has_eight_digits(pair):  # noqa: F811
    name = bytes(11 * MIB)
    pair.same(["HSET", "h", name, "v"], ["HGET", "h", name], ["HMGET", "h", "none", name])


def test_hmget_returns_as_much_as_hgetall(pair):  # noqa: F811
    """The longest list of names exceeds one message, and the longest reply that of a step."""
    names = [f"{i:0600}" for i in range(2500)]
    pair.same(["HSET", "k", *[word for i, name in enumerate(names) for word in (name, NOISE[i:i + 3000])]],
              ["HSET", "k", "large", NOISE[:500_000]])
    for version in 2, 3:
        pair.everywhere("HELLO", version)
        for wanted in names[:1000] + ["none"], names + ["none"]:
            pair.same(["HMGET", "k", *wanted], ["HSET", "k", names[999], version], ["HMGET", "k", *wanted])
            pair.same(["MULTI"], ["HMGET", "k", *wanted], ["EXEC"], ["EVAL", CALL, 1, "k", "HMGET", "k", *wanted])
    assert len(pair.same(["HMGET", "k", *["large"] * 140])[0]) == 140


def test_an_entry_may_be_large_by_the_number_of_its_fields(pair):  # noqa: F811
    link = pair.links[0]
    pair.same(["XADD", "x", 1, *["f", ""] * 150_000], ["XRANGE", "x", "-", "+"])
    assert pair.valkey.ask("RESTORE", "x", 0, link.ask("SLIPRING.DUMP", "x", 80), "REPLACE") == "OK"
    assert link.ask("RESTORE", "x", 0, pair.valkey.ask("DUMP", "x"), "REPLACE") == "OK"
    pair.same(["XRANGE", "x", "-", "+"])


def test_bounds_by_member_fall_within_a_large_one(pair):  # noqa: F811
    member = b"m" * (STEM + 100)
    pair.same(["ZADD", "z", 0, member, 0, member + b"b", 0, member[:STEM - 1], 0, "n"])
    for bound in member[:STEM], member[:-1], member[:-1] + b"z", member, member + b"a", member + b"c":
        pair.same(*[["ZLEXCOUNT", "z", "-", kind + bound] for kind in (b"[", b"(")])


@pytest.mark.parametrize("common", [300_000, 1_200_000])
def test_members_with_equal_scores_may_begin_alike(pair, common):  # noqa: F811
    members = [NOISE[:common] + bytes([i]) + NOISE[:i * 3000] for i in range(24)]
    random.Random(os.environ["TEST_SEED"]).shuffle(members)
    for member in members:
        assert pair.same(["ZADD", "{t}y", 1, member]) == [1]
    pair.same(["ZUNIONSTORE", "{t}z", 1, "{t}y"], ["ZRANGE", "{t}z", 0, -1], ["ZREM", "{t}y", *members[::2]],
              ["ZREMRANGEBYRANK", "{t}y", 2, 6], ["ZRANGE", "{t}y", 0, -1])
