"""Streams beside Redis, where random commands (test_resp_collections.py) do not reach: waits, clocks and sizes."""
import random
import time

import pytest

import resp_ends
from collection_commands import CollectionCommands, comparable
from resp_ends import tree
from test_resp_blocking import Server, open_pair, tagged
from test_resp_pubsub import ENDS

pytestmark = pytest.mark.redis_7_4


@pytest.fixture(scope="module", params=ENDS)
def pair(request):
    made = open_pair(request)
    yield made
    made.close()


@pytest.fixture
def compare(pair):
    """Runs a scenario at both servers, and returns its result."""
    def run(scenario):
        results = []
        for address, nodes in ((pair.redis_address, 1), (pair.node_address, pair.nodes)):
            server = Server(address, nodes)
            try:
                results.append(scenario(server))
                results.append([comparable(["XINFO"], server.pusher.ask("XINFO", "STREAM", key, "FULL", "COUNT", 0))
                                for key in ("{t}a", "{t}b")])
            finally:
                for end in server.ends:
                    end.close()
        assert results[2:] == results[:2]
        return results[0]
    return run


def run(end, lines):
    return [end.ask(*tagged(line)) for line in lines.split(";") if line]


# --- waiting --------------------------------------------------------------------------------------

GROUP = "XGROUP CREATE a g $ MKSTREAM"
CONSUME = "XREADGROUP GROUP g me BLOCK 0 STREAMS a >"
WAITS = [  # what is there, the command that waits, and what ends that
    ("", "XREAD BLOCK 0 STREAMS a $", "XADD a 5 f v"),
    ("XADD a 1 f old", "XREAD BLOCK 0 STREAMS a $", "XADD a 5 f v"),
    ("XADD a 1 f old; XDEL a 1", "XREAD BLOCK 0 STREAMS a $", "XADD a 5 f v"),
    ("", "XREAD BLOCK 0 STREAMS a +", "XADD a 5 f v"),
    ("XADD a 1 f old; XADD b 9 f old", "XREAD COUNT 1 BLOCK 9999 STREAMS b a 9 $",
     "MULTI; XADD a 2 f v; XADD a 3 f w; EXEC"),
    ("XADD a 1 f old", "XREAD BLOCK 0 STREAMS a 7", "XADD a 5 f v; XADD a 7 f v; XADD a 8 f w"),
    ("XADD a 1 f old", "XREAD BLOCK 0 STREAMS a $", "DEL a; SET a text; DEL a; XADD a 1 f v; XADD a 2 f w"),
    ("XADD a 1 f old", "XREAD BLOCK 0 STREAMS a $", "MULTI; XADD a 2 f gone; XDEL a 2; EXEC; XADD a 3 f v"),
    ("XADD a 1 f old; XADD b 2 f v", "XREAD BLOCK 0 STREAMS a $", "RENAME b a"),
    ("XADD b 2 f v", "XREAD BLOCK 0 STREAMS a $", "COPY b a"),
    (GROUP, CONSUME, "XADD a 5 f v"),
    (GROUP, "XREADGROUP GROUP g me NOACK COUNT 2 BLOCK 0 STREAMS a a > >",
     "MULTI; XADD a 1 f v; XADD a 2 f v; XADD a 3 f v; EXEC"),
    (GROUP, CONSUME, "XGROUP DELCONSUMER a g me; XADD a 5 f v"),
    (GROUP, CONSUME, "XGROUP DESTROY a g"),
    (GROUP, CONSUME, "DEL a"),
    (GROUP, CONSUME, "SET a text"),
    (GROUP, "XREADGROUP GROUP g me BLOCK 150 STREAMS a >", ""),
    ("XADD a 1 f old", "XREAD BLOCK 150 STREAMS a b $ $", "")]


@pytest.mark.parametrize("proto", ("2", "3"))
def test_what_ends_a_wait(compare, proto):
    for before, read, change in WAITS:
        def scenario(server, before=before, read=read, change=change):
            run(server.pusher, before)
            waiter = server.block(tagged(read), ["ECHO", "next"], before=[["HELLO", proto]])
            return run(server.pusher, change), waiter.reply(), waiter.reply(), read
        assert compare(scenario)[2] == b"$4\r\nnext\r\n"


def test_an_entry_wakes_all_readers_and_one_consumer_of_each_group(compare):
    def scenario(server):
        run(server.pusher, f"{GROUP}; XGROUP CREATE a h $")
        reads = ["XREAD BLOCK 0 STREAMS a 99", *["XREAD BLOCK 0 STREAMS a $"] * 6,
                 *[f"XREADGROUP GROUP {group} me COUNT 1 BLOCK 0 STREAMS a >" for group in "ghghg"]]
        waiters = [server.block(tagged(read), others=i) for i, read in enumerate(reads)]
        run(server.pusher, "XADD a 1 f v")
        replies = [waiter.reply() for waiter in waiters[1:7]]
        server.await_blocked(4)
        run(server.pusher, "MULTI; XADD a 2 f v; XADD a 3 f v; EXEC; XADD a 100 f v")
        return replies, [sorted(end.reply() for end in ends) for ends in (waiters[7::2], waiters[8::2], waiters[:1])]
    assert len(set(compare(scenario)[1][0])) == 3


def test_keys_of_all_workers_and_nodes(compare):
    def scenario(server):
        keys = [f"k{i}" for i in range(12)]
        server.pusher.ask_all([args for key in keys for args in (["XADD", key, 1, "f", "old"],
                                                                 ["XGROUP", "CREATE", key, "g", "$"])])
        reads = [read for key in keys for read in (["XREAD", "BLOCK", 0, "STREAMS", key, "$"],
                                                   ["XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", key, ">"])]
        waiters = [server.block(read, others=i) for i, read in enumerate(reads)]
        server.pusher.ask_all([["XADD", key, 2, "f", key] for key in keys])
        return [waiter.reply() for waiter in waiters]
    compare(scenario)


def test_readers_of_one_name_in_several_databases(compare):
    def scenario(server):
        waiters = [server.block(tagged("XREAD BLOCK 0 STREAMS a $"), before=[["SELECT", i]], others=i)
                   for i in range(3)]
        return [(run(server.pusher, f"SELECT {i}; XADD a 1 f {i}"), waiters[i].reply()) for i in (2, 0, 1)]
    compare(scenario)


def test_a_typed_read_waits(compare):
    def scenario(server):
        waiter = server.block(b'XREAD BLOCK 0 STREAMS "{t}a" $\r\n')
        return run(server.pusher, "XADD a 1 f v"), waiter.reply()
    compare(scenario)


# --- ids and trimming -----------------------------------------------------------------------------

def test_ids_follow_the_clock_and_never_fall(pair):
    began = int(time.time() * 1000)
    replies = pair.node.ask_all([["XADD", "k", "*", "f", "v"]] * 999)
    ids = [tuple(map(int, tree(reply)[0].split("-"))) for reply in replies]
    assert ids == sorted(set(ids)) and began - 50 <= ids[0][0] <= ids[-1][0] <= time.time() * 1000 + 50


def test_ids_go_on_where_the_clock_is_behind(compare):
    top = 2 ** 64 - 1
    replies = compare(lambda server: run(server.pusher, (
        f"XADD a 9000000000000-{top - 1} f v; XADD a * f v; XADD a 9000000000000-* f v; XADD a * f v; XTRIM a MAXLEN 0;"
        f"XADD a * f v; XDEL a 9000000000001-1; XADD a * f v; XSETID a {top}-{top - 1}; XADD a * f v; XADD a * f v")))
    assert tree(replies[7])[0] == "9000000000001-2" and b"exhausted" in replies[-1]


def test_an_approximate_trim_keeps_enough_and_not_much_more(pair):
    node = pair.node
    node.ask("DEL", "k")
    lengths = node.ask_all([args for i in range(1, 900) for args in (["XADD", "k", "MAXLEN", "~", 100, i, "f", "v"],
                                                                     ["XLEN", "k"])])[1::2]
    assert all(min(i, 100) <= tree(length)[0] <= 140 for i, length in enumerate(lengths, 1))
    assert 0 < tree(node.ask("XTRIM", "k", "MINID", "~", 890, "LIMIT", 50))[0] <= 50
    node.ask("XTRIM", "k", "MINID", "~", 890)
    kept = [entry[0] for entry in tree(node.ask("XRANGE", "k", "-", "+"))[0]]
    assert kept[-10:] == [f"{i}-0" for i in range(890, 900)] and len(kept) <= 50


# --- many entries ---------------------------------------------------------------------------------

def same(pair, *commands):
    commands = [[str(word) for word in args] for args in commands]
    for args, theirs, ours in zip(commands, pair.redis.ask_all(commands), pair.node.ask_all(commands)):
        assert comparable(args, ours) == comparable(args, theirs), args[:12]


def test_an_approximate_trim_above_the_last_id_removes_all(pair):
    pair.renew()
    pair.both("FLUSHALL")
    same(pair, *[["XADD", "k", i, "f", "v"] for i in range(1, 300)], ["XTRIM", "k", "MINID", "~", 300], ["XLEN", "k"])


@pytest.mark.parametrize("proto", ("2", "3"))
def test_only_stream_commands(pair, request, proto):
    """Without other commands that delete the keys, groups live long enough for claims, gaps and lags."""
    source = CollectionCommands(random.Random(f"{request.config.getoption('--seed')} {request.node.name}"))
    source.makers = [make for make in source.makers if make.__qualname__.startswith("StreamCommands")]
    for turn in range(request.config.getoption("--conversations") // 2):
        pair.renew()
        pair.node.close()
        pair.node = resp_ends.End((pair.node_address[0], pair.node_address[1] + turn % pair.nodes))
        pair.both("HELLO", proto)
        pair.both("FLUSHALL")
        for _ in range(4):
            same(pair, *[source.make() for _ in range(100)], ["XINFO", "STREAM", "{t}x1", "FULL", "COUNT", 0])


def test_thousands_of_entries_and_pending_ones(pair):
    pair.renew()
    pair.both("FLUSHALL")
    count, taken = (2000, 20) if resp_ends.TINY_PAGES else (6000, 170)  # a COPY of more would exceed a step
    for first in range(1, count, 1000):
        same(pair, *[["XADD", "{t}a", f"{i // 300 + 1}-*", "n", i, "text", "t" * (i % 7 if i % 97 else 900)]
                     for i in range(first, first + 1000)])
    ids = [f"{ms}-{sequence}" for ms in range(2, 12) for sequence in range(0, 300, 3)]
    same(pair, *[["XGROUP", "CREATE", "{t}a", group, 0] for group in "gh"],
         *[["XREADGROUP", "GROUP", "gh"[i % 2], f"c{i % 5}", "COUNT", taken, "STREAMS", "{t}a", ">"]
           for i in range(50)],
         ["XACK", "{t}a", "g", *ids[::2]], ["XDEL", "{t}a", *ids[::5]], ["XPENDING", "{t}a", "g"],
         ["XCLAIM", "{t}a", "h", "new", 0, *ids], ["XAUTOCLAIM", "{t}a", "g", "c1", 0, 3, "COUNT", 700],
         ["XPENDING", "{t}a", "g", "(4", 9, 999, "c1"], ["XREADGROUP", "GROUP", "h", "c3", "STREAMS", "{t}a", 0],
         ["XREVRANGE", "{t}a", 17, "(3-9"], ["COPY", "{t}a", "{t}b"], ["XGROUP", "DELCONSUMER", "{t}a", "g", "c2"],
         ["XTRIM", "{t}a", "MINID", "4-100"], ["XGROUP", "DESTROY", "{t}a", "h"], ["XINFO", "CONSUMERS", "{t}b", "h"],
         ["XGROUP", "DESTROY", "{t}b", "g"], ["XGROUP", "DESTROY", "{t}b", "h"], ["XTRIM", "{t}b", "MAXLEN", 40],
         *[["XINFO", "STREAM", key, "FULL", "COUNT", 0] for key in ("{t}a", "{t}b")])


@pytest.mark.parametrize("proto", ("2", "3"))
def test_replies_of_several_parts(pair, proto):
    pair.renew()
    pair.both("HELLO", proto)
    pair.both("FLUSHALL")
    same(pair, *[["XADD", "{t}a", i, "f", str(i) * (200000 if i % 50 == 0 else 3000)] for i in range(1, 160)],
         ["XADD", "{t}b", 1, "f", "v"], ["XGROUP", "CREATE", "{t}a", "g", 0])
    # Long steps keep their replies whole, and the test's nodes have room for two.
    same(pair, ["XRANGE", "{t}a", "-", "+"], ["XREVRANGE", "{t}a", 155, 2])
    same(pair, ["XREAD", "STREAMS", "{t}b", "{t}a", 0, 3], ["XREAD", "BLOCK", 0, "STREAMS", "{t}a", "{t}b", 0, 0])
    same(pair, ["XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "{t}a", ">"], ["XPENDING", "{t}a", "g"])


def test_a_stream_moves_to_another_slot_with_its_groups(pair):
    """In a cluster it travels as a flat value, which every command must read and change."""
    pair.renew()
    for change in (["XADD", "to", 50, "f", "v"], ["XACK", "to", "g", 2], ["XDEL", "to", 3],
                   ["XTRIM", "to", "MAXLEN", 7],
                   ["XREADGROUP", "GROUP", "g", "c", "STREAMS", "to", ">"], ["XGROUP", "DESTROY", "to", "g"],
                   ["XAUTOCLAIM", "to", "g", "d", 0, 0], ["XSETID", "to", 99], ["XRANGE", "to", 3, 9]):
        same(pair, ["FLUSHALL"], *[["XADD", "from", i, "f", i] for i in range(1, 40)],
             ["XGROUP", "CREATE", "from", "g", 0],
             ["XREADGROUP", "GROUP", "g", "c", "COUNT", 5, "STREAMS", "from", ">"],
             ["RENAME", "from", "to"], ["TYPE", "to"], ["XINFO", "STREAM", "to", "FULL", "COUNT", 0], change,
             ["XINFO", "STREAM", "to", "FULL", "COUNT", 0])


def test_limits_are_named(pair):
    keys = [f"{{t}}{i}" for i in range(4097)]
    for args, error in ((["XADD", "{t}0", "*", "f", bytes(1 << 26 | 1)], b"-ERR an element has at most 64 MiB"),
                        (["XREAD", "BLOCK", 0, "STREAMS", *keys, *"$" * 4097], b"-ERR a read with BLOCK may name 4096"),
                        (["SLIPRING.XLOAD", "{t}0", "text"], b"-ERR the value is damaged")):
        assert pair.node.ask(*args).startswith(error) and pair.node.ask("EXISTS", "{t}0") == b":0\r\n"
    assert pair.node.ask("XREAD", "BLOCK", 20, "STREAMS", *keys[:4096], *"$" * 4096) in (b"*-1\r\n", b"_\r\n")
