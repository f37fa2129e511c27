"""Commands at their limits, by hand: Redis 7.4 and a Slipring node answer each of these scripts alike, over RESP2 and RESP3.

A line is one script on an empty server and a fresh connection: commands separated by "; ", words by blanks, as redis-cli
would take them ("" is an empty word). Random streams (test_resp.py) mix the usual; what stands here they hardly meet.
"""
import shlex

import pytest

import resp_ends
from resp_replies import check

MAX, MIN = "9223372036854775807", "-9223372036854775808"

SET = f"""
SET a 1 GET NX; SET a 2 GET NX; SET a 3 GET XX; SET a 4 NX GET EX 10; SET b 1 XX GET; GET b
SET a 1 EX 10 PX 10
SET a 1 EX 10 KEEPTTL; SET a 1 KEEPTTL EX 10; SET a 1 NX XX; SET a 1 EX; SET a 1 PERSIST; SET a; SET; SET a 1 2
SET a 1 EX 0; SET a 1 EX -1; SET a 1 PX 0; SET a 1 EXAT 0; SET a 1 EXAT -1; SET a 1 PXAT 0; SET a 1 EX 1.5; SET a 1 EX 010; SET a 1 EX +10
SET a 1 EX {MAX}; SET a 1 PX {MAX}; SET a 1 EX 9223372036854775; SET a 1 EX 9223372036854776; SET a 1 EX 9223370000000000
SET a 1 EXAT 1; GET a; TTL a
SET a 1; SET a 2 EXAT 1 GET; GET a; SET a 3 PXAT 1 XX; EXISTS a
SET a 1 EX 10 EX 20; SET a 1 GET GET; SET a 1 NX NX; SET a 1 KEEPTTL KEEPTTL; SET a 1 EX abc NX XX; SET a 1 EX 10 NX FOO
SETEX a 0 x; SETEX a -1 x; SETEX a abc x; SETEX a {MAX} x; PSETEX a {MAX} x; SETEX a 10; PSETEX a 0 x; SETNX a x; SETNX a y; SETNX a
GETEX a; SET a 1 EX 100; GETEX a; TTL a; GETEX a PERSIST; TTL a; GETEX a EX 0; GETEX a EX -1; GETEX a PX 0; GETEX a EXAT 1; GET a
SET a 1; GETEX a PXAT 1; EXISTS a; GETEX a EX 10 PERSIST; GETEX a PERSIST PERSIST; GETEX a KEEPTTL; GETEX a EX; GETEX a NX; GETEX; GETEX a EX abc
SET a 1; GETEX a EX abc; GETEX a EX {MAX}; GETEX a EX 10 PX 10; TTL a
GETDEL a; SET a 1; GETDEL a; GETDEL a; GETSET a 5; GETSET a 6; SET a 1 EX 100; GETSET a 2; TTL a; GETDEL; GETSET a
MSET a; MSET a 1 b; MSET; MSETNX a 1 {{a}}b; MSETNX a 1 a 2; GET a; MSETNX a 1 {{a}}b 2; EXISTS {{a}}b; MGET; MGET a a zz; MSET a 1 a 2; GET a
DEL; DEL a a; SET a 1; DEL a a; SET a 1; EXISTS a a a b; TOUCH a a b; UNLINK a b; EXISTS; TOUCH; UNLINK; TYPE a; TYPE; TYPE a b
"""

EXPIRE = f"""
SET a 1; EXPIRE a {MAX}; EXPIRE a -{MAX}; TTL a; EXPIRE a 9223372036854775; EXPIRE a 9223372036854776; PEXPIRE a {MAX}
SET a 1; PEXPIREAT a {MAX}; EXPIREAT a {MAX}; EXPIREAT a 9223372036854775; EXPIRE nokey {MAX}; EXPIRE nokey abc; EXPIRE nokey 10 FOO
SET a 1; EXPIRE a 10 NX XX; EXPIRE a 10 GT LT; EXPIRE a 10 NX GT; EXPIRE a 10 NX LT; EXPIRE a 10 nx xx foo; EXPIRE a 1.5; EXPIRE a; EXPIRE a 10 10
SET a 1; EXPIRE a 10 XX GT; EXPIRE a 100 LT; TTL a; EXPIRE a 50 XX LT; EXPIRE a 5 GT; EXPIRE a 60 XX GT; TTL a; EXPIRE a 10 XX XX
SET a 1; EXPIRE a 10 GT; EXPIRE a 10 LT; TTL a
SET a 1; EXPIRE a 0; EXISTS a; SET a 1; EXPIRE a -1; GET a; SET a 1; EXPIREAT a 1; GET a
SET a 1 EX 10; EXPIRE a -1 GT; EXPIRE a -1 LT; EXISTS a
SET a 1; PERSIST a; PERSIST b; EXPIRE a 100; PERSIST a; PERSIST a
TTL a; PTTL a; EXPIRETIME a; PEXPIRETIME a; SET a 1; TTL a; PTTL a; EXPIRETIME a; PEXPIRETIME a; EXPIREAT a 5000000000; EXPIRETIME a; PEXPIRETIME a
"""

NUMBERS = f"""
SET a {MAX}; INCR a; INCRBY a -1; INCRBY a 2; DECRBY a -2; GET a
SET a {MIN}; DECR a; INCRBY a -1; DECRBY a 1; GET a
DECRBY a {MIN}; INCRBY a 9223372036854775808; INCRBY a {MIN}; DECR a; INCRBY a 01; INCRBY a +1; INCRBY a -0; INCRBY a; INCR; INCR a b
SET a abc; INCR a; INCRBY a x; DECRBY a x; SET a 1.0; INCR a; SET a -0; INCR a; SET a 01; INCR a; SET a ""; INCR a; SET a " 1"; INCR a; SET a "1 "; INCR a
SET a 10 EX 100; INCR a; TTL a; APPEND a x; TTL a; SETRANGE a 0 z; TTL a
SETRANGE a 0 x; GET a; SETRANGE b 0 ""; EXISTS b; SETRANGE b 10 ""; EXISTS b; SETRANGE a -1 x; SETRANGE c 5 x; GET c; STRLEN c
SET a hello; SETRANGE a 2 ""; GET a; SETRANGE a abc x; SETRANGE a 536870912 x; SETRANGE a 536870911 xx; SETRANGE a {MAX} x; SETRANGE a 4294967296 x
SET a hello; GETRANGE a 0 -1; GETRANGE a -3 -1; GETRANGE a 5 10; GETRANGE a 4 10; GETRANGE a -100 2; GETRANGE a -100 -100; GETRANGE a -1 -3
SET a hello; GETRANGE a 3 1; GETRANGE a 0 {MAX}; GETRANGE a {MIN} {MAX}; GETRANGE a {MIN} {MIN}; GETRANGE a 0 9223372036854775808; SUBSTR a 1 2
GETRANGE b 0 -1; GETRANGE a 1; SET a 12345; GETRANGE a 1 2; SETRANGE a 1 xx; GET a; STRLEN a; STRLEN b
APPEND a; APPEND a 1; APPEND a 2; INCR a; GET a; APPEND b ""; EXISTS b; TYPE b
"""

CONNECTION = f"""
CLIENT; CLIENT GETNAME; CLIENT SETNAME; CLIENT SETNAME a b; CLIENT SETNAME "a b"; CLIENT SETNAME ""; CLIENT GETNAME; CLIENT SETNAME foo; CLIENT GETNAME
CLIENT LIST FOO; CLIENT LIST TYPE; CLIENT LIST TYPE foo; CLIENT LIST ID; CLIENT LIST ID abc; CLIENT LIST ID 0; CLIENT LIST ID 999999; CLIENT LIST TYPE replica
CLIENT ID x; CLIENT INFO x; CLIENT NO-EVICT; CLIENT NO-EVICT FOO; CLIENT NO-EVICT on; CLIENT REPLY; CLIENT REPLY FOO; CLIENT REPLY ON; CLIENT GETREDIR x; CLIENT FOO
CLIENT KILL; CLIENT KILL ID x; CLIENT KILL ID 0; CLIENT KILL ID -1; CLIENT KILL TYPE foo; CLIENT KILL FOO bar; CLIENT KILL SKIPME foo; CLIENT KILL ID 1 SKIPME
HELLO 1; HELLO 4; HELLO abc; HELLO 2 FOO; HELLO 2 AUTH; HELLO 2 AUTH a; HELLO 2 AUTH foo x; HELLO 2 SETNAME; HELLO 2 SETNAME "a b"; HELLO 3 SETNAME
HELLO AUTH default x; HELLO 2 SETNAME a AUTH; HELLO 99999999999999999999; HELLO ""; AUTH; AUTH a; AUTH a b; AUTH default b; AUTH default b c; AUTH default ""
MULTI; AUTH x; EXEC
MULTI; RESET; GET a
MULTI; WATCH a; GET a; EXEC; MULTI; MULTI; EXEC
MULTI; FOO; EXEC; MULTI; GET; EXEC; MULTI; INCR a b; DISCARD; EXEC; DISCARD; WATCH; EXEC x; MULTI x
MULTI; EXEC x; EXEC; MULTI; DISCARD x; EXEC; MULTI; UNWATCH; EXEC
MULTI; SET a abc; INCR a; GET a; SET a 1 EX abc; EXEC
MULTI; CLIENT FOO; EXEC; MULTI; CLIENT; EXEC; MULTI; OBJECT FOO x; EXEC; MULTI; SELECT 99; EXEC; MULTI; DEBUG; EXEC; MULTI; WATCH; EXEC
MULTI; SELECT 0; PING; PING x; ECHO y; WAIT 0 0; CONFIG GET save; EVALSHA x 0; EXEC
WATCH a; SET a 1; MULTI; GET a; EXEC
SELECT; SELECT 0; SELECT 1; SELECT -1; SELECT 99; SELECT abc; SELECT 0 1; SELECT 99999999999999999999; SELECT ""
PING a b; PING ""; ECHO; ECHO a b; TIME x; RESET x; CLIENT SETNAME x; RESET; CLIENT GETNAME
"""

SERVER = f"""
SCAN; SCAN abc; SCAN 0 COUNT; SCAN 0 COUNT 0; SCAN 0 COUNT -1; SCAN 0 COUNT abc; SCAN 0 MATCH; SCAN 0 TYPE; SCAN 0 FOO; SCAN 0 FOO bar; SCAN 0 COUNT 10 COUNT 0
SCAN 1.5; SCAN 0x10; SCAN 0 COUNT 9223372036854775808; SCAN 18446744073709551616; SCAN "0 "
DBSIZE x; ROLE x; FLUSHALL x; FLUSHALL ASYNC SYNC; FLUSHDB x; FLUSHALL async; FLUSHDB sync; RANDOMKEY x; KEYS; KEYS a b
WAIT; WAIT 0; WAIT 0 0; WAIT 0 x; WAIT x 0; WAIT 0 -1; WAIT -1 0; INFO foo; INFO foo bar
SLOWLOG; SLOWLOG GET; SLOWLOG GET 10; SLOWLOG GET -1; SLOWLOG GET -2; SLOWLOG GET x; SLOWLOG GET 1 2; SLOWLOG LEN; SLOWLOG LEN x; SLOWLOG RESET; SLOWLOG FOO
LATENCY; LATENCY LATEST; LATENCY HISTORY; LATENCY HISTORY x; LATENCY RESET; LATENCY RESET x; LATENCY DOCTOR x; LATENCY HISTOGRAM x; LATENCY FOO
CLIENT KILL; CLIENT KILL x; CLIENT KILL ID x; CLIENT KILL ID 0; CLIENT KILL ID 999999; CLIENT KILL ID 1 FOO
CLIENT KILL TYPE foo; CLIENT KILL TYPE master; CLIENT KILL USER x; CLIENT KILL SKIPME x; CLIENT KILL FOO x
CLIENT KILL MAXAGE x; CLIENT KILL MAXAGE 0; CLIENT KILL MAXAGE 9999; CLIENT KILL ADDR x; CLIENT KILL LADDR x
CLIENT UNBLOCK; CLIENT UNBLOCK x; CLIENT UNBLOCK 999999; CLIENT UNBLOCK 1 FOO; CLIENT UNBLOCK -1; MONITOR x
CLIENT PAUSE; CLIENT PAUSE x; CLIENT PAUSE -1; CLIENT PAUSE 1 FOO; CLIENT PAUSE 0 WRITE; CLIENT UNPAUSE
CLIENT UNBLOCK 1 ERROR x; CLIENT PAUSE 1 ALL x; CLIENT UNPAUSE x; MULTI; MONITOR; EXEC
CONFIG SET nosuch 1; CONFIG SET slowlog-max-len x; CONFIG SET slowlog-max-len -1; CONFIG SET maxmemory x
CONFIG SET slowlog-max-len 1 slowlog-max-len 2; CONFIG SET slowlog-max-len 1 x; CONFIG SET loglevel x
CONFIG SET SLOWLOG-MAX-LEN 5; CONFIG GET slowlog-max-len; CONFIG SET databases 3; CONFIG SET slowlog-max-len 128
CONFIG; CONFIG GET; CONFIG GET save; CONFIG GET SAVE; CONFIG GET save save; CONFIG GET appendonl?; CONFIG GET APPENDONL?; CONFIG GET nosuch; CONFIG GET timeout
CONFIG GET databases; CONFIG GET cluster-enabled; CONFIG GET notify-keyspace-events; CONFIG GET [sa]*ve; CONFIG SET; CONFIG SET a; CONFIG FOO; CONFIG RESETSTAT x
COMMAND COUNT x; COMMAND LIST FOO; COMMAND LIST FILTERBY; COMMAND LIST FILTERBY FOO x; COMMAND LIST FILTERBY MODULE x; COMMAND LIST FILTERBY PATTERN xyz*
COMMAND LIST FILTERBY ACLCAT foo; COMMAND DOCS nosuch; COMMAND INFO nosuch; COMMAND GETKEYS; COMMAND GETKEYS get; COMMAND GETKEYS get a; COMMAND GETKEYS mset a 1 b 2
COMMAND GETKEYS mset a 1 b; COMMAND GETKEYS nosuch a; COMMAND GETKEYS ping; COMMAND GETKEYS ping x; COMMAND GETKEYS eval x 2 a b c; COMMAND GETKEYS del a b c; COMMAND FOO
COMMAND GETKEYS memory usage a; COMMAND GETKEYS object encoding a; COMMAND GETKEYS set a; COMMAND GETKEYS get a b
OBJECT; OBJECT ENCODING; OBJECT ENCODING a; OBJECT FREQ; OBJECT FREQ a; OBJECT IDLETIME a; OBJECT REFCOUNT a; OBJECT FOO a; OBJECT FOO; OBJECT ENCODING a b
SET a 1; OBJECT ENCODING a; SET a abc; OBJECT ENCODING a; OBJECT REFCOUNT a; SET a {"x" * 44}; OBJECT ENCODING a; SET a {"x" * 45}; OBJECT ENCODING a
SET a {"1" * 19}; OBJECT ENCODING a; SET a {"1" * 20}; OBJECT ENCODING a; SET a 10000; OBJECT REFCOUNT a; SET a -0; OBJECT ENCODING a; OBJECT IDLETIME a
MEMORY; MEMORY USAGE; MEMORY USAGE a; MEMORY FOO; MEMORY USAGE a SAMPLES; MEMORY USAGE a SAMPLES 0; MEMORY USAGE a SAMPLES -1; MEMORY USAGE a SAMPLES x
MEMORY USAGE a FOO 1; MEMORY USAGE a b; MEMORY USAGE a SAMPLES 5 SAMPLES 6
SCRIPT; SCRIPT FOO; SCRIPT LOAD; SCRIPT EXISTS; SCRIPT EXISTS a b; SCRIPT FLUSH; SCRIPT FLUSH FOO; SCRIPT FLUSH ASYNC; SCRIPT FLUSH SYNC x; SCRIPT KILL; SCRIPT KILL x
EVAL; EVAL x; EVAL x a; EVAL x -1; EVAL x 1; EVAL x {MAX}; EVALSHA x 0; EVALSHA x 1; EVALSHA x y; EVALSHA {"a" * 40} 0; EVALSHA_RO x 0; EVALSHA {"a" * 41} 0
GET; get a b; GeT a; FOO; FOO a b c; FOO {"x" * 130}; {"F" * 129}; GET|a; client|id; object|encoding a; config|get save; ""; "" a; CLUSTER; CLUSTER FOO; ASKING x
"""

FLOATS = ("0.1 1 1.0 -1.5 1e2 1e-7 3.0e5 5.0e3 1e17 1e20 1e300 1e400 -1e400 inf -inf +inf infinity nan 0x10 0x1p-2 1e e1 .5 5. +1 1_0 1,5 "
          "123456789012345678901234567890 0.000000000000000001 1e-20 9007199254740993 18446744073709551616 1e4932 1e-4950 -0 0").split() + [" 1", "1 ", "1\n", ""]
STARTS = [None, "0", "10.5", "5.0e3", "1e300", "-0", "abc", "", " 1", "1.7976931348623157e308", "3.0", "9007199254740993", "0.1"]

# About one server's ways; two nodes have theirs.
OF_A_NODE = ("CLUSTER", "cluster-enabled", "MULTI")
# Commands that take less here, or refuse all; COMMAND GETKEYS' own are not told there.
NARROWER = {"client|kill", "client|tracking", "command|getkeys", "config|set"}
# These tell their arguments in another way.
REARRANGED = {"bitfield", "bitfield_ro"}


@pytest.fixture(scope="module", params=("one_worker", "two_nodes"))
def pair(request):
    options = () if request.param == "one_worker" else ("--workers", "2", "--nodes", "2")
    target = request.config.getoption("--target")
    if target and options:
        pytest.skip("the target is one node")
    pair = resp_ends.Pair(node_options=options, start=resp_ends.start_workers if options else resp_ends.start_node, target=target)
    pair.nodes = 2 if options else 1
    yield pair
    pair.close()


def hold(pair, script, proto):
    pair.renew()
    pair.both("FLUSHALL")
    if proto == "3":
        pair.both("HELLO", "3")
    for i, args in enumerate(script):
        has_wait = args == ["EXEC"] and ["WAIT", "0", "0"] in script[:i]  # whose reply depends on the replicas
        check(args, *pair.both(*args), script, script[1:i] if has_wait else ())


@pytest.mark.parametrize("proto", ("2", "3"))
@pytest.mark.parametrize("group", ("SET", "EXPIRE", "NUMBERS", "CONNECTION", "SERVER"))
@pytest.mark.redis_7_4
def test_scripts(pair, group, proto):
    for line in globals()[group].strip().splitlines():
        if pair.nodes == 1 or not any(word in line for word in OF_A_NODE):
            hold(pair, [shlex.split(command) for command in line.split("; ")], proto)


def test_floats(pair):
    """What INCRBYFLOAT takes, and how it writes what comes of it."""
    for start in STARTS:
        for increment in FLOATS:
            hold(pair, [["SET", "a", start] if start is not None else ["DEL", "a"], ["INCRBYFLOAT", "a", increment], ["GET", "a"]], "2")


def test_a_connection_ends_itself(pair):
    pair.renew()
    for command in (["CLIENT", "KILL", "ID", None], ["CLIENT", "KILL", "ID", None, "SKIPME", "yes"], ["CLIENT", "KILL", "SKIPME", "no", "ID", None]):
        for end in (pair.redis, pair.node):
            own = end.ask("CLIENT", "ID")[1:-2]
            assert end.ask(*[own if word is None else word for word in command]) == (b":1\r\n" if "no" in command else b":0\r\n")
    for end in (pair.redis, pair.node):
        with pytest.raises((resp_ends.Closed, ConnectionError)):
            end.ask("PING")
    pair.renew()


def subcommands(commands):
    for command in commands:
        yield command
        yield from subcommands(command[9])


@pytest.mark.redis_7_4
def test_command_tells_what_redis_tells(pair):
    """Arity, what a command does, and where its keys are, and its categories."""
    pair.renew()
    kept, names = {"write", "readonly", "fast", "movablekeys", "no_auth"}, set()
    for ours in subcommands(resp_ends.tree(pair.node.ask("COMMAND"))[0]):
        theirs = resp_ends.tree(pair.redis.ask("COMMAND", "INFO", ours[0]))[0][0]
        names.add(ours[0])
        if theirs is None or ours[0] in ("eval_ro", "evalsha_ro", "readonly", "readwrite", "asking"):
            continue  # came later, or refuses, or is no cluster's business there
        assert (ours[1], set(ours[2]) & kept, ours[3:6]) == (theirs[1], set(theirs[2]) & kept, theirs[3:6]), ours[0]
        assert set(ours[6]) == set(theirs[6]), ours[0]
    assert len(names) > 100


def arguments_of(docs):
    """Types, tokens, flags, and the names that redis-cli shows, all the way down."""
    return [{name: arguments_of(value) if name == "arguments" else sorted(value) if name == "flags" else value
             for name, value in argument.items() if name in ("type", "token", "flags", "arguments") or
             name == "name" and argument["type"] not in ("block", "oneof", "pure-token")}
            for argument in map(resp_ends.pairs, docs)]


def described(docs):
    for name, value in resp_ends.pairs(docs).items():
        value = resp_ends.pairs(value)
        yield name, value
        yield from described(value.get("subcommands", []))


@pytest.mark.parametrize("proto", ("2", "3"))
@pytest.mark.redis_7_4
def test_command_docs_tell_the_arguments(pair, proto):
    """redis-cli takes its hints from there."""
    pair.renew()
    pair.both("HELLO", proto)
    theirs, ours = (dict(described(resp_ends.tree(end.ask("COMMAND", "DOCS"))[0])) for end in (pair.redis, pair.node))
    for name, docs in ours.items():
        if name in theirs and name not in NARROWER | REARRANGED:
            assert arguments_of(docs.get("arguments", [])) == arguments_of(theirs[name].get("arguments", [])), name
    assert len(ours) > 100 and "arguments" in ours["client|setinfo"]
