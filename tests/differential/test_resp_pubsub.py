"""Compares pub/sub and keyspace notifications with Redis 7.4, on a node and across the two nodes of a cluster.

After each command, every client must have received the same from both servers. Only the order of patterns, and that in
which all channels are left, is open.
"""
import collections
import contextlib
import random
import re

import pytest

import resp_ends
from collection_commands import CollectionCommands

ENDS = {"one_worker": ("--workers", "1"), "three_workers": ("--workers", "3"),
        "one_writer": ("--workers", "3", "--one-writer"), "two_nodes": ("--workers", "2", "--nodes", "2")}
CHANNELS = ["a", "b", "ab", "news.1", "news.22", "", "*", "a\r\nb", "\0", "é", "{t}x", "c" * 300]
PATTERNS = ["*", "a*", "news.?", "news.*", "[ab]", "[^a]*", "\\*", "", "a", "*b", "n*.*2", "?", "[a-c]*", "**", "é*"]
PAYLOADS = ["", "x", "\r\n$1\r\n", "\0", "y" * 3000, "z" * 70000]
MARK = "\1mark"
CALL = "return redis.pcall(unpack(ARGV))"


def read_up_to_mark(end):
    """A subscribed client of RESP2 gets its answer to PING as an array."""
    end.socket.sendall(resp_ends.command("PING", MARK))
    replies = []
    while not (reply := end.reply()).endswith(MARK.encode() + b"\r\n"):
        replies.append(reply)
    return replies


def in_one_order(replies):
    """Sorts the messages of one publication, and the names that one command leaves."""
    leaving = re.compile(rb"([*>]3\r\n\$\d+\r\n[ps]?unsubscribe\r\n.*)(:\d+\r\n)", re.S)
    parts = [found.groups() if (found := leaving.fullmatch(reply)) else (reply, b"") for reply in replies]
    return sorted(name for name, _ in parts), [count for _, count in parts if count]


class Clients:
    """The same connections to Redis and to Slipring. In a cluster, every other one goes to the second node."""

    def __init__(self, pair, count):
        host, port = pair.node_address
        self.in_cluster = pair.nodes > 1
        self.ends = [(resp_ends.End(pair.redis_address), resp_ends.End((host, port + i % pair.nodes)))
                     for i in range(count)]
        for _, node in self.ends:
            node.socket.settimeout(10)

    def close(self):
        for both in self.ends:
            for end in both:
                assert end.ask("RESET") is not None  # so that its subscriptions are gone when the next test begins
                end.close()

    def received(self, index):
        """What Redis has sent to a client, and as much from Slipring. Anything more shows up in the next call."""
        redis, node = self.ends[index]
        theirs, ours = read_up_to_mark(redis), []
        with contextlib.suppress(TimeoutError):  # the comparison says what is missing
            while len(ours) < len(theirs):
                ours.append(node.reply())
        return theirs, ours + read_up_to_mark(node)

    def send(self, index, *commands):
        """Returns the replies of both servers, with what was pushed to the sender."""
        for end in self.ends[index]:
            end.socket.sendall(b"".join(resp_ends.command(*args) for args in commands))
        return self.received(index)

    def run(self, index, *commands):
        theirs, ours = self.send(index, *commands)
        is_step = any(args[0] in ("EXEC", "EVAL") for args in commands)
        is_counted_elsewhere = self.in_cluster or (resp_ends.replicas and is_step)  # by the step's node
        if is_counted_elsewhere and any("PUBLISH" in str(args) for args in commands):  # each has its own subscribers
            theirs, ours = ([re.sub(rb"(?m)^:\d+\r$", b":", reply) for reply in side] for side in (theirs, ours))
        assert in_one_order(ours) == in_one_order(theirs), (index, str(commands)[:300])
        for other in range(len(self.ends)):
            expected, got = self.received(other)
            assert in_one_order(got) == in_one_order(expected), (other, index, str(commands)[:300])
        return ours


def open_pair(request, *events):
    target = request.config.getoption("--target")
    if target and request.param != "one_worker":
        pytest.skip("the target is one node, without notifications")
    made = resp_ends.Pair(redis_options=[word for letters in events for word in ("--notify-keyspace-events", letters)],
                          node_options=[*ENDS[request.param], *(f"--events={letters}" for letters in events)],
                          start=resp_ends.start_workers, target=target)
    made.nodes = 2 if request.param == "two_nodes" else 1
    return made


@pytest.fixture(scope="module", params=ENDS)
def pair(request):
    made = open_pair(request)
    yield made
    made.close()


@pytest.fixture
def clients(pair):
    made = Clients(pair, 6)
    yield made
    made.close()


def source_of(request):
    return random.Random(f"{request.config.getoption('--seed')} {request.node.name}")


def random_command(source, in_cluster):
    def names(things, least):
        return source.choices(things, k=source.randint(least, 3))

    publish = [source.choice(["PUBLISH", "PUBLISH", "SPUBLISH"]), source.choice(CHANNELS), source.choice(PAYLOADS)]
    return source.choice([
        publish, publish, publish, publish, ["EVAL", CALL, 1, "{t}k", *publish], ["EVAL", CALL, 0, *publish],
        ["SUBSCRIBE", *names(CHANNELS, 0)], ["PSUBSCRIBE", *names(PATTERNS, 0)], ["SSUBSCRIBE", *names(CHANNELS, 0)],
        ["UNSUBSCRIBE", *names(CHANNELS, 0)], ["PUNSUBSCRIBE", *names(PATTERNS, 0)],
        ["SUNSUBSCRIBE", *names(CHANNELS, 0)], ["PUBSUB", "NUMSUB", *names(CHANNELS, 0)],
        ["PUBSUB", "SHARDNUMSUB", *names(CHANNELS, 0)], ["PING"], ["GET", "missing"], ["ECHO", "x"],
        ["PING", "x"] if in_cluster else ["PUBSUB", "NUMPAT"],
        source.choice([["RESET"], ["PUBLISH", "a"], ["PUBSUB"]])])


def test_random_commands(clients, request):
    source, pushes = source_of(request), 0
    least = 5 * request.config.getoption("--conversations")
    for count in range(least + 2000):
        if count >= least and pushes > 0:  # a short run may not have come to a push yet
            break
        index = source.randrange(len(clients.ends))
        if source.random() < 0.1:
            theirs, ours = clients.send(index, ["HELLO", source.choice((2, 3, 3))])
            assert ours[0][:1] == theirs[0][:1]
        pushes += any(reply[:1] == b">" for reply in clients.run(index, random_command(source, clients.in_cluster)))
    assert pushes > 0


def test_lists_of_channels(clients):
    for index in (0, 2, 4):  # on one node, and on several of its workers
        clients.run(index, ["SUBSCRIBE", *CHANNELS[index:]], ["SSUBSCRIBE", *CHANNELS[:index + 1]],
                    ["PSUBSCRIBE", "a*"])
    clients.send(0, ["RESET"])
    for command in ("CHANNELS", "SHARDCHANNELS"):
        for pattern in [[]] + [[pattern] for pattern in PATTERNS]:
            sides = clients.send(0, ["PUBSUB", command, *pattern])
            theirs, ours = (sorted(resp_ends.tree(side[0])[0]) for side in sides)
            assert ours == theirs, (command, pattern)
        clients.run(0, ["PUBSUB", command, "a", "b"])
    theirs, ours = (re.findall(rb"pubsub\w*:\d+", side[0]) for side in clients.send(0, ["INFO", "stats"]))
    assert ours == theirs == [b"pubsub_channels:10", b"pubsub_patterns:1", b"pubsubshard_channels:5"]
    theirs, ours = (sorted(re.findall(rb" (flags=\w+ db=\d+) (sub=\d+ psub=\d+ ssub=\d+)", side[0]))
                    for side in clients.send(0, ["CLIENT", "LIST", "TYPE", "pubsub"]))
    assert ours == theirs and len(ours) == 2


def test_counts_of_many_channels_in_a_pipeline_and_in_a_transaction(clients):
    names = [f"c{i}" for i in range(200)]
    clients.run(1, ["SUBSCRIBE", *names[::2]])
    clients.run(2, ["SUBSCRIBE", *names[::3]])
    clients.run(0, ["SET", "k", 1], ["PUBSUB", "NUMSUB", *names], ["PUBSUB", "NUMSUB"], ["PUBSUB", "NUMSUB", "c0"],
                ["GET", "k"])
    assert clients.run(0, ["MULTI"], ["PUBSUB", "NUMSUB"], ["PUBSUB", "NUMSUB", "c0", "c2"], ["GET", "k"], ["EXEC"])[
        -1] == b"*3\r\n*0\r\n*4\r\n$2\r\nc0\r\n:2\r\n$2\r\nc2\r\n:1\r\n$1\r\n1\r\n"


def test_messages_of_one_connection_keep_their_order(clients, request):
    """Plain, in transactions and in scripts, whose keys belong to any worker and node."""
    source, commands = source_of(request), []
    for index in (1, 2):
        clients.run(index, ["SUBSCRIBE", "a"])
    for number in range(0, 900, 3):
        key, first, second = f"k{source.randrange(20)}", ["PUBLISH", "a", number], ["PUBLISH", "a", number + 1]
        commands += source.choice([
            [first, ["SET", key, 1], second], [["MULTI"], first, ["INCR", key], second, ["EXEC"]],
            [["MULTI"], first, second, ["EXEC"]], [["MULTI"], first, ["INCR", key], ["INCR", "other"], ["EXEC"]],
            [["EVAL", CALL, 1, key, *first], ["EVAL", CALL, 0, *second]], [["MULTI"], first, ["DISCARD"]],
            [["MULTI"], ["EVAL", CALL, 1, key, *first], second, ["EXEC"]]])
    clients.send(0, *commands)
    for index in (1, 2):
        theirs, ours = clients.received(index)
        assert ours == theirs and len(ours) > 300


@pytest.mark.parametrize("commands", [
    [["WATCH", "k"], ["SET", "k", 2], ["MULTI"], ["PUBLISH", "a", "x"], ["SET", "k", 3], ["EXEC"]],
    [["WATCH", "k"], ["SET", "k", 2], ["MULTI"], ["PUBLISH", "a", "x"], ["CLIENT", "GETNAME"], ["EXEC"]],
    [["MULTI"], ["PUBLISH", "a", "x"], ["PUBLISH", "a"], ["EXEC"]],
    [["MULTI"], ["SET", "k", "text"], ["INCR", "k"], ["PUBLISH", "a", "x"], ["EXEC"]],
    [["MULTI"], ["SUBSCRIBE", "b"], ["PING"], ["GET", "k"], ["UNSUBSCRIBE"], ["SSUBSCRIBE", "b"], ["EXEC"]],
    [["EVAL", "redis.call('PUBLISH', 'a', 'x') return redis.error_reply('ERR later')", 0]],
    [["EVAL", "for i = 1, 500 do redis.call('PUBLISH', 'a', i) end", 1, "k"]],
    [["EVAL_RO", CALL, 0, "PUBLISH", "a", "x"], ["EVAL", CALL, 0, "SUBSCRIBE", "a"],
     ["EVAL", CALL, 0, "SSUBSCRIBE", "a"]],
    [["CLIENT", "REPLY", "OFF"], ["PUBLISH", "a", "x"], ["SUBSCRIBE", "b"], ["UNSUBSCRIBE"], ["CLIENT", "REPLY", "ON"]],
    [["PUBLISH", "b", "before"], ["SUBSCRIBE", "b"], ["PING"], ["RESET"], ["PING"]],
    [["COMMAND", "GETKEYS", "SPUBLISH", "a", "x"], ["PUBSUB", "NUMPAT", "x"], ["PUBSUB", "NOTHING"]],
    [["PUBLISH", "a", "m" * (1 << 20)]],
], ids=lambda commands: " ".join(str(args[0]) for args in commands))
def test_cases(clients, commands):
    for index in (1, 2, 3):
        clients.run(index, ["SUBSCRIBE", "a"])
    clients.run(0, *commands)


def test_a_subscriber_gets_its_own_message_before_it_leaves(clients):
    clients.send(0, ["HELLO", 3])
    replies = clients.run(0, ["SUBSCRIBE", "a"], ["PUBLISH", "a", "x"], ["UNSUBSCRIBE"])
    assert b"message" in replies[2] and b"unsubscribe" in replies[3]


# --- keyspace notifications ---------------------------------------------------------------------

@pytest.fixture(scope="module", params=["one_writer", "two_nodes"])
def notifying(request):
    made = open_pair(request, "KEAn")
    made.redis.ask("CONFIG", "SET", "zset-max-listpack-value", "100")
    yield made
    made.close()


@pytest.fixture
def listening(notifying):
    """Client 0 writes, and clients 1 and 2 hear all events, in a cluster at different nodes."""
    notifying.both("FLUSHALL")
    made = Clients(notifying, 3)
    for index in (1, 2):
        made.run(index, ["PSUBSCRIBE", "__key*__:*"])
    yield made
    made.close()


def compare_events(clients, *commands):
    """Returns the names of the events."""
    clients.send(0, *commands)
    for index in (1, 2):
        theirs, ours = clients.received(index)
        assert ours == theirs, commands
    return re.findall(rb"__keyevent@\d+__:(\w+)", b"".join(ours))


@pytest.mark.redis_7_4
def test_events_of_collections(listening, request):
    source, seen = CollectionCommands(source_of(request)), collections.Counter()
    for _ in range(25 * request.config.getoption("--conversations")):
        args = source.make()
        # SPOP would leave different members. Redis has no event for a BITFIELD that fails and still grows its key.
        if args[0] != "SPOP" and "FAIL" not in args:
            script = ["EVAL", CALL, 1, "{t}", *args]
            seen.update(compare_events(listening, source.pick((args, args, script))))
    seen.update(compare_events(listening, ["SADD", "{t}p", "a", "b"], ["SPOP", "{t}p"], ["SPOP", "{t}p", 5]))
    # Not every seed draws these so that they change something.
    seen.update(compare_events(listening, *(["XADD", "{t}q", f"{i}-1", "f", "v"] for i in (1, 2)),
                               ["XGROUP", "CREATE", "{t}q", "g", 0], ["XDEL", "{t}q", "1-1"],
                               ["XTRIM", "{t}q", "MAXLEN", 0]))
    assert len(seen) >= 26 and {b"xadd", b"xtrim", b"xdel", b"xgroup"} <= set(seen), seen
    undone = ["BITFIELD", "{t}p", "INCRBY", "u8", 0, 1, "INCRBY", "u8", 0, -1]
    assert compare_events(listening, undone, undone) == [b"new", b"setbit", b"setbit"]


STRING_CASES = """
SET k 1; SET k 2 EX 100; SET k 3 KEEPTTL; SET k 4 NX; SET k 5 XX GET; SETNX k 1; SETEX k 100 1; PSETEX k 99999 1
GETSET k 1; INCR k; DECR k; INCRBY k 0; DECRBY k 2; INCRBYFLOAT k 1.5; INCR k; APPEND k 1; SETRANGE k 1 x
EXPIRE k 100; EXPIRE k 50 GT; EXPIRE k 100 XX; PEXPIREAT k 99999999999999; PERSIST k; PERSIST k; EXPIRE k -1; EXPIRE k 9
SET k 1; GETEX k; GETEX k PERSIST; GETEX k EX 100; GETEX k PERSIST; GETEX k EXAT 1; GETDEL k; SET k 1; GETDEL k
MSET k 1 l 2; MSETNX k 1 m 2; MSETNX m 1 n 2; DEL k l o; UNLINK m; TOUCH n; APPEND o x; INCR p; SETRANGE q 3 x
SET k 1 EX 100; RENAME k l; RENAME l l; RENAME l n; RENAMENX n o; RENAMENX n m; RENAME k l; COPY m k; COPY m k
HSET h a 1 b 2; HSET h a 1; HSETNX h a 2; HSETNX h c 3; HMSET h d 4; HINCRBY h a 1; HINCRBYFLOAT h a 0.5; HINCRBY h a 1
HDEL h x; HDEL h a; SET k 1; HSET k a 1; INCR h; HDEL h b c d; HINCRBY h a 1; SET h 1
"""


@pytest.mark.parametrize("form", ["plain", "transaction", "script"])
def test_events_of_strings_keys_and_hashes(listening, form):
    seen = set()
    for text in re.split(r"[;\n]", STRING_CASES.strip()):
        args = [f"{{t}}{word}" if re.fullmatch("[h-q]", word) else word for word in text.split()]
        seen.update(compare_events(listening, *{"plain": [args], "transaction": [["MULTI"], args, ["EXEC"]],
                                                "script": [["EVAL", CALL, 1, "{t}", *args]]}[form]))
    assert len(seen) == 16, seen


def test_events_name_their_database(listening):
    for commands in ([["SELECT", 12], ["SET", "{t}k", 1]], [["COPY", "{t}k", "{t}k", "DB", 0]],
                     [["MULTI"], ["DEL", "{t}k"], ["SELECT", 0], ["DEL", "{t}k"], ["EXEC"]],
                     [["EVAL", "redis.call('select', 3) redis.call('sadd', KEYS[1], 'm')", 1, "{t}k"]]):
        assert len(compare_events(listening, *commands)) == 2
    compare_events(listening, ["SET", "{t}k", 1, "EX", 100], ["MOVE", "{t}k", 3])
    assert compare_events(listening, ["MOVE", "{t}k", 4]) == [b"new", b"move_from", b"move_to"]


def test_an_aborted_script_has_no_events(listening):
    """Redis cannot abort one."""
    greedy = "redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', '__key__:', 'x') return ('x'):rep(1e9)"
    assert listening.ends[0][1].ask("EVAL", greedy, 1, "{t}k").startswith(b"-ERR script exceeded its memory limit")
    assert compare_events(listening, ["SET", "{t}l", 1]) == [b"new", b"set"]


def test_each_expiry_is_reported_once(listening):
    redis, node = listening.ends[0]
    for end in (redis, node):
        end.ask_all([["SET", f"k{i}", 1, "PX", 50] for i in range(20)])
        while end.ask("EXISTS", "k19") != b":0\r\n":
            pass
        end.ask_all([["SET", "k0", 2], ["DEL", "k1"], ["INCR", "k2"], ["EVAL", CALL, 1, "k3", "SADD", "k3", "m"]])
    for both in listening.ends[1:]:
        sides = []
        for end in both:
            events = collections.defaultdict(list)
            while sum(names.count("expired") for names in events.values()) < 20 or len(events["k3"]) < 6:
                _, _, channel, payload = resp_ends.tree(end.reply())[0]
                if channel.startswith("__keyevent"):
                    events[payload].append(channel.split(":")[1])
            sides.append(events)
        assert sides[1] == sides[0] and sides[1]["k0"] == ["new", "set", "expire", "expired", "new", "set"]
    assert compare_events(listening, ["SET", "last", 1]) == [b"new", b"set"]


def test_the_setting_is_shown_and_clients_cannot_turn_its_events_off(notifying):
    theirs, ours = notifying.both("CONFIG", "GET", "notify-keyspace-events")
    assert resp_ends.tree(ours)[0] == ["notify-keyspace-events", "AnKE"] and b"AKE" in theirs.replace(b"n", b"")
    assert notifying.node.ask("CONFIG", "SET", "notify-keyspace-events", "Egx") == b"+OK\r\n"
    for letters, error in (("", b"resp.notify_keyspace_events"), ("Em", b"Invalid event"), ("?", b"Invalid event")):
        assert error in notifying.node.ask("CONFIG", "SET", "notify-keyspace-events", letters)
    assert notifying.node.ask("CONFIG", "GET", "notify-keyspace-events") == ours


def test_a_client_turns_events_on_and_off(pair):
    listeners = [resp_ends.End(address) for address in (pair.redis_address, pair.node_address)]
    channel = f"__keyevent@{resp_ends.database or 0}__:set"
    for end in listeners:
        end.socket.settimeout(10)
        end.ask("SUBSCRIBE", channel)
    setting, get = ["CONFIG", "SET", "notify-keyspace-events"], ["CONFIG", "GET", "notify-keyspace-events"]
    commands = [["SET", "early", 1], [*setting, "E$"], get, ["SET", "heard", 1], ["GET", "heard"], [*setting, ""], get,
                ["SET", "late", 1], ["PUBLISH", channel, "end"]]
    assert pair.redis.ask_all(commands)[:-1] == pair.node.ask_all(commands)[:-1]
    for end in listeners:
        assert sorted(resp_ends.tree(end.reply())[0][2] for _ in range(2)) == ["end", "heard"]
        end.close()
    commands = [["MULTI"], [*setting, "E$"], get, [*setting, ""], ["EXEC"],
                ["WATCH", "late"], ["SET", "late", 2], ["MULTI"], [*setting, "KEA"], ["EXEC"], get]
    theirs, ours = pair.redis.ask_all(commands), pair.node.ask_all(commands)
    assert (theirs[:5], theirs[-1]) == (ours[:5], ours[-1])
