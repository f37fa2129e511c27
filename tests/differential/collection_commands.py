"""Random commands on collections, bits, places and HyperLogLogs, and the comparison of their replies."""
import random
import re
from collections.abc import Callable, Sequence
from typing import TypeVar

from dated_commands import TIMES, DatedCommands, rounded_times
from place_commands import SEARCHES, PlaceCommands
from stream_commands import StreamCommands, without_times

T = TypeVar("T")
Command = list[str]

MIN, MAX = "-9223372036854775808", "9223372036854775807"
MEMBERS = ["a", "b", "c", "aa", "ab", "", "1", "2", "10", "-3", "007", "\0", "a\0b", "\r\n$1", "é", "m" * 70, "nx"]
SCORES = ["0", "1", "1", "2", "3", "-1", "-0", "1.5", "0.1", "-2.25", "1e3", "inf", "-inf", "+inf", "1e308", "5e-324",
          "0x10", "9007199254740993", "1e17", "123456789012345678", ".5", "5.", "+1", "007", "Infinity", MIN]
NO_SCORES = ["nan", "", " 1", "1 ", "abc", "1e400", "1e-400", "1\0", "(1", "1,5", "-"]
BOUNDS = ["-inf", "+inf", "(inf", "(-inf", "0", "(0", "1", "(1", "2", "(2", "1.5", "-0", "1e3", "", "(", " 1", "1e400"]
NO_BOUNDS = ["nan", "(nan", "[1", "((1", "1 ", "a"]
WORDS = ["-", "+", "-", "+", "[a", "(a", "[b", "(b", "[", "(", "[aa", "(c", "[1", "[é", "[a\0", "+\0x"]
NO_WORDS = ["", "a", "-a", "++", "1"]
INDEXES = ["0", "0", "1", "2", "5", "-1", "-1", "-2", "-5", "100", "-100", MAX, MIN]
NO_INTEGERS = ["", "a", "1.5", "01", "+1", "9223372036854775808"]
COUNTS = ["0", "1", "2", "3", "100", "-1", MAX]
BIT_OFFSETS = ["0", "1", "7", "8", "9", "15", "63", "64", "100", "1000"]
NO_BIT_OFFSETS = ["-1", "4294967296", "a", "#", "#-1", "1.0"]
BIT_TYPES = ["u1", "i1", "u4", "i5", "u8", "i8", "u16", "i32", "u63", "i63", "i64"]
OPERANDS = ["0", "1", "-1", "7", "100", "-100", "255", "256", "-129", "4611686018427387904", "-4611686018427387904"]
NO_TIMEOUTS = ["-1", "-0.5", "a", "", "nan", "1 "]
STRAYS = ["extra", "WITHSCORES", "LIMIT", "REV", "BYLEX", "COUNT", "WEIGHTS", "AGGREGATE", "BIT", "REPLACE", "GET"]

# Each kind of command mostly gets keys of its own type. Those in LEX have equal scores, as ranges of strings need.
KEYS = {"set": ["s1", "s2", "s3"], "zset": ["z1", "z2", "z3"], "string": ["b1", "b2", "b3"], "hash": ["h1"],
        "list": ["q1", "q2", "q3"], "stream": ["x1", "x1", "x2"]}
LEX = ["l1", "l2"]
SKETCHES = ["{t}p1", "{t}p2", "{t}p3"]  # equal HyperLogLogs need not have the same bytes
ALL_KEYS = sorted({key for keys in KEYS.values() for key in keys})


class CollectionCommands(StreamCommands, DatedCommands, PlaceCommands):
    """Most commands are well formed. All keys have the same slot.

    Blocking pops have a timeout of 1 ms, which Redis notices sooner with a high `hz`.
    """

    def __init__(self, source: random.Random) -> None:
        self.random = source
        self.queued: list[Command] = []
        self.makers: list[Callable[[], Command]] = [
            getattr(self, name) for name in dir(self) if name.startswith("make_")]
        self.makers += [self.make_sadd, self.make_zadd, self.make_zadd, self.make_zrange, self.make_push,
                        self.make_xadd, self.make_xadd, self.make_xreadgroup, self.make_hash]

    def pick(self, things: Sequence[T]) -> T:
        return self.random.choice(things)

    def mostly(self, good: Sequence[T], bad: Sequence[T]) -> T:
        return self.pick(bad if self.random.random() < 0.04 else good)

    def maybe(self, *words: str) -> Command:
        return list(words) if self.random.random() < 0.4 else []

    def several(self, make: Callable[[], Command], least: int = 1, most: int = 4) -> Command:
        return [word for _ in range(self.random.randint(least, most)) for word in make()]

    def key(self, kind: str) -> str:
        return "{t}" + self.mostly(KEYS[kind], [*ALL_KEYS, "missing"])

    def lex_key(self) -> str:
        return "{t}" + self.mostly(LEX, ["never"])

    def members(self) -> Command:
        return self.several(lambda: [self.pick(MEMBERS)], most=6)

    def score(self) -> str:
        return self.mostly(SCORES, NO_SCORES)

    def integer(self, good: Sequence[str]) -> str:
        return self.mostly(good, NO_INTEGERS)

    def counted(self, keys: Command) -> Command:
        return [self.mostly([str(len(keys))], ["0", "-1", "x", "99", MAX]), *keys]

    def make(self) -> Command:
        if self.queued:
            return self.queued.pop()
        made = self.pick(self.makers)()
        if made[0].startswith("SORT"):  # Redis blames it for an earlier command's ERANGE, unless errno is reset
            self.queued.append(made)
            return ["ZADD", "{t}never", "XX", "1.5", "m"]
        chance = self.random.random()
        if chance < 0.02 and made[0] not in SAMPLES:
            return made[:-1]
        return [*made, self.pick(STRAYS)] if chance > 0.97 and made[0] not in NO_STRAYS else made

    def batch(self, count: int) -> list[Command]:
        """About `count` commands. A SORT stays in the batch of the command that resets Redis' errno for it."""
        commands = [self.make() for _ in range(count)]
        return [*commands, self.make()] if self.queued else commands

    # Sets

    def make_sadd(self) -> Command:
        return [self.pick(["SADD", "SADD", "SREM", "SMISMEMBER"]), self.key("set"), *self.members()]

    def make_set_read(self) -> Command:
        return self.pick([[self.pick(["SCARD", "SMEMBERS"]), self.key("set")],
                          ["SISMEMBER", self.key("set"), self.pick(MEMBERS)],
                          ["SMOVE", self.key("set"), self.key("set"), self.pick(MEMBERS)]])

    def make_set_algebra(self) -> Command:
        keys = self.several(lambda: [self.key("set")], most=3)
        name = self.pick(["SUNION", "SINTER", "SDIFF"])
        return self.pick([[name, *keys], [name + "STORE", self.key("set"), *keys],
                          ["SINTERCARD", *self.counted(keys), *self.maybe("LIMIT", self.integer(COUNTS))]])

    def make_scan(self) -> Command:
        name, kind = self.pick([("SSCAN", "set"), ("ZSCAN", "zset")])
        pattern = self.maybe("MATCH", self.pick(["*", "a*", "?", "[0-9]*", "", "none"]))
        return [name, self.key(kind), self.mostly(["0"], ["x"]), *pattern, "COUNT", self.mostly(["999"], ["0", "x"])]

    def make_whole_sample(self) -> Command:
        """Only counts whose result does not depend on chance."""
        name, kind, option = self.pick([("SPOP", "set", "x"), ("SRANDMEMBER", "set", "x"),
                                        ("ZRANDMEMBER", "zset", "WITHSCORES"), ("HRANDFIELD", "hash", "WITHVALUES")])
        count = self.pick(["0", "0", "999", MAX, MIN, *NO_INTEGERS[:2]])
        return [name, self.key(kind), count, option][:self.pick([3, 3, 4])]

    # Sorted sets

    def make_zadd(self) -> Command:
        options = self.several(lambda: [self.pick(["NX", "XX", "GT", "LT", "CH", "ch", "INCR"])], 0, self.pick([0, 2]))
        pairs = self.several(lambda: [self.score(), self.pick(MEMBERS)], most=1 if "INCR" in options else 5)
        return ["ZADD", self.key("zset"), *options, *pairs]

    def make_lex_add(self) -> Command:
        return ["ZADD", "{t}" + self.pick(LEX), *self.several(lambda: ["0", self.pick(MEMBERS)])]

    def make_member(self) -> Command:
        key = self.key("zset")
        return self.pick([[self.pick(["ZSCORE", "ZRANK", "ZREVRANK"]), key, self.pick(MEMBERS)], ["ZCARD", key],
                          [self.pick(["ZMSCORE", "ZREM"]), key, *self.members()],
                          ["ZINCRBY", key, self.mostly([self.score()], ["nx"]), self.pick(MEMBERS)]])

    def make_pop(self) -> Command:
        keys = self.several(lambda: [self.key("zset")], most=3)
        count = self.integer(COUNTS[:4] * 3 + COUNTS)
        return self.pick([[self.pick(["ZPOPMIN", "ZPOPMAX"]), keys[0], *self.maybe(count)],
                          ["ZMPOP", *self.counted(keys), self.mostly(["MIN", "max"], ["x"]),
                           *self.maybe("COUNT", count)]])

    def ends(self, kind: str) -> Command:
        if kind == "LEX":
            return [self.lex_key(), self.mostly(WORDS, NO_WORDS), self.mostly(WORDS, NO_WORDS)]
        good, bad = (BOUNDS, NO_BOUNDS) if kind == "SCORE" else (INDEXES, NO_INTEGERS)
        return [self.key("zset"), self.mostly(good, bad), self.mostly(good, bad)]

    def make_zrange(self) -> Command:
        kind = self.pick(["RANK", "SCORE", "LEX"])
        by = [] if kind == "RANK" else ["BY" + kind]
        options = self.maybe("LIMIT", self.integer(COUNTS), self.integer(COUNTS)) + self.maybe("WITHSCORES")
        if self.random.random() < 0.4:
            return [self.pick(["ZRANGE", "ZREVRANGE"]) + "".join(by), *self.ends(kind), *options]
        head = self.pick([["ZRANGE"], ["ZRANGE"], ["ZRANGESTORE", self.key("zset")]])
        return [*head, *self.ends(kind), *by, *self.maybe("REV"), *options]

    def make_range_other(self) -> Command:
        name, kind = self.pick([("ZCOUNT", "SCORE"), ("ZLEXCOUNT", "LEX"), ("ZREMRANGEBYRANK", "RANK"),
                                ("ZREMRANGEBYSCORE", "SCORE"), ("ZREMRANGEBYLEX", "LEX")])
        return [name, *self.ends(kind)]

    def make_zset_algebra(self) -> Command:
        keys = self.several(lambda: [self.key(self.pick(["zset", "zset", "set"]))], most=3)
        name = self.pick(["ZUNION", "ZINTER", "ZDIFF"])
        options = self.maybe("WEIGHTS", *[self.score() for _ in keys])
        options += self.maybe("AGGREGATE", self.mostly(["SUM", "min", "MAX"], ["x"]))
        options = options if name != "ZDIFF" or self.random.random() < 0.1 else []
        return self.pick([[name, *self.counted(keys), *options, *self.maybe("WITHSCORES")],
                          [name, *self.counted(keys), *options, "WITHSCORES"],
                          [name + "STORE", self.key("zset"), *self.counted(keys), *options],
                          ["ZINTERCARD", *self.counted(keys), *self.maybe("LIMIT", self.integer(COUNTS))]])

    # Lists and blocking pops

    def element(self) -> str:
        return self.pick(MEMBERS[:self.pick([3, len(MEMBERS)])])

    def side(self) -> str:
        return self.mostly(["LEFT", "right"], ["x", "MIN"])

    def make_push(self) -> Command:
        name = self.pick(["LPUSH", "RPUSH"]) + self.pick(["", "", "X"])
        return [name, self.key("list"), *self.several(lambda: [self.element()], most=6)]

    def make_list_index(self) -> Command:
        key, index, other = self.key("list"), self.integer(INDEXES), self.integer(INDEXES)
        one = self.integer(INDEXES[:-2])  # Redis 7.4 cuts the index of an element to 32 bits
        return self.pick([["LLEN", key], ["LINDEX", key, one], ["LSET", key, one, self.element()],
                          ["LRANGE", key, index, other], ["LTRIM", key, index, other]])

    def make_list_value(self) -> Command:
        key, element = self.key("list"), self.element()
        options = self.several(lambda: self.pick([["RANK", self.integer(INDEXES)], ["count", self.integer(COUNTS)],
                                                  ["MAXLEN", self.integer(COUNTS)]]), 0, 3)
        return self.pick([["LPOS", key, element, *options], ["LREM", key, self.integer(INDEXES), element],
                          ["LINSERT", key, self.mostly(["BEFORE", "after"], ["x"]), element, self.element()]])

    def make_list_pop(self) -> Command:
        keys, count = self.several(lambda: [self.key("list")], 2, 3), self.integer(COUNTS[:4] * 3 + COUNTS)
        return self.pick([[self.pick(["LPOP", "RPOP"]), keys[0], *self.maybe(count)], ["RPOPLPUSH", *keys[:2]],
                          ["LMOVE", *keys[:2], self.side(), self.side()],
                          ["LMPOP", *self.counted(keys), self.side(), *self.maybe("COUNT", count)]])

    def make_blocking_pop(self) -> Command:
        lists, zsets = (self.several(lambda kind=kind: [self.key(kind)], most=3) for kind in ("list", "zset"))
        timeout, count = self.mostly(["0.001", "1e-4"], NO_TIMEOUTS), self.maybe("COUNT", self.integer(COUNTS))
        return self.pick([[self.pick(["BLPOP", "BRPOP"]), *lists, timeout],
                          [self.pick(["BZPOPMIN", "BZPOPMAX"]), *zsets, timeout],
                          ["BRPOPLPUSH", lists[0], self.key("list"), timeout],
                          ["BLMOVE", lists[0], self.key("list"), self.side(), self.side(), timeout],
                          ["BLMPOP", timeout, *self.counted(lists), self.side(), *count],
                          ["BZMPOP", timeout, *self.counted(zsets), self.mostly(["MIN", "max"], ["x"]), *count]])

    # Bits, hashes and keys

    def make_bit(self) -> Command:
        key, offset = self.key("string"), self.mostly(BIT_OFFSETS, [*NO_BIT_OFFSETS, "#1"])
        return self.pick([["SETBIT", key, offset, self.mostly(["0", "1", "1"], ["2", "-1", ""])],
                          ["GETBIT", key, self.pick([offset, "4294967295"])], ["GET", key],
                          ["SET", key, self.pick(["", "12", "\0" * 20 + "a", "text of some length"])]])

    def make_bit_search(self) -> Command:
        ends = [self.integer(INDEXES + ["9", "70", "-9"]) for _ in range(2)] + [self.mostly(["BIT", "byte"], ["x"])]
        head = self.pick([["BITCOUNT", self.key("string")], ["BITPOS", self.key("string"), self.mostly("01", "2x")]])
        return head + ends[:self.random.randint(0, 3)]

    def make_bitop(self) -> Command:
        return ["BITOP", self.mostly(["AND", "or", "XOR", "NOT"], ["x"]),
                *self.several(lambda: [self.key("string")], 2, self.pick([2, 4]))]

    def field(self) -> Command:
        place = [self.mostly(BIT_TYPES, ["u64", "i0", "i65", "I8", "u", ""]),
                 self.mostly([*BIT_OFFSETS, "#0", "#3"], NO_BIT_OFFSETS)]
        return self.pick([["GET", *place], ["get", *place], ["SET", *place, self.integer(OPERANDS)],
                          ["INCRBY", *place, self.integer(OPERANDS)],
                          ["OVERFLOW", self.mostly(["WRAP", "sat", "FAIL"], ["x"])]])

    def make_bitfield(self) -> Command:
        return [self.pick(["BITFIELD"] * 3 + ["BITFIELD_RO"]), self.key("string"), *self.several(self.field, 0, 5)]

    def make_hash(self) -> Command:
        key, field = self.key("hash"), self.pick(MEMBERS[:4])
        pairs = self.several(lambda: [self.pick(MEMBERS[:4]), self.pick([self.score(), self.pick(INDEXES)])])
        return self.pick([[self.pick(["HINCRBYFLOAT", "HSETNX"]), key, field, self.score()],
                          [self.pick(["HSET", "HMSET"]), key, *pairs], ["HDEL", key, *self.members()],
                          ["HINCRBY", key, field, self.integer(INDEXES)], ["HGETALL", key]])

    def make_hyperloglog(self) -> Command:
        keys = self.several(lambda: [self.mostly(SKETCHES, ["{t}other"])], most=3)
        elements = [str(self.random.randrange(9999)) for _ in range(self.pick([0, 1, 3, 50]))]
        return self.pick([["PFADD", keys[0], *elements], ["PFADD", keys[0], *self.members()], ["PFCOUNT", *keys],
                          ["PFMERGE", *keys], ["SET", "{t}other", "text"], ["DEL", keys[0]]])

    def make_lcs(self) -> Command:
        options = self.maybe("LEN") + self.maybe("IDX") + self.maybe("WITHMATCHLEN")
        return ["LCS", self.key("string"), self.key("string"), *options,
                *self.maybe("MINMATCHLEN", self.integer(COUNTS))]

    def make_weight(self) -> Command:
        member, weight = self.pick(MEMBERS[:9]), self.pick(SCORES[:12])
        return self.pick([["SET", f"{{t}}w:{member}", weight], ["HSET", f"{{t}}o:{member}:", "f", weight],
                          ["RPUSH", "{t}numbers", *self.several(lambda: [self.pick(SCORES[:14])])]])

    def make_sortable(self) -> Command:
        return [*self.pick([["RPUSH", "{t}texts"], ["SADD", "{t}tags"]]), *self.members()]

    def make_sort(self) -> Command:
        """Equal texts of BY have no order, and neither has a set. Redis compares texts only up to a NUL.

        SORT has keys of its own, because it changes how Redis stores the score -0 in a sorted set.
        """
        key = self.mostly(["{t}texts", "{t}tags", self.lex_key(), "{t}numbers", "{t}numbers"], ["{t}other"])
        store = self.maybe("STORE", "{t}sorted")
        patterns = ["{t}w:*", "{t}o:*:->f", "{t}o:*:->"]
        alpha = [["ALPHA"]] * bool(store or key == "{t}numbers")
        order = self.pick([[], ["BY", self.pick(patterns)], *alpha, *[["by", "nothing"]] * len(alpha)])
        gets = self.several(lambda: ["GET", self.pick(["#", "{t}store", *patterns])], 0, 2)
        return [self.pick(["SORT", "SORT", "SORT_RO"]), key, *order, *self.maybe(self.pick(["ASC", "DESC"])), *gets,
                *self.maybe("LIMIT", self.integer(INDEXES), self.integer(COUNTS)), *store]

    def make_key(self) -> Command:
        kind = self.pick(list(KEYS))
        key, other = self.key(kind), self.key(kind)
        options = self.maybe("REPLACE") + self.maybe("DB", self.mostly(["0"], ["1", "-1", "x", "99999999999"]))
        return self.pick([["COPY", key, other, *options], [self.pick(["RENAMENX", "RENAME"]), key, other],
                          ["EXPIREAT", key, "4000000000"], [self.pick(["EXPIRETIME", "TYPE", "EXISTS", "DEL"]), key],
                          ["MOVE", key, self.mostly(["1", "2"], ["0", "16", "-1", "x", "99999999999"])]])

    def make_other_type(self) -> Command:
        """Commands on strings and hashes meet collections."""
        name, *args = self.pick([["GET"], ["STRLEN"], ["APPEND", "x"], ["INCR"], ["INCRBYFLOAT", "1"], ["GETDEL"],
                                 ["GETEX", "PERSIST"], ["GETRANGE", "0", "3"], ["SETRANGE", "1", "x"], ["GETSET", "x"],
                                 ["SETRANGE", "1", ""], ["SET", "x", "XX", "GET"], ["MGET"], ["HGET", "a"], ["HLEN"],
                                 ["HSET", "a", "1"], ["HDEL", "a"], ["HINCRBY", "a", "1"], ["HSCAN", "0"]])
        key = "{t}" + self.pick(KEYS["set"] + KEYS["zset"] + KEYS["list"] + KEYS["stream"])
        return [name, key, *args] if self.random.random() < 0.7 else ["DEL", key]


# A further word would be a key of another slot, or an option of a later Redis.
NO_STRAYS = {"SUNION", "SINTER", "SDIFF", "SUNIONSTORE", "SINTERSTORE", "SDIFFSTORE", "BITOP", "DEL", "EXISTS",
             "MGET", "ZRANK", "ZREVRANK", "BLPOP", "BRPOP", "BZPOPMIN", "BZPOPMAX", "XREAD", "XREADGROUP",
             "PFCOUNT", "PFMERGE"}
LONG_SCORE = re.compile(rb"(?:\$\d+\r\n|,)(-?(?=[\d.]{12})(?:\d+\.\d+(?:e[+-]\d+)?|\d{19,}))\r\n")
SAMPLES = {"SPOP", "SRANDMEMBER", "ZRANDMEMBER", "HRANDFIELD"}
UNORDERED = {"SMEMBERS", "SUNION", "SINTER", "SDIFF", "HGETALL", "HKEYS", "HVALS", *SAMPLES}


def split_array(reply: bytes) -> tuple[bytes, list[bytes]]:
    """The head of an array, and the bytes of its elements."""
    def skip(at: int) -> int:
        end = reply.index(b"\r\n", at) + 2
        kind, number = reply[at:at + 1], reply[at + 1:end - 2]
        if kind == b"$" and number != b"-1":
            return end + int(number) + 2
        for _ in range(int(number) * (1 + (kind == b"%")) if kind in b"*~%" else 0):
            end = skip(end)
        return end

    at = reply.index(b"\r\n") + 2
    head, elements = reply[:at], []
    while at < len(reply):
        elements.append(reply[at:skip(at)])
        at += len(elements[-1])
    return head, elements


def comparable(args: Command, reply: bytes) -> object:
    """A reply without what Redis leaves unspecified: the order of a set or map, and how ZSCAN writes a score.

    Of the texts with 16 or 17 digits that are read as the same score, Redis does not always choose the nearest.
    """
    if args[0].removeprefix("B").startswith("Z"):
        reply = LONG_SCORE.sub(lambda found: b",%a\r\n" % float(found[1]), reply)
    if reply[:1] not in b"*~%":
        return reply
    if args[0] in TIMES:
        return rounded_times(args, reply)
    if args[0] in SEARCHES and not ({"ASC", "desc"} & set(args) or ("COUNT" in args and "ANY" not in args)):
        return sorted(split_array(reply)[1])
    if args[0] in ("XPENDING", "XINFO"):
        return without_times(args, reply)
    if args[0] in ("HSCAN", "SSCAN", "ZSCAN"):
        cursor, page = split_array(reply)[1]
        found = split_array(page)[1]
        if args[0] == "SSCAN":
            return cursor, sorted(found)
        if args[0] == "HSCAN":
            return cursor, sorted(zip(found[::2], found[1::2]))
        return cursor, sorted(zip(found[::2], (float(score.split()[-1].lstrip(b",")) for score in found[1::2])))
    if args[0] not in UNORDERED:
        return reply
    head, elements = split_array(reply)
    has_values = args[0] == "HGETALL" or (len(args) == 4 and args[0] in ("ZRANDMEMBER", "HRANDFIELD"))
    is_flat = has_values and elements and elements[0][:1] == b"$"
    return head, sorted(map(bytes.__add__, elements[::2], elements[1::2]) if is_flat else elements)
