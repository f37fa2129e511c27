"""Lua scripts compared with Redis 7.4: conversions, errors, libraries and random programs.

Both nodes of a cluster are asked in turn, so every script is once sent through the node that does not lead its keys.
"""
import contextlib
import hashlib
import random
import re

import pytest

import resp_ends
from lua_cases import GROUPS
from resp_replies import check
from test_resp_scripts import fresh  # noqa: F401
from test_resp_wrapped import ENDS, TaggedCommands, open_pair, run_transaction

ARGUMENTS = (2, "{t}a", "{t}b", "one", 2, "")
DBSIZE = "return redis.call('dbsize')"  # works only with one writer


@pytest.fixture(scope="module", params=ENDS)
def pair(request):
    made = open_pair(request, resp_ends.Pair)
    made.alone = made.nodes == 1 and (made.node_process or made.node.ask("EVAL", DBSIZE, 0).startswith(b":"))
    yield made
    made.close()


@pytest.fixture
def seeded(request):
    return random.Random(f"{request.config.getoption('--seed')} {request.node.name}")


def same(pair, *args):
    theirs, ours = pair.both(*args)
    assert ours == theirs, args
    return ours


def digest(script):
    return hashlib.sha1(script.encode()).hexdigest()


def literal(value):
    data = value if isinstance(value, bytes) else str(value).encode()
    return '"' + "".join(f"\\{byte:03}" for byte in data) + '"'


@pytest.mark.parametrize("command, proto", [("EVAL", 2), ("EVAL", 3), ("EVAL_RO", 2)])
@pytest.mark.parametrize("group", GROUPS)
@pytest.mark.redis_7_4
def test_written_cases(pair, group, command, proto):
    pair.both("HELLO", proto)
    differences = []
    for script in GROUPS[group]:
        commands = [(command, script, *ARGUMENTS), ("MGET", "{t}a", "{t}b"), ("FLUSHALL",)]
        theirs, ours = pair.redis.ask_all(commands), pair.node.ask_all(commands)
        reordered = "hgetall" in script and resp_ends.only_order_differs(theirs[0], ours[0])
        if ours[1:] != theirs[1:] or (ours[0] != theirs[0] and not reordered):
            differences.append(f"{script}\n  redis:    {theirs!r:.300}\n  slipring: {ours!r:.300}")
    assert not differences, "\n".join(differences)


@pytest.mark.parametrize("key", ("i", "-i"))
def test_cmsgpack_counts_beyond_16_bits(pair, key):
    same(pair, "EVAL", f"local t = {{}} for i = 1, 70000 do t[{key}] = i end local packed = cmsgpack.pack(t) "
         f"local i = 69999 return {{packed:sub(1, 5), #packed, cmsgpack.unpack(packed)[{key}]}}", 0)


def test_the_script_cache(pair):
    script = "return ARGV[1] .. redis.call('incr', KEYS[1])"
    sha = digest(script)
    commands = [
        ("EVALSHA", sha, 1, "n", "a"), ("SCRIPT", "EXISTS", sha), ("SCRIPT", "LOAD", script),
        ("EVALSHA", sha, 1, "n", "b"), ("EVALSHA", sha.upper(), 1, "n", "c"), ("EVALSHA_RO", sha, 1, "n", "d"),
        ("EVALSHA", sha, 2, "n"), ("SCRIPT", "FLUSH"), ("EVALSHA", sha, 1, "n", "e"), ("EVAL", script, 1, "n", "f"),
        ("EVALSHA", sha, 1, "n", "g"),
        ("SCRIPT", "LOAD", "return +"), ("SCRIPT", "LOAD", "#!perl\n"), ("SCRIPT", "EXISTS", digest("return +"), sha),
        ("SCRIPT", "LOAD", ""), ("EVALSHA", digest(""), 0), ("EVALSHA", sha + script, 1, "n", "h"), ("SCRIPT", "KILL"),
        ("EVAL", sha + "return 1", 0), ("EVAL", "return #ARGV", 0, *range(300)), ("EVAL", "return 1", "0"),
    ]
    assert pair.node.ask_all(commands) == pair.redis.ask_all(commands)
    text = b'EVAL "return {KEYS[1], ARGV}" 1 k "a b" c\r\nEVALSHA %s 1 n i\r\nEVAL return 0\r\n' % sha.encode()
    assert pair.node.talk(text) == pair.redis.talk(text)


def test_scripts_in_transactions(pair):
    script = "return redis.call('incrby', KEYS[1], ARGV[1])"
    sha = digest(script)
    for commands in (
        [("EVALSHA", sha, 1, "{t}a", 1), ("EVAL", script, 1, "{t}a", 2), ("GET", "{t}a"),
         ("EVALSHA", sha, 1, "{t}b", 3)],
        [("SET", "{t}a", "word"), ("EVALSHA", sha, 1, "{t}a", 1), ("EVAL", "return +", 0), ("EVAL", "", 9), ("PING",)],
        [("EVAL", "return 1", 0), ("EVAL_RO", "return redis.call('del', KEYS[1])", 1, "{t}a"), ("DEL", "{t}a")],
        [("EVALSHA", sha, 1, f"{{t}}{i % 7}", i) for i in range(300)],
        # These cannot be one step in a cluster.
        [("EVALSHA", sha, 1, f"key{i % 7}", i) for i in range(100)],
        [("SCRIPT", "FLUSH"), ("SCRIPT", "LOAD", script), ("EVALSHA", sha, 1, "n", 1), ("DBSIZE",),
         ("EVAL", "return 2", 0)],
    ):
        for watches in (False, True):
            if watches and not (pair.has_slots and "{t}" not in str(commands)):
                same(pair, "WATCH", "{t}other")
            assert run_transaction(pair.node, commands) == run_transaction(pair.redis, commands), commands


def test_pipelines_keep_their_order(pair, seeded):
    """Light and heavy scripts, long replies and other commands, on keys of several owners."""
    append = "for i = 1, ARGV[2] do end redis.call('append', KEYS[1], ARGV[1]) return redis.call('get', KEYS[1])"
    large = "return redis.call('incr', KEYS[1]) .. ('x'):rep(ARGV[1])"
    same(pair, "SCRIPT", "LOAD", append)
    for _ in range(6):
        commands = []
        for i in range(200):
            key = seeded.choice("abcd")
            commands.append(seeded.choices([
                ("EVALSHA", digest(append), 1, key, i, seeded.choice((0, 0, 0, 5000, 50000))),
                ("EVAL_RO", "return redis.call('strlen', KEYS[1])", 1, key), ("EVAL", large, 1, "n", 900000),
                ("GET", key), ("SET", key, i), ("EVALSHA", "0" * 40, 0), ("EVAL", "return 1", 0),
            ], (40, 10, 2, 2, 2, 1, 1))[0])
        assert pair.node.ask_all(commands) == pair.redis.ask_all(commands)
    commands = [("EVAL", large, 1, "n", 1000000)] * 20
    assert pair.node.ask_all(commands) == pair.redis.ask_all(commands)


def test_watching_and_caching_clients_see_what_a_script_writes(pair):
    for end, address in ((pair.redis, pair.redis_address), (pair.node, pair.node_address)):
        end.ask_all([("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("WATCH", "{t}k")])
        assert end.ask("EVAL_RO", "return redis.call('get', KEYS[1])", 1, "{t}k") == b"_\r\n"
        with contextlib.closing(resp_ends.End(address)) as other:
            other.ask("EVAL", "redis.call('set', KEYS[1] .. 'k', 1)", 1, "{t}")
        assert end.reply() == b">2\r\n$10\r\ninvalidate\r\n*1\r\n$4\r\n{t}k\r\n"
        assert end.ask_all([("MULTI",), ("EVAL", "return 1", 0), ("EXEC",)])[-1] == b"_\r\n"


def test_listings_see_the_writes_of_their_script(pair, seeded):
    if not pair.alone:
        assert b"writers: one" in pair.node.ask("EVAL", DBSIZE, 1, "k")
        return
    listing = """
        local cursor, seen, scanned = '0', {}, {}
        repeat
            local page = redis.call('scan', cursor, 'count', ARGV[1], 'type', 'string')
            cursor = page[1]
            for _, key in ipairs(page[2]) do scanned[#scanned + 1] = not seen[key] and key or nil seen[key] = true end
        until cursor == '0'
        local keys, any = redis.call('keys', 'k1*'), redis.call('randomkey')
        table.sort(keys) table.sort(scanned)
        return {redis.call('dbsize'), keys, scanned, any and redis.call('exists', any)}"""
    kinds = ("redis.call('set', 'k%d', 1)", "redis.call('del', 'k%d')", "redis.pcall('hset', 'k%d', 1, 1)")
    for count in (1, 1, 3, 3, 3, 40, 40, 3000, 3000, 3000):
        writes = [seeded.choice(kinds) % seeded.randrange(count) for _ in range(count)]
        same(pair, "EVAL", " ".join(writes) + listing, 0, seeded.choice((1, 10, 1000)))
        if seeded.random() < 0.2:
            same(pair, "FLUSHALL")
    same(pair, "EVAL", "for _, key in ipairs(redis.call('keys', '*')) do redis.call('del', key) end" + listing, 0, 10)


@pytest.mark.parametrize("proto", (2, 3))
def test_random_commands_in_scripts(pair, seeded, proto):
    source = TaggedCommands(seeded)
    pair.both("HELLO", proto)
    for _ in range(60):
        commands = [source.pick(source.makers)() for _ in range(source.pick((1, 5, 40)))]
        calls = "".join(f"r[#r + 1] = redis.pcall(unpack{{{', '.join(map(literal, args))}}}) or false\n"
                        for args in commands)
        script = f"redis.setresp({proto}) local r = {{}}\n{calls}return r"
        replies = []
        for end in (pair.redis, pair.node):
            end.socket.sendall(resp_ends.command("EVAL", script, 1, "{tag}"))
            assert end.line() == b"*%d" % len(commands)
            replies.append([end.reply() for _ in commands])
        for i, (args, theirs, ours) in enumerate(zip(commands, *replies)):
            if theirs.startswith(b"%"):  # a Lua table has no order
                assert sorted(ours.split(b"\r\n")) == sorted(theirs.split(b"\r\n")), args
            else:
                check(args, theirs, ours, commands[:i])


class Programs:
    """Random programs of the variables a, b and c. Many of them fail, and then the errors are compared."""

    ITEMS = [*"ab1 .-]^$()", "%a", "%d", "%S", "%w", "%.", "%z", "[ab]", "[^a]", "[a-c%d]", "[]]", "%b()", "%f[%w]",
             "%1", "()", "(.)", "(a*)", "%", "["]
    FUNCTIONS = {
        "tonumber": 1, "type": 1, "math.floor": 1, "math.max": 2, "bit.bxor": 2, "bit.tohex": 2, "string.sub": 3,
        "string.upper": 1, "string.byte": 2, "string.find": 3, "table.concat": 2, "table.remove": 2,
        "table.sort": 1, "unpack": 1, "select": 3, "cjson.decode": 1, "redis.sha1hex": 1, "redis.status_reply": 1,
        "redis.error_reply": 1, "rawequal": 2, "rawget": 2, "next": 1, "assert": 2,
    }

    def __init__(self, random_):
        self.random, self.pick = random_, random_.choice

    def text(self):
        return literal("".join(self.random.choices("aab1 (.)\0", k=self.random.randrange(12))))

    def pattern(self):
        count = self.random.randrange(5)
        return literal("".join(self.pick(self.ITEMS) + self.pick(("", "", "", *"*+-?")) for _ in range(count)))

    def value(self, depth):
        def some(count):
            return ", ".join(self.value(depth - 1) for _ in range(count))

        def call(name):
            return f"{name}({some(self.FUNCTIONS[name])})"
        if depth == 0:
            return self.pick(("a", "b", "c", "nil", "true", "0", "1", "2", "-1", "2.5", "'7'", "ARGV[2]", self.text()))
        return self.pick((
            lambda: f"({some(1)} {self.pick(('+', '*', '%', '..', '==', '<', 'and', 'or', 'or'))} {some(1)})",
            lambda: "{" + some(self.random.randrange(4)) + "}",
            lambda: call(self.pick(list(self.FUNCTIONS))),
            lambda: f"{{pcall(function() return {some(2)} end)}}",
            lambda: f"{{pcall(cjson.encode, {some(1)})}}",
            lambda: f"{{pcall(string.{self.pick(('find', 'match'))}, {self.text()}, {self.pattern()}, {some(1)})}}",
            lambda: f"{{pcall(string.gsub, {self.text()}, {self.pattern()}, {self.pick(('<%0>', '%1%2', ''))!r})}}",
            lambda: f"{{pcall(redis.call, {self.pick(('set', 'append', 'incrby', 'hget'))!r}, KEYS[1], {some(1)})}}",
            lambda: f"redis.call({self.pick(('get', 'incr', 'del', 'type', 'hgetall'))!r}, KEYS[{self.pick('12')}])",
        ))()

    def statement(self):
        name = self.pick("abc")
        return self.pick((
            lambda: f"{name} = {self.value(1)}",
            lambda: f"pcall(function() {name} = {self.value(3)} end)",
            lambda: f"table.insert({name}, {self.pick(('', '1, ', '3, '))}{self.text()})",
            lambda: f"if {self.value(1)} then {name} = {self.value(1)} end",
            lambda: f"for x, y in ({self.text()}):gmatch({self.pattern()}) do {name} = {{{name}, x, y}} end",
        ))()

    def program(self):
        body = "\n".join(self.statement() for _ in range(self.random.randrange(1, 5)))
        return f"local a, b, c = 3, '4', {{5}}\n{body}\nreturn {{{{a}}, {{b}}, {{c}}}}"


def test_random_programs(pair, seeded):
    programs, failed = Programs(seeded), 0
    pair.both("HELLO", seeded.choice((2, 3)))
    for _ in range(1500):
        script = programs.program()
        theirs, ours = pair.both("EVAL", script, *ARGUMENTS)
        assert ours == theirs, script
        failed += ours.startswith(b"-")
    assert 50 < failed < 1000
    same(pair, "MGET", "{t}a", "{t}b")


SHOW = """local function show(v) if type(v) ~= 'table' then return type(v) .. ' ' .. (type(v) == 'number' and
  ('%.17g'):format(v) or tostring(v)) end
  local t = {} for k, x in pairs(v) do t[#t + 1] = show(k) .. '=' .. show(x) end table.sort(t)
  return '{' .. table.concat(t, ',') .. '}' end
"""
EDGES = [sign * (2 ** bits + step) for bits in (0, 5, 7, 8, 15, 16, 31, 32, 52)
         for step in (-1, 0, 1) for sign in (1, -1)]


def test_random_records(pair, seeded):
    fields = [*"bBhHlLTiIfdxcs<>! ", "!2", "!4", "i1", "I2", "i3", "I5", "i8", "I12", "c0", "c3", "Bc0", "?"]
    succeeded = 0
    for _ in range(600):
        form = "".join(seeded.choices(fields, k=seeded.randrange(6)))
        form = re.sub(r"([fd][x<>!24 ?]*)c0", r"\1c3", form)  # in Redis, a length beyond 2**64 is undefined
        values = ", ".join(str(seeded.choice([*EDGES, 1.5, -0.1])) for _ in range(seeded.choice((1, 6, 10))))
        data = bytes(seeded.choices(b"\0\1\2a\x7f\x80\xf0", k=seeded.randrange(40)))
        script = (f"{SHOW} return show{{{{pcall(struct.pack, ARGV[1], {values})}}, {{pcall(struct.size, ARGV[1])}},"
                  f" {{pcall(struct.unpack, ARGV[1], ARGV[2], {seeded.randint(1, 3)})}}}}")
        succeeded += same(pair, "EVAL", script, 0, form, data).count(b"boolean true")
    assert 900 < succeeded < 1700


def test_random_message_packs(pair, seeded):
    def value(depth):
        def some():
            return [value(depth - 1) for _ in range(seeded.choice((0, 1, 3, 15, 16) if depth == 1 else (1, 2)))]
        makers = [lambda: str(seeded.choice([*EDGES, 0.25, 1e-3, 1e40])), lambda: seeded.choice(("true", "false")),
                  lambda: f"('x'):rep({seeded.choice((0, 1, 31, 32, 255, 256, 65535, 65536)[:8 - 2 * (depth < 3)])})",
                  lambda: "{" + ", ".join(some()) + "}",
                  lambda: "{" + ", ".join(f"[{-i}] = {text}" for i, text in enumerate(some())) + "}"]
        return seeded.choice(makers if depth > 0 else makers[:3])()

    for _ in range(400):
        reply = same(pair, "EVAL", f"return cmsgpack.pack({value(3)}, {value(2)})", 0)
        packed = bytearray(reply.partition(b"\r\n")[2][:-2])
        for _ in range(seeded.choice((0, 0, 1, 3))):
            packed[seeded.randrange(len(packed))] = seeded.choice((seeded.randrange(256), seeded.randrange(192, 224)))
        call = seeded.choice(("unpack, ARGV[1]", "unpack_one, ARGV[1], 1", "unpack_limit, ARGV[1], 1"))
        same(pair, "EVAL", f"{SHOW} return show{{pcall(cmsgpack.{call})}}", 0, bytes(packed))
