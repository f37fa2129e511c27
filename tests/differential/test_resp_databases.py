"""Compares numbered databases with Redis 7.4, while connections, transactions and scripts switch between them.

Tracking, blocking pops and notifications have such tests in their own files.
"""
import re

import pytest

import resp_ends
from collection_commands import ALL_KEYS, CollectionCommands
from resp_replies import check
from test_resp import KEYS, Commands, both_same, elements, fill, run_stream, scan
from test_resp_collections import compare, compare_contents, is_queued, same
from test_resp_pubsub import source_of
from test_resp_wrapped import ENDS, open_pair, run_transaction

USED = (0, 1, 2, 15)
NO_DATABASES = ("16", "-1", "abc", "", "01", "4294967297")
PREFIX = b"\xff{ \xc1\x9d\xf7\x00\x01"  # of the keys of database 1
RESERVED = b"-ERR key begins with the reserved bytes ff 7b 20 c1 9d f7\r\n"


@pytest.fixture(scope="module", params=[*ENDS, "three_workers"])
def pair(request):
    if request.param == "three_workers":
        made = resp_ends.Pair(node_options=("--workers", "3"), start=resp_ends.start_workers)
    else:
        made = open_pair(request, resp_ends.Pair)
    made.redis.ask("CONFIG", "SET", "zset-max-listpack-value", "100")
    yield made
    made.close()


@pytest.fixture(autouse=True)
def fresh(pair):
    pair.renew()
    pair.both("SELECT", 0)
    pair.both("FLUSHALL")


class SwitchingCommands(Commands):
    def __init__(self, source):
        super().__init__(source)
        self.makers += [self.make_select] * 3 + [self.make_plain_set] * 3

    def make_select(self):
        return ["SELECT", str(self.pick(USED * 9 + NO_DATABASES))]

    def make_flush(self):
        return self.pick([["FLUSHDB"], ["FLUSHDB", "ASYNC"], ["FLUSHDB", "LATER"], ["PING"]])


class SwitchingCollections(CollectionCommands):
    def __init__(self, source):
        super().__init__(source)
        self.makers += [self.make_select] * 4

    def make_select(self):
        return ["SELECT", str(self.mostly(USED, NO_DATABASES))]

    def make_move(self):
        return ["MOVE", "{t}" + self.pick(ALL_KEYS), str(self.mostly(USED, NO_DATABASES))]

    def make_copy_to_database(self):
        source, target = ("{t}" + self.pick(ALL_KEYS) for _ in range(2))
        return ["COPY", source, self.pick((source, target)), "DB", str(self.mostly(USED, NO_DATABASES)),
                *self.maybe("REPLACE")]


def compare_all_contents(pair):
    for database in USED:
        both_same(pair, "SELECT", database)
        compare_contents(pair)


def test_random_streams(pair, request):
    for i in range(10):
        run_stream(pair, request.config.getoption("--seed") + i, 600, hashes=i % 2 * 3, kind=SwitchingCommands)


@pytest.mark.redis_7_4
def test_random_pipelines(pair, request):
    source = SwitchingCollections(source_of(request))
    for _ in range(12):
        same(pair, *source.batch(source.pick((20, 400))), ["FLUSHDB"])
        compare_all_contents(pair)


@pytest.mark.redis_7_4
def test_random_transactions(pair, request):
    source = SwitchingCollections(source_of(request))
    for _ in range(12):
        commands = [args for args in source.batch(source.pick((4, 20, 120))) if is_queued(pair, args)]
        compare(commands, run_transaction(pair.redis, commands), run_transaction(pair.node, commands))
        compare_contents(pair)  # in the database that the transaction has left selected
        compare_all_contents(pair)


@pytest.mark.redis_7_4
def test_random_scripts(pair, request):
    """What a script selects is forgotten at its end."""
    script = "redis.pcall('select', ARGV[1]) return redis.pcall(unpack(ARGV, 2))"
    source = SwitchingCollections(source_of(request))
    for database in USED:
        both_same(pair, "SELECT", database)
        commands = source.batch(150)
        calls = [["EVAL", script, 1, "{t}", source.pick((*USED, "none")), *args] for args in commands]
        compare(commands, pair.redis.ask_all(calls), pair.node.ask_all(calls))
        compare_contents(pair)
        compare_all_contents(pair)


@pytest.mark.parametrize("change, aborts", [
    ("SELECT 2; SET k x", True), ("SELECT 2; FLUSHDB", True), ("SELECT 3; SET k x; COPY k k DB 2 REPLACE", True),
    ("SELECT 2; MOVE k 3", True), ("SELECT 3; SET k x; MOVE k 2", False),
    ("SELECT 3; FLUSHALL", True), ("SELECT 0; SET k x; DEL k", False), ("SELECT 3; SET k x; FLUSHDB", False)])
def test_a_watch_stays_in_its_database(pair, change, aborts):
    for end, address in ((pair.redis, pair.redis_address), (pair.node, pair.node_address)):
        end.ask_all([["SELECT", 2], ["SET", "k", 1], ["WATCH", "k"], ["SELECT", 3]])
        other = resp_ends.End(address)
        assert not [reply for line in change.split(";") if (reply := other.ask(*line.split()))[:1] == b"-"]
        other.close()
        assert (end.ask_all([["MULTI"], ["SET", "k", 2], ["EXEC"]])[2] == b"*-1\r\n") == aborts


def keyspace(end):
    return re.findall(rb"db(\d+):keys=(\d+),expires=(\d+)", end.ask("INFO", "keyspace"))


def test_listings_and_counts(pair):
    for database, count in zip(USED, (300, 1, 40, 3000)):
        both_same(pair, "SELECT", database)
        fill(pair, count)
        same(pair, ["SET", f"only{database}", 1, "EX", 1000], ["SADD", "set", database])
    for flushed in (3, 2, 0):
        same(pair, ["SELECT", flushed], ["FLUSHDB"], ["DBSIZE"], ["RANDOMKEY"])
        for database in USED:
            same(pair, ["SELECT", database], ["DBSIZE"])
            for options in (("COUNT", 200), ("MATCH", "only*", "COUNT", 500), ("TYPE", "set", "COUNT", 500)):
                assert scan(pair.node, *options)[0] == scan(pair.redis, *options)[0], (database, options)
            theirs, ours = (elements(reply) for reply in pair.both("KEYS", "*"))
            assert ours == theirs
            drawn = {key for reply in pair.node.ask_all([["RANDOMKEY"]] * 20) for key in elements(reply)}
            assert drawn <= set(theirs) and bool(drawn) == bool(theirs)


def test_info_keyspace(pair):
    if getattr(pair, "nodes", 1) > 1:
        pytest.skip("INFO counts the keys of one node")
    for database, count in zip(USED, (30, 1, 4, 200)):
        both_same(pair, "SELECT", database)
        fill(pair, count)
        same(pair, *[["EXPIRE", f"key:{i}", 1000] for i in range(0, count, 3)])
    assert keyspace(pair.node) == keyspace(pair.redis) and len(keyspace(pair.node)) == 4
    same(pair, ["SELECT", 2], ["FLUSHDB"])
    assert keyspace(pair.node) == keyspace(pair.redis) and len(keyspace(pair.node)) == 3


def test_the_longest_names_and_largest_values(pair):
    name, value = "{t}" + "n" * 8189, "v" * (1 << 20)
    for database in (15, 0):
        same(pair, ["SELECT", database], ["SET", name, value[database:]], ["STRLEN", name], ["GET", name],
             ["KEYS", "{t}*"], ["RANDOMKEY"], ["RENAME", name, name[:-1]], ["COPY", name[:-1], name, "DB", 7],
             ["MSET", *[word for i in range(30) for word in (f"{i}{name[2:]}", i)]], ["DBSIZE"])
        assert pair.node.ask("SET", name + "x", 1).startswith(b"-ERR")
    same(pair, ["SELECT", 7], ["STRLEN", name])


def test_reset_selects_database_0(pair):
    same(pair, ["SET", "k", 0], ["SELECT", 5], ["SET", "k", 5])
    assert all(b" db=5 " in reply for reply in pair.both("CLIENT", "INFO"))
    assert same(pair, ["RESET"], ["GET", "k"])[1] == b"$1\r\n0\r\n"


def test_no_command_takes_the_stored_key_of_another_database(pair, request):
    """Random commands in database 0 get the prefix of database 1 before some of their keys."""
    pick = source_of(request)
    makers = (Commands(pick), CollectionCommands(pick))
    names = {*KEYS, *(b"{t}" + key.encode() for key in ALL_KEYS)}
    same(pair, ["SELECT", 1], ["SADD", "{t}s1", "secret"], ["ZADD", "{t}z1", 1, "secret"], ["RPUSH", "{t}q1", "secret"],
         ["HSET", "{t}h1", "f", "secret"], ["SET", "{t}b1", "secret"])
    both_same(pair, "MSET", *[word for key in KEYS for word in (key, "secret")])
    pair.node.ask("SELECT", 0)
    refused = set()
    for _ in range(2500):
        made = [word.encode() if isinstance(word, str) else word for word in pick.choice(makers).make()]
        args = [PREFIX + word if word in names and pick.random() < 0.7 else word for word in made]
        if args != made:
            forms = ([args], [args], [["MULTI"], args, ["EXEC"]],
                     [["EVAL", "return redis.pcall(unpack(ARGV))", 1, "{t}", *args]])
            replies = b"".join(pair.node.ask_all(pick.choice(forms)))
            assert b"secret" not in replies, args
            refused |= {made[0].upper()} if RESERVED in replies else set()
    assert len(refused) >= 90
    pair.node.ask_all([["UNWATCH"], ["SELECT", 1]])
    compare_contents(pair)
    check(["MGET"], *pair.both("MGET", *KEYS))
    both_same(pair, "DBSIZE")
