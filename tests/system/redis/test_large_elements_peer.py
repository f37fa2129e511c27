"""Compares elements of hashes, lists and sorted sets around 1 MiB and at 64 MiB with Valkey, also through a cluster."""
import os
import random

import pytest

from beside_valkey import CALL, pair, started  # noqa: F401
from large_strings import MIB, MOST, PAGE, Error, brief, noise

HASHES, LISTS, SORTED_SETS = ["{t}h", "{t}i"], ["{t}l", "{t}m"], ["{t}y", "{t}z"]
STEM = MIB - 1024 - 13  # the shortest member with overflow pages
COMMON = 200 * 1024 - 1  # the longest beginning that members with equal scores may have in common
FIELDS = ["a", "b", "c", ""]
NOISE = noise(4 * MIB)
FAR = 1 << 42
LISTING = """local all, result = redis.call('hgetall', KEYS[1]), {}
for i = 1, #all, 2 do result[#result + 1] = all[i] .. ':' .. redis.sha1hex(all[i + 1]) end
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
    """Some members begin like a large one, as far as that is allowed."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        sizes = [STEM, STEM + 1, MIB - 30, MIB, MIB + 1, 129 * PAGE, 2 * MIB]
        self.members = [NOISE[start:start + size] for start, size in enumerate(sizes)]
        self.members += [NOISE[:COMMON], NOISE[2:COMMON + 2].ljust(STEM - 1), NOISE[3:15], b"", b"m"]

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
@pytest.mark.parametrize("kind", [Commands, SortedSetCommands])
def test_random_commands_around_1_mib(pair, kind, form):  # noqa: F811
    source = kind(f"{os.environ['TEST_SEED']} {form}")
    pair.everywhere("SELECT", source.random.choice([0, 3]))
    pair.everywhere("HELLO", source.random.choice([2, 3]))
    for turn in range(20):
        pair.same_as(form, [source.next() for _ in range(6)])
        if kind is SortedSetCommands:
            check_sorted_set(pair, SORTED_SETS[turn % 2])
            continue
        pair.same(["LRANGE", LISTS[turn % 2], 0, -1], ["LTRIM", LISTS[turn % 2], 0, 5])
        if turn % 3 == 0:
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
    pair.same(["MULTI"], ["LPUSH", one, value], ["LPOP", one], ["EXEC"])
    pair.same(["EVAL", "return redis.call('hset', KEYS[1], 'f', ARGV[1])", 1, key, value],
              ["EVAL", "return redis.call('hget', KEYS[1], 'f')", 1, key], ["RENAME", key, "elsewhere"],
              ["HGET", "elsewhere", "f"])
    for link in pair.links:
        for words in (["HSET", "elsewhere", "f", value + b"x"], ["RPUSH", one, value + b"x"],
                      ["ZADD", "{t}z", 1, value + b"x"]):
            assert isinstance(reply := link.ask(*words), Error) and "64 MiB" in reply
    pair.same(["HGET", "elsewhere", "f"], ["LRANGE", one, 0, -1])


@pytest.mark.parametrize("size", [MIB - 1030, 3 * MIB, pytest.param(MOST, marks=pytest.mark.long)])
def test_each_restores_the_payloads_of_the_other(pair, size):  # noqa: F811
    """Valkey compresses the second value."""
    link = pair.links[0]
    for value in noise(size), noise(size // 64) + bytes(size - size // 64):
        pair.same(["FLUSHALL"], ["HSET", "plain", "f", value, "g", "small"], ["RPUSH", "list", "a", value, "z"],
                  ["HSETEX", "dated", "PXAT", FAR, "FIELDS", 2, "f", value, "g", "small"],
                  ["ZADD", "sorted", 0.1, value, 0, "a", 1, "z"])
        for key in "plain", "dated", "list", "sorted":
            ours, theirs = link.ask("SLIPRING.DUMP", key, 80), pair.valkey.ask("DUMP", key)
            assert link.ask("RESTORE", key, 0, theirs, "REPLACE") == "OK"
            assert pair.valkey.ask("RESTORE", key, 0, ours, "REPLACE") == "OK"
        pair.same(["HMGET", "plain", "f", "g"], ["HMGET", "dated", "f", "g"], ["LRANGE", "list", 0, -1],
                  ["HPEXPIRETIME", "dated", "FIELDS", 2, "f", "g"], ["ZRANGE", "sorted", 0, -1, "WITHSCORES"])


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


def test_names_and_members_keep_their_limit(pair):  # noqa: F811
    name, large = NOISE[:MIB - 1100], NOISE[:2 * MIB]
    pair.same(["HSET", "k", name, large], ["HGETALL", "k"], ["HGET", "k", name], ["HSCAN", "k", 0])
    for link in pair.links:
        for words in (["HSET", "k", large, "v"], ["HSET", "k", NOISE[:MIB], large], ["SADD", "s", large],
                      ["RPUSH", large, "v"]):
            assert isinstance(link.ask(*words), Error), brief(words)
    pair.same(["HGETALL", "k"], ["DBSIZE"])


def test_bounds_by_member_fall_within_a_large_one(pair):  # noqa: F811
    member = b"m" * (STEM + 100)
    pair.same(["ZADD", "z", 0, member, 0, member[:STEM - 1], 0, "n"])
    for bound in member[:STEM], member[:-1], member[:-1] + b"z", member, member + b"a":
        pair.same(*[["ZLEXCOUNT", "z", "-", kind + bound] for kind in (b"[", b"(")])


def test_two_members_with_one_stem_are_refused(pair):  # noqa: F811
    one, other = NOISE[:2 * MIB], NOISE[:2 * MIB - 1] + b"?"
    pair.same(["ZADD", "{t}y", 1, one], ["ZADD", "{t}z", 2, other])
    for link in pair.links:
        for words in (["ZADD", "{t}y", 3, "small", 2, other], ["ZADD", "{t}new", 1, one, 2, other],
                      ["ZUNIONSTORE", "{t}new", 2, "{t}y", "{t}z"]):
            assert "must differ" in link.ask(*words), brief(words)
    pair.same(["ZRANGE", "{t}y", 0, -1], ["EXISTS", "{t}new"],
              ["MULTI"], ["ZREM", "{t}y", one], ["ZADD", "{t}y", 1, other], ["EXEC"], ["ZRANGE", "{t}y", 0, -1])


def test_members_with_equal_scores_may_begin_alike(pair):  # noqa: F811
    members = [NOISE[:COMMON] + bytes([i]) + NOISE[:i * 30000] for i in range(40)]
    random.Random(os.environ["TEST_SEED"]).shuffle(members)
    for member in members:
        assert pair.same(["ZADD", "{t}y", 1, member]) == [1]
    pair.same(["ZUNIONSTORE", "{t}z", 1, "{t}y"], ["ZRANGE", "{t}z", 0, -1], ["ZREM", "{t}y", *members[::2]],
              ["ZRANGE", "{t}y", 0, -1])


def test_members_with_equal_scores_and_a_longer_common_beginning_are_refused(pair):  # noqa: F811
    members = [NOISE[:3 * COMMON] + bytes([i]) for i in range(6)]
    pair.same(["ZADD", "z", *[word for score, member in enumerate(members) for word in (score, member)]])
    for link in pair.links:
        reply = link.ask("ZADD", "z", *[word for member in members for word in (9, member)])
        assert "200 KiB if their scores are equal" in reply
    pair.same(["ZRANGE", "z", 0, -1, "WITHSCORES"])
