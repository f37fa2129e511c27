"""Compares HyperLogLogs, places, SORT and LCS with Redis at larger sizes than the random conversations have."""
import math

import pytest

import resp_ends
from collection_commands import split_array
from test_resp_collections import fresh, pair, source_of  # noqa: F401
from test_resp_collections import same as same_in

pytestmark = pytest.mark.redis_7_4
DAMAGED = b"-INVALIDOBJ Corrupted HLL object detected\r\n"
FOREIGN = b"-WRONGTYPE Key is not a valid HyperLogLog string value.\r\n"
SPARSE, DENSE = (b"HYLL%c\0\0\0" % encoding + bytes(7) + b"\x80" for encoding in (1, 0))


@pytest.fixture
def ends(pair):  # noqa: F811
    return pair


@pytest.fixture
def same(ends):
    return lambda *commands: same_in(ends, *commands)


def value_at(end, key):
    return end.ask("GET", key).partition(b"\r\n")[2][:-2]


# --- HyperLogLogs ---------------------------------------------------------------------------------------------------

def test_hyperloglogs_move_both_ways_with_equal_counts(ends, same, request):
    source, encodings = source_of(request).random, set()
    for count in (0, 1, 9, 300, 1000, 400, 3000, 20000):
        elements = [source.randbytes(source.randrange(10)).hex()[source.randrange(2):] for _ in range(count)]
        same(["PFADD", "{t}a", *elements], ["PFADD", "{t}b", *elements[::3], count])
        for _ in range(2):  # the second time, Redis' value has its count
            theirs, ours = value_at(ends.redis, "{t}a"), value_at(ends.node, "{t}a")
            encodings |= {(theirs[4], ours[4])}
            ends.node.ask("SET", "{t}moved", theirs)
            ends.redis.ask("SET", "{t}moved", ours)
            own, moved = same(["PFCOUNT", "{t}a"], ["PFCOUNT", "{t}moved"])
            assert own == moved
        same(["PFADD", "{t}moved", "one more", *elements[:9]], ["PFCOUNT", "{t}moved"], ["PFCOUNT", "{t}moved", "{t}b"],
             ["DEL", "{t}sum"], ["PFMERGE", "{t}sum", "{t}b", "{t}moved"], ["PFCOUNT", "{t}sum"])
        ends.redis.ask("SET", "{t}sum", value_at(ends.node, "{t}sum"))
        same(["PFCOUNT", "{t}sum"])
    assert encodings >= {(0, 0), (1, 1)}


def test_counts_of_billions_are_equal(ends, same, request):
    source = source_of(request).random
    for least in (3, 12, 25, 40):
        ranks = [min(51, least + int(-math.log2(1 - source.random()))) for _ in range(1 << 14)]
        ranks[0] = 51
        ends.both("SET", "k", DENSE + sum(rank << 6 * i for i, rank in enumerate(ranks)).to_bytes(12288, "little"))
        assert int(same(["PFCOUNT", "k"])[0][1:]) > 1 << 14 + least - 1


def test_a_hyperloglog_keeps_its_expiry(same):
    same(["PFADD", "{t}a"], ["EXPIREAT", "{t}a", 4000000000], ["PFADD", "{t}a", 1], ["PFMERGE", "{t}a", "{t}none"],
         ["EXPIRETIME", "{t}a"], ["TYPE", "{t}a"], ["PFCOUNT", "{t}a"])


@pytest.mark.parametrize("value, error", [
    (SPARSE, DAMAGED), (SPARSE + b"\x7f", DAMAGED), (SPARSE + b"\x7f\xfe", DAMAGED),
    (SPARSE + b"\x7f\xff\x80", DAMAGED),
    (SPARSE + b"\x7f\xfe\x83", DAMAGED), (SPARSE + b"\x7f\xff" * 140000, DAMAGED), (SPARSE[:15], FOREIGN),
    (b"HYLX" + SPARSE[4:] + b"\x7f\xff", FOREIGN), (b"HYLL\x02" + SPARSE[5:] + b"\x7f\xff", FOREIGN),
    (DENSE + bytes(12287), FOREIGN), (DENSE + bytes(12289), FOREIGN)], ids=range(11))
def test_a_damaged_hyperloglog_is_an_error_and_stays(ends, value, error):
    ends.node.ask("SET", "{t}bad", value)
    commands = [["PFCOUNT", "{t}bad"], ["PFADD", "{t}bad", "x"], ["PFCOUNT", "{t}none", "{t}bad"],
                ["PFMERGE", "{t}sum", "{t}bad"], ["PFMERGE", "{t}bad"], ["EXISTS", "{t}sum"]]
    assert ends.node.ask_all(commands) == [error] * 5 + [b":0\r\n"]
    assert value_at(ends.node, "{t}bad") == value


def test_registers_that_no_element_can_cause_are_damage(ends):
    ends.node.ask("SET", "{t}bad", DENSE + b"\x3f" + bytes(12287))
    assert ends.node.ask_all([["PFCOUNT", "{t}bad"], ["PFCOUNT", "{t}bad", "{t}none"]]) == [DAMAGED] * 2


# --- places ---------------------------------------------------------------------------------------------------------

def test_searches_among_many_places(same, request):
    source = source_of(request).random
    places = [(source.uniform(-180, 180), source.uniform(-60, 60), f"p{i}") for i in range(4000)]
    same(["GEOADD", "{t}g", *[word for place in places for word in place]], ["ZRANGE", "{t}g", 0, -1, "WITHSCORES"],
         *[[name, "{t}g", *[place[2] for place in places[:500]]] for name in ("GEOPOS", "GEOHASH")])
    for _ in range(40):
        size = source.uniform(1, 1500)
        shape = source.choice([["BYRADIUS", size, "km"], ["BYBOX", size, source.uniform(1, 1500), "km"]])
        area = ["FROMMEMBER", source.choice(places)[2], *shape]
        same(["GEOSEARCH", "{t}g", *area, "ASC", "WITHDIST", "WITHCOORD"], ["GEOSEARCHSTORE", "{t}d", "{t}g", *area,
             "STOREDIST"], ["ZRANGE", "{t}d", 0, -1, "WITHSCORES"], ["GEOSEARCH", "{t}g", *area, "COUNT", "3", "desc"])


def test_the_ends_of_the_map(ends, same):
    corners = [(east, north, f"{east} {north}") for east in (-180, 0, 180) for north in (-85.05112878, 0, 85.05112878)]
    same(["GEOADD", "g", *[word for place in corners for word in place]], ["ZRANGE", "g", 0, -1, "WITHSCORES"],
         *[[name, "g", *[place[2] for place in corners]] for name in ("GEOPOS", "GEOHASH")],
         ["GEODIST", "g", "0 0", "180 0"], ["GEODIST", "g", "-180 0", "180 0"])
    for east, north, name in corners:  # Redis misses those at the upper ends
        assert name in resp_ends.tree(ends.node.ask("GEORADIUS", "g", east, north, 1, "m"))[0]
    assert len(split_array(ends.node.ask("GEORADIUS", "g", 1, 1, "inf", "m"))[1]) == 9
    assert len(split_array(ends.node.ask("GEORADIUS", "g", 1, 1, "inf", "m", "COUNT", 2, "ANY"))[1]) == 2


# --- SORT and LCS ---------------------------------------------------------------------------------------------------

def test_large_sorts(same, request):
    source = source_of(request).random
    numbers = [source.randrange(-2000, 2000) for _ in range(5000)]
    same(["RPUSH", "{t}l", *numbers], ["SADD", "{t}s", *numbers], ["ZADD", "{t}z", *numbers],
         *[["HSET", f"{{t}}o{number}", "w", source.random(), "pad", "x" * 20000 * (number % 100 == 0)]
           for number in numbers[:900]],
         *[["SET", f"{{t}}n{number}", f"text {number * 7919 % 10007}"] for number in set(numbers)])
    for key in "{t}l", "{t}s":
        same(["SORT", key], ["SORT_RO", key, "ALPHA", "DESC", "LIMIT", 100, 900], ["SORT", key, "BY", "{t}n*", "ALPHA"],
             ["SORT", key, "BY", "{t}o*->w", "GET", "#", "GET", "{t}o*->w", "STORE", key + "2"],
             ["LRANGE", key + "2", 0, -1])
    same(*[["SORT", key, "BY", "none", order, "LIMIT", 7, 700]
           for key in ("{t}l", "{t}z") for order in ("ASC", "DESC")],
         ["EVAL", "return redis.call('sort', KEYS[1], 'by', 'none')", 1, "{t}s"],
         ["SORT", "{t}l", "LIMIT", 0, 3, *["GET", "{t}n*"] * 50, "STORE", "{t}l"], ["LRANGE", "{t}l", 0, -1])


def test_keys_that_options_name(ends, same, request):
    many = ["GET", "store"] * 50
    same(*[["COMMAND", "GETKEYS", *words] for words in (
        ["SORT", "a"], ["SORT", "a", "STORE"], ["SORT", "a", "STORE", "b", "ALPHA", "STORE", "c"], ["SORT", "a", *many],
        ["SORT", "a", *many, "STORE", "b"], ["SORT", "a", "LIMIT", "store", "b", "BY", "store", "DESC"],
        ["GEORADIUS", "a", 1, 1, 1, "m", "STOREDIST", "b"], ["GEORADIUSBYMEMBER", "a", "store", 1, "m", "ASC"],
        ["GEORADIUSBYMEMBER", "a", "m", 1, "m", "STORE", "b"])])
    if request.config.getoption("--target"):  # it may have one writer or several
        return
    same(["RPUSH", "{t}l", 2, 1], ["SET", "w1", 5])
    replies = ends.node.ask_all([["SORT", "{t}l", "STORE", "other"], ["SORT", "{t}l", *many, "STORE", "other"],
                                 ["SORT", "{t}l", "BY", "w*"], ["SORT", "{t}l", "GET", "w*{t}"]])
    expected = [b"-CROSSSLOT"] * 2 + [b"-ERR BY option of SORT denied", b"-ERR GET option of SORT denied"]
    assert all(map(bytes.startswith, replies, expected if ends.nodes > 1 else [b":2", b":100", b"*2", b"*2"])), replies


def test_long_subsequences(ends, same, request):
    source = source_of(request).random
    for one, other in (63, 64), (65, 128), (1, 3000), (3000, 1), (1000, 1500):
        letters = source.choice(["ab", "acgt", "abcdefghijklmnopqrstuvwxyz"])
        same(["MSET", "{t}a", "".join(source.choices(letters, k=one)), "{t}b",
              "".join(source.choices(letters, k=other))],
             *[["LCS", "{t}a", "{t}b", *words] for words in ([], ["LEN"], ["IDX", "WITHMATCHLEN"],
                                                             ["IDX", "MINMATCHLEN", 3])])
    same(["SETRANGE", "{t}a", 2 << 20, "end"], ["SET", "{t}b", "blend"], ["LCS", "{t}b", "{t}a", "IDX"])
    assert b"product of their lengths" in ends.node.ask("LCS", "{t}a", "{t}a", "LEN")
