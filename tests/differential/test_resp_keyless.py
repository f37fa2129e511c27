"""Transactions that have commands without keys, among commands on keys of one slot."""
import hashlib
import random

import pytest

import resp_ends
from collection_commands import split_array
from resp_replies import check
from test_resp_wrapped import ENDS, TaggedCommands, open_pair, run_transaction

SCRIPT = "redis.setresp(3) return {redis.call('exists', KEYS[1]), {double = 1.5}}"
DIGEST = hashlib.sha1(SCRIPT.encode()).hexdigest()
ANYWHERE = [
    ["DBSIZE"], ["DBSIZE"], ["INFO", "nosuch"], ["CLIENT", "GETNAME"], ["CLIENT", "SETNAME", "me"], ["WAIT", 0, 0],
    ["CLIENT", "SETNAME", "a b"], ["CONFIG", "GET", "databases"], ["PING"], ["ACL", "WHOAMI"], ["AUTH", "default", "x"],
    ["SELECT", 0], ["SELECT", 1], ["SELECT", 99], ["HELLO", 2], ["HELLO", 3], ["HELLO", 3, "x"], ["SLOWLOG", "LEN"],
    ["PUBLISH", "c", "m"], ["PUBSUB", "NUMPAT"], ["COMMAND", "GETKEYS", "GET", "k"], ["SCRIPT", "LOAD", SCRIPT],
    ["SCRIPT", "FLUSH"], ["SCRIPT", "EXISTS", DIGEST], ["EVALSHA", DIGEST, 1, "{tag}a"], ["SADD", "{tag}set", 1],
    ["RPUSH", "{tag}list", "-1\r\n"], ["LPOP", "{tag}list", 2], ["MOVE", "{tag}list", 1]]
LISTINGS = [["KEYS", "*"], ["KEYS", "{tag}?"], ["SCAN", 0, "COUNT", 9999],
            ["SCAN", 0, "COUNT", 9999, "TYPE", "string", "MATCH", "{*"]]
FLUSHES = [["FLUSHDB"], ["FLUSHALL"], ["FLUSHDB", "ASYNC"], ["FLUSHDB", "nosuch"]]


@pytest.fixture(scope="module", params=[*ENDS, "three_writers"])
def pair(request):
    if request.param in ENDS or request.config.getoption("--target"):
        made = open_pair(request, resp_ends.Pair)
    else:
        made = resp_ends.Pair(node_options=("--workers", "3"), start=resp_ends.start_workers)
    yield made
    made.close()


@pytest.fixture(autouse=True)
def fresh(pair):
    pair.renew()
    pair.both("FLUSHALL")


def compare(pair, commands):
    replies = zip(commands, run_transaction(pair.redis, commands), run_transaction(pair.node, commands))
    for i, (args, theirs, ours) in enumerate(replies):
        if args[0] == "HELLO":
            theirs, ours = theirs[:4], ours[:4]
        if args[0] == "SCAN":
            (_, theirs), (cursor, ours) = (split_array(reply)[1] for reply in (theirs, ours))
            if cursor != b"$1\r\n0\r\n":  # a call ends early if the machine stalls
                assert set(split_array(ours)[1]) <= set(split_array(theirs)[1])
                continue
        if args[0] in ("KEYS", "SCAN"):
            theirs, ours = (b"".join(sorted(split_array(reply)[1])) for reply in (theirs, ours))
        check(args, theirs, ours, commands[:i])


def test_random_transactions(pair, request):
    source = TaggedCommands(random.Random(request.config.getoption("--seed")))
    for number in range(12 * request.config.getoption("--conversations")):
        keyless = ANYWHERE + source.pick(([], [], LISTINGS, LISTINGS + FLUSHES))
        commands = [source.pick(keyless) if source.random.random() < 0.4 else source.pick(source.makers)()
                    for _ in range(source.pick((1, 2, 5, 20, 90)))]
        # A key that is stored with a past date counts until the node has removed it.
        commands = [args[:3] if args[0] == "SET" and {"EXAT", "PXAT"} & set(args) else args for args in commands]
        pair.both("SET", f"elsewhere:{number}", 1)
        commands += source.random.sample(LISTINGS + FLUSHES + ANYWHERE[:3], source.pick((0, 1, 2)))
        if number % 2 and not (pair.is_flush_beyond_scope and any(args in FLUSHES for args in commands)):
            pair.both("WATCH", "{tag}watched")
        compare(pair, commands)


def test_nothing_runs_after_a_watched_key_has_changed(pair):
    pair.both("SCRIPT", "FLUSH")
    commands = [["WATCH", "a"], ["SET", "a", 1], ["MULTI"], ["CLIENT", "SETNAME", "me"], ["SCRIPT", "LOAD", SCRIPT],
                ["EVALSHA", DIGEST, 1, "a"], ["HELLO", 3], ["SELECT", 2],
                ["PING" if pair.is_flush_beyond_scope else "FLUSHALL"], ["EXEC"],
                ["CLIENT", "GETNAME"], ["SCRIPT", "EXISTS", DIGEST], ["GET", "a"]]
    assert pair.node.ask_all(commands) == pair.redis.ask_all(commands)


def test_replies_in_several_parts(pair):
    pair.both("SET", "{tag}a", "\r\n*3" * 100000)
    pair.both("RPUSH", "{tag}l", *range(20000))
    compare(pair, [["GET", "{tag}a"], ["DBSIZE"], ["LRANGE", "{tag}l", 0, -1], ["CLIENT", "GETNAME"]] * 4 +
            [["DEL", "{tag}a", "{tag}l"], ["DBSIZE"]])


@pytest.mark.parametrize("text", [
    b"CLIENT REPLY OFF\r\nMULTI\r\nINCR a\r\nCLIENT SETNAME me\r\nINCR a\r\nEXEC\r\nCLIENT REPLY ON\r\nCLIENT GETNAME",
    b"MULTI\r\nINCR a\r\nSUBSCRIBE c d\r\nPING\r\nINCR a\r\nUNSUBSCRIBE c d\r\nPING\r\nEXEC",
    b"SET a 1\r\nMULTI\r\nRANDOMKEY\r\nSCAN 0\r\nDEL a\r\nRANDOMKEY\r\nSCAN 0\r\nEXEC",
    b"MULTI\r\nSET a 1\r\nFLUSHDB\r\nRANDOMKEY\r\nSCAN 0\r\nEXEC",
    b"MULTI\r\nRANDOMKEY\r\nKEYS *\r\nSET a 1\r\nRANDOMKEY\r\nRENAME a {a}b\r\nEXEC",
], ids=["muted", "subscriptions", "listings", "listings after a flush", "listings of new keys"])
def test_conversations(pair, text):
    assert pair.node.talk(text) == pair.redis.talk(text)


@pytest.mark.parametrize("before, inside", [(["PING"], ["CLIENT", "TRACKING", "ON"]),
                                            (["CLIENT", "TRACKING", "ON", "OPTIN"], ["CLIENT", "CACHING", "YES"])])
def test_a_read_behind_a_request_for_tracking_is_invalidated(pair, before, inside):
    for end, address in (pair.redis, pair.redis_address), (pair.node, pair.node_address):
        end.ask_all([["HELLO", 3], ["SET", "a", 1], before])
        assert run_transaction(end, [inside, ["GET", "a"]]) == [b"+OK\r\n", b"$1\r\n1\r\n"]
        resp_ends.End(address).talk(b"SET a 2")
        assert resp_ends.tree(end.reply())[0] in (["invalidate", ["a"]], ["invalidate", None])
