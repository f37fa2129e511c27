"""The same commands to Redis 7.4 and to a Slipring node, and the same bytes back.

Random streams print their seed. What differs on purpose is in resp_deviations.py and in DIFFERENCES.md, and is
tested for being there.

    make differential
    /usr/bin/python3 -m pytest tests/differential/test_resp.py --seed 7
"""
import random
import re

import pytest

import documented
import resp_ends
from resp_deviations import DEVIATIONS
from resp_replies import check
from resp_streams import compare_stream

KEYS = [b"a", b"b", b"c", b"{t}1", b"{t}2", b"key:with:colons", b"\x00\xff binary", b"k" * 300]
NUMBERS = [b"0", b"1", b"-1", b"5", b"10", b"-10", b"100", b"9223372036854775807", b"-9223372036854775808",
           b"9223372036854775808", b"007", b"+1", b" 1", b"1 ", b"-0", b"", b"1.5", b"abc", b"0x10", b"1e3", b"999999999999999"]
FLOATS = [b"1.5", b"-2.25", b"0.1", b"1e10", b"3.0e3", b"-1e-5", b"inf", b"-inf", b"nan", b"0x1p3", b" 1", b"1 ", b"", b"abc",
          b"1e400", b"5.0e-324", b"123456789012345678", b"0.30000000000000004", b"-0"]
VALUES = [b"", b"x", b"hello", b"hello world\r\n", b"\x00\x01\xff", b"v" * 44, b"v" * 45, b"w" * 3000, b"12", b"-7", b"3.25",
          b"9223372036854775807", b"on", b"OK"]
NO_TIMES = [b"abc", b"-1", b"0", b"9223372036854775807", b"-9223372036854775808"]
TIMES = [b"60000", b"300000", b"1000000", b"0", b"-1", b"abc", b"9223372036854775807", b"-9223372036854775808", b"10000000000"]
WALLS = {"S": [b"4000000000", b"5000000000", b"1", b"0", b"-5"], "MS": [b"4000000000000", b"5000000000000", b"1", b"0", b"-5"]}
FIELDS = [b"f", b"g", b"name", b"", b"12", b"\x00\xff\r\n$1", b"n" * 100]
OFFSETS = [b"0", b"1", b"2", b"5", b"-1", b"-2", b"-100", b"100", b"3000", b"abc", b"-9223372036854775808"]


class Commands:
    """A stream of commands on a few keys, most of them well formed."""

    def __init__(self, random_):
        self.random = random_
        self.makers = [getattr(self, name) for name in dir(self) if name.startswith("make_")]

    def pick(self, things):
        return self.random.choice(things)

    def key(self):
        return self.pick(KEYS)

    def keys(self, least=1, most=4):
        return [self.key() for _ in range(self.random.randint(least, most))]

    def any_case(self, word):
        return self.pick([word, word.lower(), word.capitalize()])

    def make(self):
        made = self.pick(self.makers)()
        if len(made) == 1 and made[0] in ("COMMAND", "HELLO"):
            return ["PING"]
        made = [self.any_case(made[0]), *made[1:]]
        if self.random.random() < 0.03:
            made = made[:-1] if len(made) > 2 and made[0].upper() != "SCAN" else made
        # Redis 7.4 does not answer AUTH with an unknown user while it has earlier replies to send.
        if self.random.random() < 0.02 and made[0].upper() not in ("SCAN", "EVAL", "AUTH"):
            # The number may become a time to live, where another argument was dropped: none that runs out while two ends are asked.
            made.append(self.pick([b"extra", TIMES[0], b"NX", b"GET"]))
        return made

    def make_get(self):
        return [self.pick(["GET", "STRLEN", "TYPE", "GETDEL", "TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME", "PERSIST", "EXISTS"]),
                self.key()]

    def make_set(self):
        options = []
        for _ in range(self.pick([0, 0, 0, 1, 1, 2, 3])):
            options += self.pick([["NX"], ["XX"], ["GET"], ["KEEPTTL"], ["EX", self.pick(TIMES)], ["PX", self.pick(TIMES)],
                                  ["EXAT", self.pick(WALLS["S"])], ["PXAT", self.pick(WALLS["MS"])], ["PERSIST"], ["bogus"], ["ex"]])
        return ["SET", self.key(), self.pick(VALUES), *options]

    def make_plain_set(self):
        return ["SET", self.key(), self.pick(VALUES + NUMBERS)]

    def make_setx(self):
        return self.pick([["SETNX", self.key(), self.pick(VALUES)], ["GETSET", self.key(), self.pick(VALUES)],
                          ["SETEX", self.key(), self.pick(TIMES), self.pick(VALUES)],
                          ["PSETEX", self.key(), self.pick(TIMES), self.pick(VALUES)]])

    def make_getex(self):
        return ["GETEX", self.key(), *self.pick([[], ["PERSIST"], ["EX", self.pick(TIMES)], ["PX", self.pick(TIMES)],
                ["EXAT", self.pick(WALLS["S"])], ["PXAT", self.pick(WALLS["MS"])], ["NX"], ["EX"], ["PERSIST", "EX", "10"]])]

    def make_count(self):
        return self.pick([["INCR", self.key()], ["DECR", self.key()], ["INCRBY", self.key(), self.pick(NUMBERS)],
                          ["DECRBY", self.key(), self.pick(NUMBERS)], ["INCRBYFLOAT", self.key(), self.pick(FLOATS)]])

    def make_float_value(self):
        return ["SET", self.key(), self.pick(FLOATS)]

    def make_part(self):
        return self.pick([["APPEND", self.key(), self.pick(VALUES)], ["SETRANGE", self.key(), self.pick(OFFSETS), self.pick(VALUES)],
                          [self.pick(["GETRANGE", "SUBSTR"]), self.key(), self.pick(OFFSETS), self.pick(OFFSETS)]])

    def fields(self):
        return [self.pick(FIELDS) for _ in range(self.random.randint(1, 4))]

    def make_hash(self):
        return [self.pick(["HSET", "HSET", "HMSET"]), self.key(), *[part for name in self.fields() for part in (name, self.pick(VALUES + NUMBERS))]]

    def make_hash_change(self):
        return self.pick([["HSETNX", self.key(), self.pick(FIELDS), self.pick(VALUES)], ["HDEL", self.key(), *self.fields()],
                          ["HINCRBY", self.key(), self.pick(FIELDS), self.pick(NUMBERS)], ["RENAME", self.key(), self.key()]])

    def make_hash_read(self):
        return self.pick([[self.pick(["HGET", "HEXISTS", "HSTRLEN"]), self.key(), self.pick(FIELDS)], ["HMGET", self.key(), *self.fields()],
                          [self.pick(["HGETALL", "HKEYS", "HVALS", "HLEN"]), self.key()],
                          ["HSCAN", self.key(), self.pick(["0", "0", "7", "x"]),
                           *self.pick([[], ["MATCH", self.pick(["*", "n*", "?", "1*", ""])], ["COUNT", self.pick(NUMBERS)], ["TYPE", "hash"]])]])

    def make_many(self):
        return [self.pick(["DEL", "UNLINK", "EXISTS", "TOUCH", "MGET"]), *self.keys()]

    def make_mset(self):
        pairs = [part for key in self.keys() for part in (key, self.pick(VALUES))]
        return [self.pick(["MSET", "MSETNX"]), *pairs]

    def make_expire(self):
        options = [self.pick(["NX", "XX", "GT", "LT", "gt", "bogus"]) for _ in range(self.pick([0, 0, 1, 1, 2]))]
        # Later than the present one, or not: two ends that run the same twice a millisecond apart would differ over equal times.
        compares = {"GT", "LT", "gt"} & set(options)
        time = self.pick([str(self.random.randrange(10**5, 10**9)).encode(), *NO_TIMES]) if compares else self.pick(TIMES)
        return [self.pick(["EXPIRE", "PEXPIRE"]), self.key(), time, *options]

    def make_expire_at(self):
        name, unit = self.pick([("EXPIREAT", "S"), ("PEXPIREAT", "MS")])
        return [name, self.key(), self.pick(WALLS[unit]), *self.pick([[], ["NX"], ["GT"], ["LT"]])]

    def make_transaction(self):
        return self.pick([["MULTI"], ["EXEC"], ["EXEC"], ["DISCARD"], ["WATCH", *self.keys()], ["UNWATCH"]])

    def make_connection(self):
        return self.pick([["PING"], ["PING", "hello"], ["ECHO", self.pick(VALUES)], ["SELECT", self.pick([b"0", b"abc", b"99"])],
                          ["CLIENT", "GETNAME"], ["CLIENT", "SETNAME", self.pick([b"me", b"", b"with space", b"a\nb"])],
                          ["CLIENT", "REPLY", "ON"], ["CLIENT", "NO-EVICT", self.pick(["ON", "OFF", "x"])], ["READONLYX"],
                          ["HELLO", self.pick(["4", "abc", "1"])], ["AUTH", "x"], ["AUTH", "default", "x"],
                          ["CLIENT", "GETREDIR"], ["WAIT", "0", "0"], ["WAIT", "0", "-1"], ["WAIT", "a", "0"], ["RESET"]])

    def make_unknown(self):
        return self.pick([["NOSUCH", *self.keys()], ["CLIENT", "NOSUCH"], ["OBJECT", "NOSUCH", "a"], ["bad|name"], ["CLIENT"],
                          ["get|x", "a"], ["NO\r\nSUCH", "a\r\nb"], ["SLOWLOG", "GET", "-2"], ["SLOWLOG", "GET", "x"],
                          ["x" * 200, "y" * 200, "z"], ["SCRIPT", "KILL"], ["SCRIPT", "FLUSH", "NOW"], ["COMMAND", "NOSUCH"]])

    def make_object(self):
        return ["OBJECT", self.pick(["REFCOUNT", "IDLETIME", "ENCODING"]), self.pick([b"missing", b"missing too"])]

    def make_scan(self):
        return ["SCAN", *self.pick([["abc"], ["0", "COUNT", "0"], ["0", "COUNT", "x"], ["0", "MATCH"], ["0", "bogus", "1"]])]

    def make_flush(self):
        return self.pick([["FLUSHALL"], ["FLUSHDB", "ASYNC"], ["FLUSHALL", "SYNC"], ["FLUSHALL", "LATER"]])

    def make_script(self):
        return self.pick([["EVALSHA", "0" * 40, "0"], ["EVALSHA", "short", "0"], ["EVAL", "return 1", "x"], ["EVAL", "return 1", "2", "a"],
                          ["EVAL", "return 1", "-1"], ["SCRIPT", "EXISTS", "0" * 40, "x"]])


ENDS = {"whole": (resp_ends.start_node,), "portions_of_7": (resp_ends.start_node, "-s", "7"),
        "three_workers": (resp_ends.start_workers, "--workers", "3"),
        "one_writer": (resp_ends.start_workers, "--workers", "3", "--one-writer"),
        "two_nodes": (resp_ends.start_workers, "--workers", "2", "--nodes", "2")}


@pytest.fixture(scope="module", params=ENDS)
def pair(request):
    start, *options = ENDS[request.param]
    target = request.config.getoption("--target")
    if target and request.param != "whole":
        pytest.skip("the target reads as it reads")
    pair = resp_ends.Pair(node_options=options, start=start, target=target)
    yield pair
    pair.close()


@pytest.fixture(autouse=True)
def fresh(pair, request):
    if "two_nodes" in request.node.name and request.node.get_closest_marker("of_a_node"):
        pytest.skip("is about the keys, or the ways, of one node")
    pair.renew()
    pair.both("FLUSHALL")


of_a_node = pytest.mark.of_a_node


def run_stream(pair, seed, count, hashes=0, kind=Commands):
    """hashes: so many times more of their commands."""
    commands = kind(random.Random(seed))
    commands.makers += [commands.make_hash, commands.make_hash_change, commands.make_hash_read] * hashes
    print(f"seed {seed}")
    compare_stream(pair, [commands.make() for _ in range(count)])


def test_random_streams(pair, request):
    seed = request.config.getoption("--seed")
    for i in range(12):
        run_stream(pair, seed + i, 400, hashes=i % 2 * 12)


# --- directed -------------------------------------------------------------------------


def both_same(pair, *args):
    theirs, ours = pair.both(*args)
    check(args, theirs, ours)
    return ours


def elements(reply):
    """Bulk strings of a flat reply, sorted."""
    return sorted(re.findall(rb"\$\d+\r\n(.*?)\r\n(?=[$*:]|\Z)", reply, re.S))


def fill(pair, count):
    for start in range(0, count, 50):
        both_same(pair, "MSET", *[part for i in range(start, min(start + 50, count)) for part in (f"key:{i}", f"v{i}")])


def test_commands_of_many_keys(pair):
    fill(pair, 700)
    names = [f"key:{i}" for i in range(0, 900)]
    both_same(pair, "MSET", *[part for i in range(300) for part in (f"many:{i}", "x" * i)])
    for args in (["MGET", *names], ["EXISTS", *names, *names], ["TOUCH", *names], ["MGET", *[f"many:{i}" for i in range(300)]],
                 ["DEL", *names[:65]], ["UNLINK", *names], ["MGET", *names], ["DEL", *[f"many:{i}" for i in range(64)]]):
        both_same(pair, *args)
    both_same(pair, "MSET", *["odd"] * 301)
    # Pipelined with others around them.
    commands = [["SET", "a", "1"], ["MGET", *names], ["INCR", "a"], ["DEL", *names, "a"], ["GET", "a"], ["PING"]] * 3
    for args, theirs, ours in zip(commands, pair.redis.ask_all(commands), pair.node.ask_all(commands)):
        check(args, theirs, ours)


def test_keys_and_dbsize(pair):
    fill(pair, 500)
    for name in (b"hello", b"hallo", b"h[llo", b"h*llo", b"a]b", b"\\x", b"caf\xc3\xa9"):
        both_same(pair, "SET", name, "x")
    both_same(pair, "DBSIZE")
    for pattern in ("*", "h?llo", "h[ae]llo", "h[^e]llo", "h[a-b]llo", "h[b-a]llo", "h\\[llo", "h\\*llo", "key:1*", "key:*9", "*:4?9",
                    "[", "[a", "a[]]b", "", "nothing", "*a*l*o*", "key:[1-3][5-7]", "\\\\x", "h[llo", "caf*"):
        theirs, ours = pair.both("KEYS", pattern)
        assert elements(theirs) == elements(ours), pattern
    both_same(pair, "FLUSHALL")
    both_same(pair, "DBSIZE")
    both_same(pair, "KEYS", "*")
    both_same(pair, "RANDOMKEY")
    both_same(pair, "SET", "only", "x")
    both_same(pair, "RANDOMKEY")
    both_same(pair, "DBSIZE")


def scan(end, *options):
    cursor, found, rounds = b"0", [], 0
    while rounds == 0 or cursor != b"0":
        reply = end.ask("SCAN", cursor, *options)
        cursor, rest = re.fullmatch(rb"\*2\r\n\$\d+\r\n(\d+)\r\n(.*)", reply, re.S).groups()
        found += elements(rest.partition(b"\r\n")[2])
        rounds += 1
    return sorted(set(found)), rounds


def test_scan_finds_every_key_once_or_more(pair):
    fill(pair, 800)
    for options in ((), ("COUNT", "1"), ("COUNT", "1000"), ("MATCH", "key:1?"), ("MATCH", "*9", "COUNT", "50"), ("TYPE", "string"),
                    ("TYPE", "hash"), ("TYPE", "string", "MATCH", "key:7*", "COUNT", "3")):
        assert scan(pair.redis, *options)[0] == scan(pair.node, *options)[0], options


def test_randomkey_reaches_every_key(pair):
    fill(pair, 8)
    assert {pair.node.ask("RANDOMKEY") for _ in range(400)} == {b"$5\r\nkey:%d\r\n" % i for i in range(8)}


def test_large_values(pair):
    for size in (1023, 1024, 2048, 70000, 1 << 20):
        value = random.Random(size).randbytes(size)
        for args in (["SET", "big", value], ["GET", "big"], ["SET", "big", value, "EX", "1000", "GET"], ["TTL", "big"],
                     ["SET", "big", "small", "NX"], ["SET", "big", value, "NX"], ["SET", "big", value, "NX", "bogus"],
                     ["GETSET", "big", value], ["SETNX", "big", value], ["SETEX", "other", "100", value], ["STRLEN", "other"],
                     ["PSETEX", "other", "0", value], ["SET", "big", value, "KEEPTTL"], ["GETRANGE", "big", "10", "3000"],
                     ["GETRANGE", "big", "-5", "-1"], ["GETDEL", "big"], ["EXISTS", "big"], ["SET", "big", value, "XX"],
                     ["MSET", "m1", value[:500000], "m2", value[:500000]], ["MGET", "m1", "m2"], ["INCR", "m1"]):
            both_same(pair, *args)
    # Behind each other, and in a transaction.
    value = b"y" * 200000
    commands = [["SET", "a", value], ["GET", "a"], ["MULTI"], ["SET", "b", value], ["APPEND", "b", value], ["GET", "b"], ["EXEC"],
                ["SET", "c", value, "PX", "abc"], ["SET", "c", value, "EX", "100", "NX"], ["STRLEN", "c"]]
    for args, theirs, ours in zip(commands, pair.redis.ask_all(commands), pair.node.ask_all(commands)):
        check(args, theirs, ours)


def test_commands_longer_than_the_input(pair):
    """They are taken as they come: several MiB of keys and values."""
    names = [f"long:{i:090}" for i in range(8000)]
    assert len(resp_ends.command("DEL", *names * 4)) > 1 << 21
    for args in (["MSET", *[part for name in names for part in (name, name * 4)]], ["GET", names[-1]], ["EXISTS", *names * 4], ["PING"],
                 ["TOUCH", *names * 4, "none"], ["MSET", *[part for i in range(300) for part in (f"large:{i}", b"%d" % i * 9000)]],
                 ["STRLEN", "large:299"], ["UNLINK", *names[:4000], *names * 4], ["DEL", *names * 4], ["GET", "large:17"]):
        both_same(pair, *args)
    # Behind others, and others behind it.
    commands = [["SET", "a", "1"], ["INCR", "a"], ["DEL", *names * 4, "a"], ["GET", "a"], ["CLIENT", "REPLY", "SKIP"], ["EXISTS", *names * 4]]
    assert pair.redis.ask_all([*commands[:4], ["PING"]]) == pair.node.ask_all([*commands[:4], ["PING"]])
    for end in (pair.redis, pair.node):
        end.socket.sendall(b"".join(resp_ends.command(*args) for args in commands[4:]))
        assert end.ask("PING") == b"+PONG\r\n"


def test_what_is_wrong_within_a_long_command(pair):
    """What stands before it has been done, what stands behind it is left out, and the stream is in step."""
    bad_key, large = b"-ERR key is longer than 8192 bytes\r\n", b"-ERR string exceeds maximum allowed size (proto-max-bulk-len)\r\n"
    names = [part for i in range(3000) for part in (f"w:{i}", "v" * 1000)]
    partly = b"-ERR partly executed (keys changed: 3000, in doubt: 0): "
    for wrong, error, left in ((["k" * 8193, "x"], bad_key, 1),
                               (["k" * (1 << 20 | 1), "x"], large, 1), (["big", bytes(1 << 26 | 1)], large, 0)):
        mset = ["MSET", *names, *wrong, *names[2:], "w:last", "x"]
        exists = [["EXISTS", "w:0", "w:last"], ["EXISTS", "w:2999"]]  # keys behind an oversized value are deleted
        replies = pair.node.ask_all([["FLUSHALL"], mset, *exists])
        assert replies[1:] == [partly + error[5:], b":1\r\n", b":%d\r\n" % left]
        assert pair.node.ask_all([["DEL", *names * 2, wrong[0], *names], ["PING"]])[1] == b"+PONG\r\n"
        assert pair.node.ask_all([["FLUSHALL"], ["MULTI"], mset, ["EXEC"], ["DBSIZE"]])[2:] == (
            [b"+QUEUED\r\n", b"*1\r\n" + bad_key, b":0\r\n"] if left else
            [error, b"-EXECABORT Transaction discarded because of previous errors.\r\n", b":0\r\n"])
    for args in (["MSET", *names, "odd"], ["MGET", *names], ["MSET" if pair.has_slots else "MSETNX", *names]):
        both_same(pair, *args)
    too_long = b"-ERR command is too large: 2031616 bytes at most for a command of this kind\r\n"
    for args in (["WATCH", *names], ["BLPOP", *names, 1]):
        assert pair.node.ask_all([args, ["PING"]]) == [too_long, b"+PONG\r\n"]
    pair.node.socket.sendall(resp_ends.command("MSET", *names)[:-1009] + b"$x\r\n")
    assert pair.node.reply() == b"-ERR Protocol error: invalid bulk length\r\n"
    with pytest.raises((resp_ends.Closed, ConnectionError)):
        pair.node.reply()
    pair.renew()


def test_values_too_large_leave_the_stream_in_step(pair):
    refusal = b"-ERR string exceeds maximum allowed size (proto-max-bulk-len)\r\n"
    large, huge = bytes((1 << 20) + 1), bytes((1 << 26) + 1)
    for args in (["SET", "a", huge], ["SET", "a", huge, "EX", "10"], ["MSET", "a", "1", "b", huge, "c", "3"],
                 ["NOSUCH", "x", large, large]):
        assert pair.node.ask_all([args, ["PING"]]) == [refusal, b"+PONG\r\n"]
    for args in (["ECHO", large], ["GET", large]):
        error, pong = pair.node.ask_all([args, ["PING"]])
        assert error.startswith(b"-ERR string exceeds maximum allowed size: 1 MiB") and pong == b"+PONG\r\n"
    assert pair.node.ask_all([["MULTI"], ["SET", "a", huge], ["EXEC"]])[1:] == [
        refusal, b"-EXECABORT Transaction discarded because of previous errors.\r\n"]
    assert pair.node.ask("SETRANGE", "a", (1 << 26) - 1, "x") == b":67108864\r\n"
    assert pair.node.ask("APPEND", "a", "x") == refusal
    assert pair.node.ask("SETRANGE", "a", 1 << 26, "x") == refusal
    assert pair.node.ask("STRLEN", "a") == b":67108864\r\n"


@of_a_node
def test_transactions(pair):
    many = [["SET", f"k{i}", str(i)] for i in range(100)] + [["INCR", f"k{i}"] for i in range(100)]
    for commands in ([["MULTI"], *many, ["EXEC"]], [["MULTI"], ["EXEC"]], [["MULTI"], ["DISCARD"], ["EXEC"]],
                     [["MULTI"], ["MULTI"], ["WATCH", "a"], ["GET", "a"], ["EXEC"]], [["MULTI"], ["NOSUCH"], ["GET", "a"], ["EXEC"]],
                     [["MULTI"], ["GET"], ["EXEC"]], [["WATCH", "a", "{a}b"], ["MULTI"], ["SET", "a", "2"], ["GET", "a"], ["EXEC"]],
                     [["SET", "a", "1"], ["WATCH", "a"], ["SET", "a", "2"], ["MULTI"], ["GET", "a"], ["EXEC"], ["MULTI"], ["GET", "a"],
                      ["EXEC"]],
                     [["WATCH", "a"], ["SET", "a", "2"], ["UNWATCH"], ["MULTI"], ["GET", "a"], ["EXEC"]],
                     [["WATCH", "a"], ["SET", "a", "2"], ["MULTI"], ["GET", "a"], ["DISCARD"], ["MULTI"], ["GET", "a"], ["EXEC"]],
                     [["MULTI"], ["MGET", *[f"k{i}" for i in range(150)]], ["DEL", *[f"k{i}" for i in range(150)]], ["PING"], ["EXEC"]],
                     [["MULTI"], ["FLUSHALL"], ["DBSIZE"], ["SET", "a", "x"], ["DBSIZE"], ["KEYS", "*"], ["EXEC"]],
                     [["WATCH", "a"], ["MULTI"], ["KEYS", "*"], ["INCR", "a"], ["SET", "a", "5"], ["INCR", "a"], ["EXEC"]],
                     [["WATCH", "a"], ["DEL", "a"], ["MULTI"], ["SET", "a", "5"], ["KEYS", "*"], ["EXEC"], ["GET", "a"]],
                     [["WATCH", "a"], ["MULTI"], ["PING"], ["ECHO", "x"], ["SELECT", "0"], ["CLIENT", "SETNAME", "me"], ["EXEC"]],
                     [["MULTI"], ["SET", "a", "x"], ["RESET"], ["EXEC"]], [["EXEC"], ["DISCARD"], ["UNWATCH"]],
                     [["MULTI"], ["UNWATCH"], ["EXEC"], ["CLIENT", "GETNAME"]]):
        for args, theirs, ours in zip(commands, pair.redis.ask_all(commands), pair.node.ask_all(commands)):
            check(args, theirs, ours, commands)
        pair.renew()


def test_transactions_of_many_bytes(pair):
    """Client libraries send a pipeline as one transaction: what is queued comes to several MiB."""
    commands = [["SET", f"k{i % 5000}", b"%d" % i * 70] for i in range(10000)]
    assert len(b"".join(resp_ends.command(*args) for args in commands)) > 3_000_000
    for before, after in (([], []), ([["SET", "w", "1"], ["WATCH", "w"]], []), ([["WATCH", "w"], ["SET", "w", "2"]], [["INCR", "w"]])):
        if before and pair.has_slots:
            continue
        stream = [*before, ["MULTI"], *commands, ["GET", "k77"], ["MGET", *[f"k{i}" for i in range(200)]], ["EXEC"], *after, ["GET", "k4999"]]
        theirs, ours = pair.redis.ask_all(stream), pair.node.ask_all(stream)
        for args, their, our in zip(stream, theirs, ours):
            assert their == our, (args[:2], their[:200], our[:200])


def test_exec_of_nothing_behind_many_watched_keys(pair):
    keys = [f"{{w}}{i}" for i in range(64)]
    for commands in ([["WATCH", "t", "{t}2"], ["MULTI"], ["EXEC"], ["PING"]], [["WATCH", *keys], ["MULTI"], ["EXEC"], ["PING"]],
                     [["WATCH", *keys], ["SET", "{w}63", "x"], ["MULTI"], ["EXEC"], ["MULTI"], ["EXEC"]],
                     [["WATCH", *keys], ["MULTI"], ["PING"], ["EXEC"], ["PING"]]):
        for args, theirs, ours in zip(commands, pair.redis.ask_all(commands), pair.node.ask_all(commands)):
            check(args, theirs, ours, commands)


def test_a_flush_does_not_overtake_what_stands_before_it(pair):
    """Found by seed 59211057: EXEC is a pass of its own, and its flush was done while the reads before it were waiting to be."""
    keys = [f"f{i}" for i in range(20)]
    for flush in ([["FLUSHALL"]], [["MULTI"], ["FLUSHALL"], ["DEL", *keys], ["EXEC"]],
                  [["MULTI"], ["DEL", "f0"], ["FLUSHDB", "ASYNC"], ["EXEC"]]):
        commands = [["MSET", *[part for key in keys for part in (key, "x")]], *[["GET", key] for key in keys], *flush,
                    *[["GET", key] for key in keys], ["SET", "f1", "y"], ["GET", "f1"]]
        for part in (commands[:1], commands[1:]):
            for args, theirs, ours in zip(part, pair.redis.ask_all(part), pair.node.ask_all(part)):
                check(args, theirs, ours, part)


@pytest.mark.parametrize("end", ("redis", "node"))
def test_watch_sees_other_connections(pair, end):
    first, second = getattr(pair, end), resp_ends.End(getattr(pair, f"{end}_address"))
    for change, outcome in ((["SET", "a", "2"], b"*-1\r\n"), (["DEL", "a"], b"*-1\r\n"), (["APPEND", "a", "x"], b"*-1\r\n"),
                            (["PEXPIRE", "a", "1"], b"*-1\r\n"), (["GET", "a"], b"*1\r\n+OK\r\n"), (["SET", "b", "2"], b"*1\r\n+OK\r\n")):
        first.ask("SET", "a", "1")
        first.ask("WATCH", "a", "{a}missing")
        second.ask(*change)
        first.ask("MULTI")
        first.ask("SET", "a", "3")
        assert first.ask("EXEC") == outcome, change
        first.ask("PERSIST", "a")
    first.ask("WATCH", "{a}missing")
    second.ask("SET", "{a}missing", "1")
    assert first.ask_all([["MULTI"], ["GET", "a"], ["EXEC"]])[2] == b"*-1\r\n"
    second.close()


@of_a_node
def test_resp3(pair):
    for end in (pair.redis, pair.node):
        assert end.ask("HELLO", "3").startswith(b"%7\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n")
    for args in (["GET", "missing"], ["MGET", "a", "missing"], ["SET", "a", "1", "XX"], ["CONFIG", "GET", "appendonly"], ["CLIENT", "GETNAME"],
                 ["TTL", "a"], ["INCRBYFLOAT", "f", "1.5"], ["OBJECT", "ENCODING", "missing"], ["EVALSHA", "x", "0"], ["SELECT", "0"],
                 ["COMMAND", "INFO", "nosuch"], ["CONFIG", "GET", "nosuch"], ["SLOWLOG", "GET"], ["LATENCY", "LATEST"],
                 ["LATENCY", "HISTOGRAM", "nosuch"]):
        both_same(pair, *args)
    for commands in ([["SET", "a", "1"], ["WATCH", "a"], ["SET", "a", "2"], ["MULTI"], ["GET", "a"], ["EXEC"]],
                     [["MULTI"], ["GET", "missing"], ["EXEC"]]):
        assert pair.redis.ask_all(commands) == pair.node.ask_all(commands)
    both_same(pair, "INFO", "cluster")
    for end in (pair.redis, pair.node):
        assert end.ask("HELLO", "2", "SETNAME", "me").startswith(b"*14\r\n")
    both_same(pair, "GET", "missing")
    both_same(pair, "CLIENT", "GETNAME")


def test_replies_that_are_not_wanted(pair):
    for text in (b"CLIENT REPLY OFF\r\nSET a 1\r\nGET a\r\nCLIENT REPLY ON\r\nGET a\r\n",
                 b"CLIENT REPLY SKIP\r\nSET a 2\r\nGET a\r\n", b"CLIENT REPLY SKIP\r\nCLIENT REPLY SKIP\r\nGET a\r\nGET a\r\n",
                 b"CLIENT REPLY BOGUS\r\n"):
        assert pair.redis.talk(text) == pair.node.talk(text), text
        pair.renew()


BYTES = [
    b"PING\r\n", b"ping\n", b"  PING  \r\n", b"\r\n", b"\n\n", b"SET a b\r\nGET a\r\n", b'SET a "b c"\r\nGET a\r\n', b"SET a 'b c'\r\nGET a\r\n",
    b'SET a "\\x41\\n\\t\\"\\q"\r\nGET a\r\n', b"SET a 'it\\'s'\r\nGET a\r\n", b'SET a ""\r\nGET a\r\n', b'SET a "open\r\n', b'SET a "b"c\r\n', b"SET a b'c d'\r\nGET a\r\n",
    b'GET "a" \'b\'\r\n', b'NOSUCH "a b" c\r\n', b"*0\r\nPING\r\n", b"*-1\r\nPING\r\n", b"*abc\r\nPING\r\n", b"*\r\n", b"*1\r\n+PING\r\n", b"*1\r\n:4\r\n",
    b"*2\r\n$4\r\nECHO\r\n$-1\r\n", b"*1\r\n$abc\r\n", b"*1\r\n$4\r\nPINGxxPING\r\n", b"*1\r\n$0\r\n\r\n", b"*1\r\n$600000000\r\n", b"*2147483648\r\n", b"*99999999999999999999\r\n",
    b"*1 \r\n", b"*01\r\n$4\r\nPING\r\n", b"*1\r\n$04\r\nPING\r\n", b"$4\r\nPING\r\n", b"+PING\r\n", b"*" + b"1" * 70000, b"x" * 70000, b"*1\r\n$" + b"1" * 70000,
    b"*1\r\n" + b"x" * 70000, b"POST / HTTP/1.1\r\n", b"GET / HTTP/1.1\r\n", b"Host: here\r\n", b"QUIT\r\nPING\r\n", b"QUIT now\r\n", b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n\0\r\n", b"\x16\x03\x01\x02\r\n", b"MULTI\r\nGET a\r\nQUIT\r\n", b"MULTI\r\nSET \"a b\" 'c d'\r\nGET \"a b\"\r\nEXEC\r\n",
    b"SET a\x0bb\r\nSET a \x0bb\r\nGET a\r\n", b"SET a \"b\"\x0bc\r\nGET a\r\n", b"*1\r\n\r\n", b"*1\r\n\nx\r\n", b'SET a "\\xzz\\x4"\r\nGET a\r\n',
    b"MULTI\r\nSET a 1\r\n*abc\r\n", b"*1\r\n$4\r\nPING\n\nPING\r\n",
    b'SET "a a" "b b"\r\nSET "c c" "d d"\r\nECHO "e e"\r\nECHO "f f"\r\nMGET "a a" "c c"\r\n',
    b'HSET h "a a" 1\r\nHSET h b 2\r\nRPUSH "l l" "x y"\r\nRPUSH "m m" "z"\r\nLPOP "l l"\r\nHMGET h "a a" b\r\n',
]


@pytest.mark.parametrize("text", BYTES, ids=lambda text: repr(text[:24]))
def test_bytes(pair, text, request):
    if len(text) > 65536 and ("portions" in request.node.callspec.id or request.config.getoption("--target")):
        pytest.skip("what is wrong with a line that is too long depends on how much of it has come")
    assert pair.redis.talk(text) == pair.node.talk(text)


# What is two things at once to the parser: a refusal and what breaks behind it, several requests, a pass of its own.
BEHIND = [b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$x\r\n", b"*abc\r\n", b'SET q "a b"\r\n', b'SET q "a b\r\n', *[resp_ends.command(*args) for args in (
    ["MGET", *["k"] * 64], ["MGET", *["k"] * 65], ["DEL", *["a"] * 64], ["MSET", *["x"] * 200], ["MSETNX", *[f"{{m}}{i}" for i in range(128)]],
    ["WATCH", *[f"w{i}" for i in range(64)]], ["EXEC"], ["RESET"], ["QUIT"], ["FLUSHALL"], ["KEYS", "none"], ["SET", "a", b"v" * 3000, "EX", "abc"],
    ["SET", "a", b"v" * 3000, "NX", "EX", "10"], ["SETEX", "a", "0", b"v" * 3000], ["GETEX", "a", "EX", "0"], ["CLIENT", "REPLY", "SKIP"],
    ["EVAL", "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end", "1", "a", "b"])]]


@pytest.mark.parametrize("text", BEHIND, ids=lambda text: repr(text[:30]))
def test_behind_a_full_pass(pair, text):
    """A pass has 64 requests."""
    for count in range(62, 66):
        stream = b"PING\r\n" * count + text + b"GET a\r\n" + b"PING\r\n" * 64
        assert pair.redis.talk(stream) == pair.node.talk(stream), count
        pair.renew()
        pair.both("FLUSHALL")


@pytest.mark.redis_7_4
def test_strangers(request):
    pair = resp_ends.Pair(("--requirepass", "secret"), ("-a", "secret"))
    try:
        for text in (b"PING\r\nGET a\r\nNOSUCH\r\nGET\r\n", b"*11\r\n", b"*2\r\n$4\r\nAUTH\r\n$16385\r\n", b"AUTH wrong\r\nPING\r\n",
                     b"AUTH default wrong\r\n", b"AUTH default secret\r\nPING\r\n", b"AUTH secret\r\nPING\r\nRESET\r\nPING\r\n", b"AUTH a b c\r\n",
                     b"HELLO\r\n", b"HELLO 3\r\n", b"HELLO 3 AUTH default wrong\r\n", b"HELLO 5\r\n", b"HELLO 3 BOGUS\r\n", b"QUIT\r\n", b"MULTI\r\nEXEC\r\n"):
            assert pair.redis.talk(text) == pair.node.talk(text), text
            pair.renew()
        assert pair.node.talk(b"HELLO 3 AUTH default secret SETNAME me\r\nCLIENT GETNAME\r\n").endswith(b"$2\r\nme\r\n+OK\r\n")
    finally:
        pair.close()


@of_a_node
@pytest.mark.parametrize("deviation", DEVIATIONS, ids=lambda deviation: deviation.name)
@pytest.mark.redis_7_4
def test_deviations_are_what_the_table_says(pair, deviation):
    for args in deviation.before:
        pair.both(*args)
    if isinstance(deviation.args, bytes):
        theirs, ours = pair.redis.talk(deviation.args), pair.node.talk(deviation.args)
    else:
        theirs, ours = pair.both(*deviation.args)
    assert re.fullmatch(deviation.redis, theirs, re.S), theirs
    is_as_redis = resp_ends.replicas and deviation.name in ("cluster-of-one", "readonly")  # resp.cluster is off
    assert re.fullmatch(deviation.redis if is_as_redis else deviation.slipring, ours, re.S), ours


def test_the_document_lists_the_same_deviations():
    assert documented.documented(documented.REDIS) == sorted(deviation.name for deviation in DEVIATIONS)


@of_a_node
def test_client_list_tells_of_all_workers_and_of_silent_connections(pair):
    if pair.start is resp_ends.start_node:
        pytest.skip("that is one worker")
    ends = {end: [resp_ends.End(getattr(pair, f"{end}_address")) for _ in range(12)] for end in ("redis", "node")}
    for name, connections in ends.items():
        ids = [int(connection.ask("CLIENT", "ID")[1:]) for connection in connections[-4:]]
        assert getattr(pair, name).ask("CLIENT", "LIST").count(b" addr=") == 13
        assert getattr(pair, name).ask("CLIENT", "LIST", "ID", *ids).count(b" addr=") == 4
    for connection in ends["redis"] + ends["node"]:
        connection.close()


@of_a_node
def test_the_document_names_every_command_that_is_not_spoken(pair):
    def told(end):
        for command in resp_ends.tree(end.ask("COMMAND"))[0]:
            yield command[0]
            yield from (sub[0] for sub in command[9])

    with open(f"{resp_ends.ROOT}/doc/reference/DIFFERENCES.md") as file:
        words = set(re.findall(r"[A-Z][A-Z_-]+", file.read().partition("# Missing commands")[2].partition("# Commands of later")[0]))
    spoken = set(told(pair.node))
    for name in told(pair.redis):
        container, _, subcommand = name.upper().partition("|")
        if name not in spoken:
            assert (subcommand if container.lower() in spoken else container) in words, name
