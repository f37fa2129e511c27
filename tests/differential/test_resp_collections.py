"""Compares sets, sorted sets, lists, streams and bits with Redis: on a node, and at both nodes of a cluster in turn."""
import collections
import random
import re

import pytest

import resp_ends
from collection_commands import ALL_KEYS, LEX, SKETCHES, CollectionCommands, comparable
from dated_commands import FIELDS
from place_commands import PLACE_KEYS
from test_resp import scan
from test_resp_wrapped import ENDS, open_pair, run_transaction

CALL = "if ARGV[1] == '3' then redis.setresp(3) end return redis.pcall(unpack(ARGV, 2))"
MIB = 1 << 20


@pytest.fixture(scope="module", params=ENDS)
def pair(request):
    made = open_pair(request, resp_ends.Pair)
    # See minus-zero in resp_deviations.py.
    made.redis.ask("CONFIG", "SET", "zset-max-listpack-value", "100")
    yield made
    made.close()


@pytest.fixture(autouse=True)
def fresh(pair):
    pair.renew()
    pair.both("FLUSHALL")


def compare(commands, theirs, ours):
    for i, args in enumerate(commands):
        assert comparable(args, ours[i]) == comparable(args, theirs[i]), (args[:12], commands[max(0, i - 8):i][:99])


def same(pair, *commands):
    commands = [[str(word) for word in args] for args in commands]
    ours = pair.node.ask_all(commands)
    compare(commands, pair.redis.ask_all(commands), ours)
    return ours


def compare_contents(pair):
    reads = (["TYPE"], ["EXPIRETIME"], ["SMEMBERS"], ["ZRANGE", 0, -1, "WITHSCORES"], ["GET"], ["HGETALL"],
             ["LRANGE", 0, -1])
    same(pair, *[[name, "{t}" + key, *args] for key in ALL_KEYS + LEX for name, *args in reads],
         *[["XINFO", "STREAM", "{t}" + key, "FULL", "COUNT", 0] for key in ALL_KEYS],
         ["HPEXPIRETIME", "{t}h1", "FIELDS", len(FIELDS), *FIELDS], ["HLEN", "{t}h1"],
         ["LRANGE", "{t}sorted", 0, -1],
         *[["ZRANGE", key, 0, -1, "WITHSCORES"] for key in (*PLACE_KEYS, "{t}distances")],
         *[["PFCOUNT", key] for key in SKETCHES])


def source_of(request, *words):
    return CollectionCommands(random.Random(f"{request.config.getoption('--seed')} {request.node.name} {words}"))


def name_of(args):
    """As in command.def."""
    return "_".join(args[:2]).upper() if args[0] in ("XGROUP", "XINFO") else args[0]


def is_queued(pair, args):
    name = name_of(args).replace("_", "|") if args[0] in ("XGROUP", "XINFO") else args[0]
    arity = resp_ends.tree(pair.redis.ask("COMMAND", "INFO", name))[0][0][1]
    return len(args) == arity or 0 < -arity <= len(args)


@pytest.mark.parametrize("proto", ("2", "3"))
@pytest.mark.redis_7_4
def test_random_pipelines(pair, request, proto):
    source = source_of(request)
    pair.both("HELLO", proto)
    with open(f"{resp_ends.ROOT}/lib/proto/resp/command.def") as table:
        untested = set(re.findall(r"^RESP_HANDLED\((\w+)", table.read(), re.M))
    untested -= {"SLIPRING_XLOAD", "SLIPRING_HLOAD", "HGETDEL", "HGETEX", "HSETEX"}  # test_resp_field_expiry.py
    untested -= {"SLIPRING_ADOPT", "SLIPRING_FLAGS"}  # test_large_elements.py, test_large_items.py
    untested -= {"HGET", "HMGET", "HEXISTS", "HSTRLEN", "HKEYS", "HVALS", "HSCAN", "MSETNX"}  # test_resp.py
    untested -= {"MSETEX", "DELEX", "DIGEST"}  # test_resp_newer.py
    untested -= {"DUMP", "RESTORE", "RESTORE_ASKING", "SLIPRING_DUMP", "SLIPRING_EXPORT",
                 "SLIPRING_LOAD"}  # see test_rdb.py
    assert len(untested) >= 130
    wanted = request.config.getoption("--conversations")
    for done in range(wanted + 300):
        if done >= wanted and not untested:
            break
        commands = source.batch(source.pick((1, 20, 200)))
        untested -= {name_of(args) for args, reply in zip(commands, same(pair, *commands)) if reply[:1] != b"-"}
        compare_contents(pair)
    assert not untested


@pytest.mark.parametrize("proto", ("2", "3"))
@pytest.mark.redis_7_4
def test_random_transactions(pair, request, proto):
    source = source_of(request)
    pair.both("HELLO", proto)
    for _ in range(15):
        commands = source.batch(source.pick((2, 20, 150)))
        commands = [args for args in commands if is_queued(pair, args)] or [["PING"]]
        if source.random.random() < 0.3:  # in a cluster, this makes it run in passes
            commands += [["SADD", f"other{i}", "m"] for i in range(3)]
        compare(commands, run_transaction(pair.redis, commands), run_transaction(pair.node, commands))
        compare_contents(pair)


def replies_with_long_map(args):
    return args[0] == "XINFO" or ("STREAMS" in args and len(args) - args.index("STREAMS") > 3)


@pytest.mark.parametrize("proto", ("2", "3"))
@pytest.mark.redis_7_4
def test_random_calls_of_scripts(pair, request, proto):
    source = source_of(request)
    pair.both("HELLO", proto)
    for _ in range(8):
        # A map has no order in Lua.
        commands = [args for args in source.batch(100) if proto == "2" or not replies_with_long_map(args)]
        calls = [["EVAL", CALL, 1, "{t}", proto, *args] for args in commands]
        compare(commands, pair.redis.ask_all(calls), pair.node.ask_all(calls))
        compare_contents(pair)


@pytest.mark.redis_7_4
def test_large_collections_in_random_order(pair, request):
    pick = source_of(request).random
    for _ in range(12):
        members = [f"m{pick.randrange(4000)}" for _ in range(pick.choice((1, 70, 3000)))]
        pairs = [word for member in members for word in (pick.randrange(1, 900) / 4, member)]
        low = pick.randrange(200)
        same(pair, ["ZADD", "{t}z", "CH", *pairs], ["SADD", "{t}s", *members],
             ["ZMSCORE", "{t}z", *members[:99]], ["ZRANK", "{t}z", members[0]], ["ZPOPMAX", "{t}z", 70],
             ["ZREMRANGEBYSCORE", "{t}z", low, low + 9], ["ZREM", "{t}z", *members[::3]],
             ["SREM", "{t}s", *members[::2]], ["ZINTERSTORE", "{t}i", 2, "{t}z", "{t}s", "WEIGHTS", 0.1, 0.7],
             ["ZUNION", 2, "{t}i", "{t}z", "WITHSCORES"], ["SMEMBERS", "{t}s"])


def test_commands_of_many_keys(pair):
    keys = [f"{{t}}{i}" for i in range(300)]
    same(pair, *[["SADD", key, "all", key] for key in keys], ["SUNION", *keys], ["SINTERSTORE", "{t}d", *keys],
         ["ZUNION", 300, *keys, "WEIGHTS", *range(300), "WITHSCORES"], ["SINTERCARD", 300, *keys, "LIMIT", 9])


def test_pipelines_that_alternate_with_expire(pair):
    options = ([900], [2000, "GT"], [100, "NX"], [0], [-1, "XX"], ["x"], [900, "none"], [900, "NX", "XX"], [])
    commands = [args for i in range(90) for args in (
        ["SADD", f"k{i % 20}", i], ["EXPIRE", f"k{i % 20}", *options[i % 9]],
        ["PEXPIREAT", f"k{i % 7}", 4000000000000 + i, "GT"])]
    same(pair, *commands, *[[name, f"k{i}"] for i in range(20) for name in ("SMEMBERS", "PERSIST")])


@pytest.mark.flat
def test_typed_commands(pair):
    text = (b'SADD s 1 2\r\nSADD s 3\r\nZADD z 1 "with blank" 2 \'\'\r\nZRANGE z 0 -1\r\nMULTI\r\nSREM s 2\r\n'
            b'SMEMBERS s\r\nEXEC\r\nCLIENT REPLY SKIP\r\nSADD s 4\r\nCLIENT REPLY SKIP\r\nHELLO 3\r\nSMEMBERS s\r\n')
    assert pair.node.talk(text) == pair.redis.talk(text)


@pytest.mark.flat
@pytest.mark.redis_7_4
def test_keys_tell_their_types(pair):
    same(pair, ["SET", "string", 1], ["HSET", "hash", "f", 1], ["SADD", "numbers", 1, 2], ["SADD", "words", "a"],
         ["ZADD", "small", 1, "a"], ["ZADD", "large", *[i // 2 for i in range(400)]], ["SETBIT", "bits", 400, 1],
         ["RPUSH", "list", "a"], ["XADD", "stream", 1, "f", "v"], ["SADD", "long", "w" * 65])
    for key in ("string", "hash", "numbers", "words", "long", "small", "large", "bits", "list", "stream"):
        same(pair, ["TYPE", key], ["OBJECT", "ENCODING", key])
    for name in ("string", "hash", "set", "ZSET", "list", "stream"):
        assert scan(pair.node, "TYPE", name)[0] == scan(pair.redis, "TYPE", name)[0]


def test_getkeys(pair):
    lines = ("zunionstore d 2 a b weights 1 2", "zunion 2 a b withscores", "zmpop 1 a min", "sintercard 2 a b",
             "zdiff 3 a b", "zinter x a", "bitop and d a b", "smove a b m", "copy a b replace",
             "blpop a b 0", "bzpopmin a 1", "blmpop 0 2 a b left", "lmpop 1 a left", "blmove a b left left 0",
             "xread count 1 streams a b 0 0", "xreadgroup group streams c noack streams a >", "xgroup destroy a g")
    same(pair, *[["COMMAND", "GETKEYS", *line.split()] for line in lines])


@pytest.mark.parametrize("name, fill", [("SRANDMEMBER", ["SADD", "k", *"abcdef"]),
                                        ("ZRANDMEMBER", ["ZADD", "k", *"1a2b3c4d5e6f"]),
                                        ("HRANDFIELD", ["HSET", "k", *"a1b2c3d4e5f6"])])
def test_samples_are_random_and_have_the_right_size(pair, name, fill):
    def sample(*args):
        return resp_ends.tree(pair.node.ask(name, "k", *args))[0]

    same(pair, [name, "k"], [name, "k", -3], fill)
    assert {sample() for _ in range(150)} == set("abcdef")
    assert len({frozenset(sample(3)) for _ in range(100)}) > 15
    assert all(len(set(sample(count))) == count for count in range(7) for _ in range(9))
    counts = collections.Counter(sample(-6000))
    assert set(counts) == set("abcdef") and all(800 < count < 1200 for count in counts.values())
    if name != "SRANDMEMBER":
        flat = sample(-20, "WITHSCORES" if name == "ZRANDMEMBER" else "WITHVALUES")
        assert len(flat) == 40 and set(zip(flat[::2], flat[1::2])) <= set(zip("abcdef", "123456"))
    assert re.match(rb"-ERR .*(reply limit of 66 MiB|resp.work_limit)", pair.node.ask(name, "k", -(1 << 61)))


def test_spop_returns_each_member_once(pair):
    members = [str(i) for i in range(200)]
    same(pair, ["SPOP", "k"], ["SPOP", "k", 2], ["SPOP", "k", -1], ["SADD", "k", *members])
    popped = [resp_ends.tree(reply)[0] for reply in pair.node.ask_all([["SPOP", "k"], ["SPOP", "k", 9]] * 20)]
    popped = popped[::2] + [member for some in popped[1::2] for member in some]
    assert popped != members and sorted(popped) == sorted(members) and pair.node.ask("EXISTS", "k") == b":0\r\n"


def fill_large(pair, key, numbers):
    """The key's last letter is its type. Some elements are longer than a page."""
    name, words = {"h": ("HSET", lambda i, text: (text, i)), "s": ("SADD", lambda i, text: (text,)),
                   "z": ("ZADD", lambda i, text: (i % 700 / 4, text)), "l": ("RPUSH", lambda i, text: (text,))}[key[-1]]
    same(pair, *[[name, key, *[word for i in numbers[first:first + 500] for word in words(i, large_member(i))]]
                 for first in range(0, len(numbers), 500)])


def large_member(number):
    return f"{number:0{900 if number % 97 == 0 else 6}}"


@pytest.mark.parametrize("proto", ("2", "3"))
def test_commands_on_thousands_of_elements(pair, request, proto):
    chance = random.Random(request.config.getoption("--seed"))
    pair.both("HELLO", proto)
    for kind in "hszl":
        fill_large(pair, "{t}" + kind, range(4000))
    fill_large(pair, "{t}2s", range(3000, 5000))
    for _ in range(12):
        a, b = sorted(chance.randrange(4000) for _ in "ab")
        some, near = [large_member(chance.randrange(4500)) for _ in range(30)], a + chance.randrange(90)
        for line in (f"HDEL h {' '.join(some[9:])}; HMGET h {' '.join(some)}; HINCRBY h {some[0]} 5; HLEN h",
                     f"SREM s {' '.join(some[9:])}; SMISMEMBER s {' '.join(some)}; SMOVE s {{t}}2s {some[1]}",
                     f"SINTER s {{t}}2s; SDIFFSTORE d {{t}}2s {{t}}s; SMEMBERS d; ZINCRBY z -3.5 {some[2]}",
                     f"ZRANGE z {a} {near} WITHSCORES; ZREVRANK z {some[3]}; ZCOUNT z ({a // 25} {b // 25}",
                     f"ZRANGE z {b // 25} ({a // 25} BYSCORE REV LIMIT 7 50; ZREMRANGEBYRANK z {a} {near}",
                     f"ZPOPMAX z 9; ZRANGESTORE d {{t}}z {a} {b}; ZRANGE d 0 -1; LINDEX l -{a}; LSET l {a // 2} x",
                     f"LINSERT l BEFORE {some[4]} y; LREM l -1 {some[5]}; LPOS l {some[6]}; LRANGE l {a} {near}",
                     "LTRIM l 20 -30; RPOP l 15; LMOVE l {t}l LEFT RIGHT; COPY l {t}d REPLACE; LRANGE d 0 -1"):
            same(pair, *[[name, "{t}" + key, *args] for name, key, *args in map(str.split, line.split(";"))])
    same(pair, ["HGETALL", "{t}h"], ["HVALS", "{t}h"], ["SMEMBERS", "{t}s"], ["ZRANGE", "{t}z", 0, -1, "WITHSCORES"],
         ["LRANGE", "{t}l", 0, -1], *[["OBJECT", "ENCODING", "{t}" + kind] for kind in "szl"])


@pytest.mark.parametrize("kind", "hsz")
def test_a_cursor_returns_what_stays_in_short_pages(pair, kind):
    key, cursor, found, calls = "{t}" + kind, 0, [], 0
    fill_large(pair, key, range(3000))
    while cursor != "0":
        cursor, page = resp_ends.tree(pair.node.ask(kind + "SCAN", key, cursor, "COUNT", 50))[0]
        found += page[::1 if kind == "s" else 2]
        assert len(page) <= 110
        calls += 1
        fill_large(pair, key, range(3000 + 20 * calls, 3020 + 20 * calls))
        same(pair, [kind.upper() + ("DEL" if kind == "h" else "REM"), key, large_member(2000 + calls)])
    assert len(found) == len(set(found)) and set(found) >= set(map(large_member, range(2000))) and calls < 120


def test_the_most_elements_stay_within_the_work_limit(pair):
    count = (MIB - 64) // 12
    fill = ["RPUSH", "k", *[""] * count]
    for args, length in ((["LREM", "k", 0, ""], 0), (["LTRIM", "k", 1, 1], 1),
                         (["LINSERT", "k", "AFTER", "a", ""], count)):
        replies = pair.node.ask_all([["DEL", "k"], fill, args, ["LLEN", "k"]])
        assert replies[1] == b":%d\r\n" % count and replies[2][:1] != b"-" and replies[3] == b":%d\r\n" % length


@pytest.mark.flat
def test_tens_of_thousands_of_members_stay_within_the_work_limit(pair):
    members = [i.to_bytes(3, "big") for i in range((MIB - 64) // 15)]
    count = b":%d\r\n" % len(members)
    assert pair.node.ask_all([["SADD", "{t}k", *members], ["SUNIONSTORE", "{t}j", "{t}k"],
                              ["SREM", "{t}k", *members[:20000]]]) == [count, count, b":20000\r\n"]
    pair.node.socket.sendall(resp_ends.command("SPOP", "{t}j", 10000))
    assert pair.node.line() == b"*10000"


def test_other_limits_are_named(pair):
    for args, error in ((["SSCAN", "k", 0, "MATCH", "b" * (MIB + 1)], b"-ERR string exceeds maximum allowed size: 1 M"),
                        (["SETBIT", "k", 512 * MIB, 1], b"-ERR bit offset is out of range: a string has at most 64"),
                        (["BITFIELD", "k", "SET", "u2", 512 * MIB - 1, 1], b"-ERR bit offset is out of range: a "),
                        (["SUNION", "k", "k" * 8193], b"-ERR key is longer"),
                        (["RENAMENX", "{t}a", "{t}" + "k" * 8190], b"-ERR key is longer")):
        pair.node.ask("SET", "{t}a", "v")
        assert pair.node.ask(*args).startswith(error), args[0]
        assert pair.node.ask("EXISTS", "k", "{t}a") == b":1\r\n"
    same(pair, ["SETBIT", "k", 8 * MIB - 1, 1], ["BITPOS", "k", 1], ["BITCOUNT", "k"], ["STRLEN", "k"])
    same(pair, ["HSET", "h", "f", "v" * (MIB - 30)], ["HINCRBYFLOAT", "h", "g", "1.25"], ["HMGET", "h", "f", "g"])


def test_keys_of_several_slots(pair, request):
    if request.config.getoption("--target") and not resp_ends.replicas:
        pytest.skip("the target may have one writer or several")
    commands = [["SUNION", "a", "b"], ["ZUNIONSTORE", "a", 1, "b"], ["ZMPOP", 2, "a", "b", "MIN"], ["COPY", "a", "b"],
                ["SMOVE", "a", "b", "m"], ["BITOP", "NOT", "a", "b"], ["RENAMENX", "a", "b"],
                ["BLMPOP", 0.001, 2, "a", "b", "LEFT"], ["RPOPLPUSH", "a", "b"]]
    if pair.nodes == 1:
        same(pair, *commands)
    else:
        assert all(re.match(rb"-CROSSSLOT .* hash tag", reply) for reply in pair.node.ask_all(commands))


CHANGES = """SADD s new; SADD s a; SREM s a; SREM s none; SPOP s 9; SPOP s 0; SMOVE s d a; SMOVE s d none; SMOVE s s a
SUNIONSTORE d s; SINTERSTORE s s none; ZADD z 1 a; ZADD z 2 a; ZADD z NX 2 a; ZINCRBY z 0 a; ZINCRBY z 1 a; ZREM z a
ZREM z none; ZPOPMIN z; ZPOPMIN z 0; ZMPOP 1 z MAX; ZREMRANGEBYSCORE z 5 6; ZREMRANGEBYRANK z 0 0; SMEMBERS s
ZUNIONSTORE z 1 s; ZRANGESTORE d z 0 -1; SETBIT b 1 1; SETBIT b 0 1; SETBIT b 99 0; BITFIELD b SET u8 0 97
BITFIELD b INCRBY u8 0 1; BITOP NOT b b; HINCRBYFLOAT h f 1; COPY s d; COPY s d REPLACE; RENAMENX s d; RENAMENX s n
LPUSH q x; LPUSHX n x; LPOP q 0; LPOP q; LREM q 0 x; LREM q 0 a; LTRIM q 0 -1; LSET q 0 a; LINSERT q AFTER x a
RPOPLPUSH q q; RPOPLPUSH none q; BLPOP none q 0; BZPOPMIN z 0"""


def test_watch_sees_exactly_the_changes(pair):
    def tagged(line):
        return [f"{{t}}{word}" if word in "sdzbhnq" or word == "none" else word for word in line.split()]

    fill = [tagged(line) for line in ("DEL s d z b h n q", "SADD s a", "SADD d x", "ZADD z 1 a", "SET b a",
                                      "HSET h f 1", "RPUSH q a")]
    for line in re.split(r"[;\n]", CHANGES):
        for key in "sdzbhq":
            same(pair, *fill, tagged(f"WATCH {key}"), tagged(line), ["MULTI"], ["SCARD", "{t}n"], ["EXEC"])
