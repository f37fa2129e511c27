"""Scripts of locks and counters, run as they are, and as the node's own texts that replace them with scripts off.

The libraries are those that LUA.md names; their scripts stand here as what they do, not as they are spelt.
"""
import re

import pytest

import resp_ends
from collection_commands import split_array
from resp_replies import same

GET = "redis.call('get', KEYS[1])"
SET = "redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2])"
DEL = "redis.call('del', KEYS[1])"
PEXPIRE = "redis.call('pexpire', KEYS[1], ARGV[2])"
EACH = "for i, key in ipairs(KEYS) do"
LIBRARIES = {
    "redis-py": {
        "release": f"local t = {GET} if not t or t ~= ARGV[1] then return 0 end {DEL} return 1",
        "reacquire": f"local t = {GET} if not t or t ~= ARGV[1] then return 0 end {PEXPIRE} return 1",
        "extend": f"local t = {GET} if not t or t ~= ARGV[1] then return 0 end local left = redis.call('pttl', KEYS[1]) if not left then left = 0 end "
                  "if left < 0 then return 0 end local new = ARGV[2] if ARGV[3] == '0' then new = ARGV[2] + left end "
                  "redis.call('pexpire', KEYS[1], new) return 1",
    },
    "node-redlock": {
        "acquire": f"{EACH} if redis.call('exists', key) == 1 then return 0 end end "
                   f"{EACH} redis.call('set', key, ARGV[1], 'PX', ARGV[2]) end return #KEYS",
        "extend": f"{EACH} if redis.call('get', key) ~= ARGV[1] then return 0 end end "
                  f"{EACH} redis.call('set', key, ARGV[1], 'PX', ARGV[2]) end return #KEYS",
        "release": f"local n = 0 {EACH} if redis.call('get', key) == ARGV[1] then redis.pcall('del', key) n = n + 1 end end return n",
        "acquire, 3": "return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])",
    },
    "redsync": {
        "release": f"local v = {GET} if v == ARGV[1] then return {DEL} elseif v == false then return -1 else return 0 end",
        "extend": f"if {GET} == ARGV[1] then return {PEXPIRE} else return 0 end",
        "extend or acquire": f"if {GET} == ARGV[1] then return {PEXPIRE} elseif {SET[:-1]}, 'NX') then return 1 else return 0 end",
    },
    "redlock-rb": {
        "lock": f"if (redis.call('exists', KEYS[1]) == 0 and ARGV[3] == 'yes') or {GET} == ARGV[1] then return {SET} end",
        "unlock": f"if {GET} == ARGV[1] then return {DEL} else return 0 end",
        "time left": f"return {{ {GET}, redis.call('pttl', KEYS[1]) }}",
    },
    "RedLock.net": {
        "extend": f"local v = {GET} if (v == false) then return {SET} and 1 or 0 elseif (v == ARGV[1]) then return {PEXPIRE} else return -1 end",
        "unlock": f"if {GET} == ARGV[1] then return {DEL} else return 0 end",
    },
    "spring-integration": {
        "obtain": f"local holder = {GET} if holder == ARGV[1] then {PEXPIRE} return true elseif not holder then {SET} return true end return false",
        "renew": f"if ({GET} == ARGV[1]) then {PEXPIRE} return true end return false",
        "unlock": f"local holder = {GET} if holder == ARGV[1] then redis.call('UNLINK', KEYS[1]) return true end return false",
    },
    "laravel": {
        "add": "return redis.call('exists', KEYS[1]) < 1 and redis.call('setex', KEYS[1], ARGV[2], ARGV[1])",
        "release": f'if {GET} == ARGV[1] then\n    return redis.call("del",KEYS[1])\nelse\n    return 0\nend',
    },
}
SPELLINGS = {
    "delete": [
        f"if {GET}==ARGV[1] then return redis.call(\"DEL\",KEYS[1]) end return 0;",
        f"if({GET} == ARGV[1]) then return {DEL} end return 0",
        f"--[==[ ours? ]] ]==] if {GET} == ARGV[1] then --[[ yes ]] return {DEL} end return 0",
        f"-- ours?\nif {GET} == ARGV[1] then {DEL} return 1 else return 0 end",
        f"#!lua\nif ARGV[1] == {GET} then redis.pcall('unlink', KEYS[1]) return 1 end return 0",
        "local key = KEYS[1]; local value = ARGV[1]; if redis.call('get', key) == value then return redis.call('del', key); else return 0; end",
        f"if {GET} ~= ARGV[1] then return 0 end return {DEL}",
        f"if {GET} == ARGV[1] then return {DEL} end",
        f"if {GET} == ARGV[1] then {DEL} return true else return nil end",
    ],
    "renew": [
        f"if {GET} == ARGV[1] then return redis.call('pexpire', KEYS[1], tonumber(ARGV[2])) else return 0 end",
        f"local ttl = tonumber(ARGV[2]) if {GET} == ARGV[1] then return redis.call('pexpire', KEYS[1], ttl) else return 0 end",
        f"if {GET} == ARGV[1] then {PEXPIRE} return 1 end return 0",
        f"if ({GET} == ARGV[1]) then return redis.call('expire', KEYS[1], ARGV[2]) else return 0 end",
        f"local holder = {GET} if holder == ARGV[1] then return redis.call('expire', KEYS[1], ARGV[2]) end",
    ],
    "replace": [
        f"if {GET} == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) return 1 end return 0",
        f"local now = {GET} if now == ARGV[1] then return redis.call('set', KEYS[1], ARGV[2]) else return nil end",
        f"if {GET} == ARGV[1] then return redis.call('set', KEYS[1], ARGV[2]) else return 0 end",
        f"local new = ARGV[2] local now = {GET} if not now or now ~= ARGV[1] then return 0 end redis.call('set', KEYS[1], new) return 1",
        f"if {GET} == ARGV[1] then redis.call('set', KEYS[1], ARGV[2]) return true end return false",
    ],
    "acquire": [
        f"if {SET[:-1]}, 'NX') then return 1 else return 0 end",
        "if redis.call('set', KEYS[1], ARGV[1], 'NX', 'EX', ARGV[2]) then return true else return false end",
        "if redis.call('setnx', KEYS[1], ARGV[1]) == 1 then return redis.call('expire', KEYS[1], ARGV[2]) else return 0 end",
        f"local is_new = redis.call('SETNX', KEYS[1], ARGV[1]) if is_new == 1 then {PEXPIRE} return true else return false end",
    ],
}
SWAPS = [  # the third argument is a time
    f"if {GET} == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2], 'PX', ARGV[3]) return 1 end return 0",
    f"local ttl = tonumber(ARGV[3]) if {GET} == ARGV[1] then redis.call('psetex', KEYS[1], ttl, ARGV[2]) return 1 else return 0 end",
    f"if {GET} == ARGV[1] then return redis.call('SET', KEYS[1], ARGV[2], 'EX', ARGV[3]) end",
    f"if {GET} ~= ARGV[1] then return 0 end redis.call('set', KEYS[1], ARGV[2], 'EX', tonumber(ARGV[3])) return 1",
]
INCRBY = "redis.call('INCRBY', KEYS[1], ARGV[1])"
COUNTERS = {  # of django-redis
    "incr": f"\n                    return {INCRBY}\n                    ",
    "incr of what is there": f"local exists = redis.call('EXISTS', KEYS[1])\nif (exists == 1) then\n return {INCRBY}\nelse return false end\n",
}
INCR, ADD = "local n = redis.call('INCR', KEYS[1])", "local n = redis.call('INCRBY', KEYS[1], ARGV[1])"
PTTL, TTL = "redis.call('pttl', KEYS[1])", "redis.call('ttl', KEYS[1])"
EXPIRE, PEXPIRE_1 = "redis.call('expire', KEYS[1], ARGV[1])", "redis.call('pexpire', KEYS[1], ARGV[1])"
LIMITERS = {  # what is added is the first argument, or 1, in which case it may be the time
    "rate-limiter-flexible": f"redis.call('set', KEYS[1], 0, 'EX', ARGV[2], 'NX') {ADD} local left = {PTTL} "
                             f"if left == -1 then redis.call('expire', KEYS[1], ARGV[2]) left = 1000 * ARGV[2] end return {{n, left}}",
    "rate-limit-redis": f"local ms = tonumber(ARGV[1]) local left = {PTTL} "
                        f"if left <= 0 then redis.call('SET', KEYS[1], 1, 'PX', ms) return {{1, ms}} end {INCR} return {{n, left}}",
    "rate-limit-redis 5": f"local ms = tonumber(ARGV[2]) local always = ARGV[1] == '1' local left = {PTTL} "
                        f"if left <= 0 then redis.call('SET', KEYS[1], 1, 'PX', ms) return {{1, ms}} end {INCR} "
                        f"if always then redis.call('PEXPIRE', KEYS[1], ms) left = ms end return {{n, left}}",
    "rate-limit-redis 4": f"{INCR} local left = {PTTL} if left < 0 or ARGV[1] == '1' then redis.call('PEXPIRE', KEYS[1], tonumber(ARGV[2])) "
                          "left = tonumber(ARGV[2]) end return {n, left}",
    "limits": "local n local by = tonumber(ARGV[2]) n = redis.call('incrby', KEYS[1], by) "
              f"if tonumber(n) == by then {EXPIRE} end return n",
    "first": f"{INCR} if n == 1 then {EXPIRE} end return n",
    "first, by an argument": f"{ADD} if n == tonumber(ARGV[1]) then {PEXPIRE} end return n",
    "first, and the time left": f"local key = KEYS[1] local ms = tonumber(ARGV[1]) local n = redis.call('incr', key) "
                                "if n == 1 then redis.call('pexpire', key, ms) end local left = redis.call('PTTL', key) return {n, left}",
    "first, and the seconds left": f"{INCR} if (n == 1) then {EXPIRE} end return {{ n, {TTL} }}",
    "no time": f"{ADD} if {TTL} < 0 then {PEXPIRE} end return n",
    "no time, and the time left": f"{INCR} local left = {PTTL} if left < 0 then {PEXPIRE_1} left = tonumber(ARGV[1]) end return {{n, left}}",
    "no time, and the seconds left": f"{ADD} local left = {TTL} if left == -1 then redis.call('expire', KEYS[1], ARGV[2]) left = tonumber(ARGV[2]) end "
                                     "return {n, left}",
    "always": f"{ADD} {PEXPIRE} return n",
}
# Each alike, but for what it does.
NOT_KNOWN = [
    f"{ADD} if n == ARGV[1] then {PEXPIRE} end return n", f"{ADD} if n == 1 then {PEXPIRE} end return n", f"{INCR} if n == 1 then {EXPIRE} end",
    f"{INCR} if n == 2 then {EXPIRE} end return n", f"{INCR} local left = {PTTL} if left < 0 then {PEXPIRE_1} end return {{n, left}}",
    f"{INCR} return {{n, {PTTL}}}",
    f"{INCR} local left = {PTTL} if left < 0 then {PEXPIRE_1} left = ARGV[1] end return {{n, left}}", f"{ADD} if n == tonumber(ARGV[1]) then {PEXPIRE_1} end return n",
    f"if {GET} == tonumber(ARGV[1]) then return {DEL} end return 0", f"local left = {PTTL} if left == -1 then redis.call('set', KEYS[1], 1, 'PX', ARGV[1]) "
    f"return {{1, tonumber(ARGV[1])}} end {INCR} return {{n, left}}", f"redis.call('set', KEYS[1], 0, 'EX', ARGV[2], 'NX') {ADD} return {{n, {PTTL}}}",
    f"if {GET} == ARGV[1] then return {DEL} end return 2", f"if {GET} == ARGV[2] then return {DEL} end return 0",
    f"if {GET} == ARGV[1] or true then return {DEL} end return 0", f"if {GET} == ARGV[1] then {DEL} end return 0",
    f"local ttl = ARGV[2] ttl = 5 if {GET} == ARGV[1] then return {PEXPIRE} else return 0 end", f"return {DEL}",
    f"local v = ARGV[1] or 1 if {GET} == v then return {DEL} end return 0", f"local v = ARGV[1] v = ARGV[2] if {GET} == v then return {DEL} end return 0",
    f"local made = redis.call('setnx', KEYS[1], ARGV[1]) if {GET} == ARGV[1] then return {PEXPIRE} end return 0",
    f"{INCR}\n--[=[\n{EXPIRE}\n--]=]\nreturn n", f"{INCR} --[==[ ]] ]=] {EXPIRE} --]==]\nreturn n",
    f"{INCR} -- a line ends here\rn = 5\n{EXPIRE} return n",
    "redis.call('HSET', KEYS[1], 'AbsExp', ARGV[1], 'SldExp', ARGV[2], 'Data', ARGV[4]) "
    "if ARGV[3] ~= '-1' then redis.call('EXPIRE', KEYS[1], ARGV[3]) end return 1",
    LIBRARIES["redlock-rb"]["lock"].replace("yes", "YES"),
    f"redis.call('set', KEYS[1], 0, 'EX', ARGV[2], 'NX') {ADD} local left = {PTTL} "
    f"if left == -1 then {PEXPIRE} left = tonumber(ARGV[2]) end return {{n, left}}",
]
SINGLE = [pytest.param(script, id=f"{library}: {name}") for library, scripts in LIBRARIES.items() for name, script in scripts.items() if "ipairs" not in script]
SINGLE += [pytest.param(script, id=f"{name} {i}") for name, scripts in SPELLINGS.items() for i, script in enumerate(scripts)]
MANY = {name: script for name, script in LIBRARIES["node-redlock"].items() if "ipairs" in script}
ALL = [script for scripts in [*LIBRARIES.values(), COUNTERS] for script in scripts.values()]


ENDS = {"one_worker": (), "three_workers": ("--workers", "3"), "two_nodes": ("--workers", "2", "--nodes", "2"),
        "two_nodes_without_lua": ("--workers", "2", "--nodes", "2", "--no-lua")}


@pytest.fixture(scope="module", params=ENDS)
def pair(request):
    options = ENDS[request.param]
    target = request.config.getoption("--target")
    if target and options:
        pytest.skip("the target is one node")
    pair = resp_ends.Pair(node_options=options, start=resp_ends.start_workers if options else resp_ends.start_node, target=target)
    pair.runs_lua = "--no-lua" not in options
    yield pair
    pair.close()


@pytest.fixture(autouse=True)
def fresh(pair):
    pair.renew()
    pair.both("FLUSHALL")
    pair.both("SCRIPT", "FLUSH")


def alike(args, theirs, ours):
    """A script that reads a time to live returns it as the second of two. Errors may name other lines."""
    if args[0] not in ("EVAL", "EVAL_RO"):
        return same(args, theirs, ours)
    if theirs[:1] == b"-":
        return theirs.split(b" script: ")[0].rstrip() == ours.split(b" script: ")[0].rstrip()
    reads = re.search(r"call\('(p?ttl)'", args[1], re.I)
    if reads and theirs[:4] == ours[:4] == b"*2\r\n":
        (their_value, their_time), (our_value, our_time) = split_array(theirs)[1], split_array(ours)[1]
        return their_value == our_value and same([reads[1]], their_time, our_time)
    return theirs == ours


def both_same(pair, *args):
    theirs, ours = pair.both(*args)
    assert alike(args, theirs, ours), f"{args!r}\n redis:    {theirs!r}\n slipring: {ours!r}"
    return ours


@pytest.mark.parametrize("script", SINGLE)
def test_scripts_of_locks(pair, script):
    for value, expiry in ((None, None), ("mine", None), ("mine", "50000"), ("another's", None), ("another's", "50000")):
        for args in (["mine", "100000", "0"], ["mine", "100000", "1"], ["mine", "100000", "yes"], ["mine", "100000", "YES"], ["mine", "-5", "1"]):
            both_same(pair, "DEL", "lock")
            if value:
                both_same(pair, "SET", "lock", value, *(["PX", expiry] if expiry else []))
            if args[1] == "-5" and "setnx" in script.lower() and not pair.runs_lua:
                continue  # the node's own text has one SET, which refuses such a time
            both_same(pair, "EVAL", script, "1", "lock", *args)
            both_same(pair, "GET", "lock")
            both_same(pair, "PTTL", "lock")


@pytest.mark.parametrize("script", SWAPS)
def test_scripts_that_replace_for_some_time(pair, script):
    for value in (None, "mine", "another's"):
        for ttl in ("90000", "0", "word"):
            pair.both("DEL", "k")
            if value:
                both_same(pair, "SET", "k", value, "PX", "50000")
            if ttl == "90000" or pair.runs_lua:
                both_same(pair, "EVAL", script, "1", "k", "mine", "new", ttl)
            elif value == "mine":
                assert all(reply.startswith(b"-ERR ") for reply in pair.both("EVAL", script, "1", "k", "mine", "new", ttl))
            both_same(pair, "GET", "k")
            both_same(pair, "PTTL", "k")


@pytest.mark.parametrize("name", MANY)
def test_scripts_of_locks_on_many_keys(pair, name):
    for held in ((), ("{l}1",), ("{l}1", "{l}2"), ("{l}1", "{l}2", "{l}3")):
        for holder in ("mine", "another's"):
            both_same(pair, "FLUSHALL")
            for key in held:
                both_same(pair, "SET", key, holder)
            both_same(pair, "EVAL", MANY[name], "3", "{l}1", "{l}2", "{l}3", "mine", "100000")
            both_same(pair, "MGET", "{l}1", "{l}2", "{l}3")
            both_same(pair, "PTTL", "{l}3")
    both_same(pair, "EVAL", MANY[name], "0", "mine", "100000")


@pytest.mark.parametrize("name", COUNTERS)
def test_scripts_of_counters(pair, name):
    """As INCRBY counts, or only what is there."""
    script = COUNTERS[name]
    for value in (None, "0", "-7", "41", "", "word", " 1", "9223372036854775807", "-9223372036854775808"):
        for delta in ("1", "-1", "0", "1000000000", "word", "9223372036854775808"):
            both_same(pair, "DEL", "n")
            if value is not None:
                both_same(pair, "SET", "n", value, "PX", "100000")
            both_same(pair, "EVAL", script, "1", "n", delta)
            assert pair.redis.ask("GET", "n") == pair.node.ask("GET", "n")
            both_same(pair, "PTTL", "n")


@pytest.mark.parametrize("name", LIMITERS)
def test_scripts_of_rate_limiters(pair, name):
    amounts = ["1", "30000", "0", "-1", "word"] if "ARGV[2]" in LIMITERS[name] and name != "limits" else [None]
    times = ["40000", "90000", "word"] + ["0", "-1"] * (" left" not in name and not name.startswith("rate-limit"))
    for before in ([], ["0"], ["0", "PX", "90000"], ["5"], ["5", "PX", "90000"], ["word"]):
        for args in ([amount, ttl] if amount else [ttl, "1"] for amount in amounts for ttl in times):
            pair.both("DEL", "n")
            if before:
                both_same(pair, "SET", "n", *before)
            if "word" in args and not pair.runs_lua:  # the node's own text may come to that argument later
                assert pair.node.ask("EVAL", LIMITERS[name], "1", "n", *args).startswith((b"-ERR", b":", b"*"))
                continue
            for _ in range(2):
                both_same(pair, "EVAL", LIMITERS[name], "1", "n", *args)
            both_same(pair, "GET", "n")
            both_same(pair, "PTTL", "n")


@pytest.mark.parametrize("command", ("HSET", "HMSET"))
def test_script_that_stores_an_entry_of_asp_net_core(pair, command):
    script = (f"redis.call('{command}', KEYS[1], 'absexp', ARGV[1], 'sldexp', ARGV[2], 'data', ARGV[4])\r\n"
              "if ARGV[3] ~= '-1' then redis.call('EXPIRE', KEYS[1], ARGV[3]) end return 1")
    for before in (["DEL", "e"], ["HSET", "e", "other", "1", "data", "old"], ["EXPIRE", "e", "500"], ["SET", "e", "a string"]):
        for ttl, data in (("-1", b"\0\xff"), ("0", b"x"), ("1200", b""), ("90", b"large" * 100000)):
            both_same(pair, *before)
            both_same(pair, "EVAL", script, "1", "e", "-1", "12000000000", ttl, data)
            both_same(pair, "HGETALL", "e")
            both_same(pair, "PTTL", "e")


@pytest.mark.parametrize("script", SINGLE)
def test_scripts_of_locks_leave_a_hash_alone(pair, script):
    both_same(pair, "HSET", "lock", "f", "v")
    both_same(pair, "EVAL", script.replace("pcall", "call"), "1", "lock", "mine", "100000", "1")
    both_same(pair, "HGETALL", "lock")


def test_similar_scripts_are_not_taken_for_known_ones(pair):
    for script in NOT_KNOWN:
        if not pair.runs_lua:
            assert pair.node.ask("SCRIPT", "LOAD", script).startswith(b"-ERR unknown script"), script
            continue
        pair.both("DEL", "n")
        both_same(pair, "EVAL", script, "1", "n", "50000", "90000", "-1", "data")
        both_same(pair, "PTTL", "n")


def test_scripts_that_only_read(pair):
    both_same(pair, "SET", "lock", "mine", "PX", "50000")
    for name in ("time left", "unlock"):
        both_same(pair, "EVAL_RO", LIBRARIES["redlock-rb"][name], "1", "lock", "mine")


def test_a_script_that_one_connection_has_loaded_is_known_to_all(pair):
    """Found in redlock-rb and in programs with a pool: they load on one connection and run on another."""
    others = [(resp_ends.End(pair.redis_address), resp_ends.End(pair.node_address)) for _ in range(3)]
    for script in ALL:
        sha1 = both_same(pair, "SCRIPT", "LOAD", script)[5:45]
        for redis, node in others:
            for args in (["SCRIPT", "EXISTS", sha1, sha1.upper(), "0" * 40], ["EVALSHA", sha1, "1", "lock", "5", "1000", "no"],
                         ["EVALSHA", sha1.upper(), "1", "lock", "5", "1000", "no"], ["DEL", "lock"]):
                assert redis.ask(*args) == node.ask(*args), (script, args)
    both_same(pair, "SCRIPT", "FLUSH")
    for redis, node in others:
        assert redis.ask("EVALSHA", sha1, "1", "lock", "5") == node.ask("EVALSHA", sha1, "1", "lock", "5")
        redis.close()
        node.close()


def test_a_script_is_answered_after_it_was_forgotten(pair):
    """Found by a pipeline whose SCRIPT FLUSH was read before EVALSHA was answered: it was answered as if it deleted."""
    for script in (COUNTERS["incr"], *MANY.values()):
        sha1 = both_same(pair, "SCRIPT", "LOAD", script)[5:45]
        commands = [["SET", "{l}1", "10"], ["EVALSHA", sha1, "1", "{l}1", "5", "1000"], ["SCRIPT", "FLUSH"], ["GET", "{l}1"], ["DEL", "{l}1"]]
        assert pair.redis.ask_all(commands) == pair.node.ask_all(commands), script
        sha1 = both_same(pair, "SCRIPT", "LOAD", script)[5:45]
        commands = [["EVALSHA", sha1, "3", "{l}1", "{l}2", "{l}3", "5", "1000"], ["SCRIPT", "FLUSH"], ["MGET", "{l}1", "{l}2", "{l}3"], ["DEL", "{l}1", "{l}2", "{l}3"]]
        if script in MANY.values():
            assert pair.redis.ask_all(commands) == pair.node.ask_all(commands), script


def test_the_document_names_these_libraries():
    with open(f"{resp_ends.ROOT}/doc/reference/LUA.md") as file:
        listed = re.findall(r"`([\w.-]+)`", file.read().partition("That covers:")[2])
    assert sorted(listed) == sorted([*LIBRARIES, "django-redis", "aspnetcore", *(name for name in LIMITERS if re.fullmatch("rate-[a-z-]+|limits", name))])
