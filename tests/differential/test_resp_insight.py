"""What Redis 7.4 and a node tell about the same commands: their counts, errors, the slow log and MONITOR."""
import re
import time

import pytest

import resp_ends
from resp_ends import End, pairs, tree

pytestmark = pytest.mark.redis_7_4

COMMANDS = [
    ("SET", "a", "x"), ("GET", "a"), ("GET", "none"), ("INCR", "a"), ("GET",), ("NOSUCH",), ("CLIENT", "NOSUCH"),
    ("MSET", *range(300)), ("MGET", *range(200)), ("DEL", *range(100)), ("SET", "b", b"v" * 40_000, "EX", "x"),
    ("SET", "b", b"v" * 40_000), ("HSET", "h", "f", 1), ("HGETALL", "h"), ("LPUSH", "h", 1), ("RPUSH", "l", 1, 2),
    ("BLPOP", "l", 0), ("BLPOP", "none", 0.01), ("KEYS", "*"), ("DBSIZE",), ("RENAME", "a", "c"), ("RENAME", "a", "c"),
    ("MULTI",), ("SET", "{t}1", 1), ("SADD", "{t}2", 1), ("PING",), ("EXEC",), ("MULTI",), ("GET",), ("EXEC",),
    ("MULTI",), ("GET", "a"), ("DISCARD",), ("EVAL", "return 1", 0), ("EVAL", "return {err='MINE no'}", 0),
    ("EVALSHA", "f" * 40, 0), ("CLIENT", "SETNAME", "me"), ("EXPIRE", "b", 100), ("XADD", "s", "1-1", "f", "v"),
    ("FLUSHALL",)]


@pytest.fixture(params=[("--workers", "3"), ("--workers", "2", "--nodes", "2")], ids=["three_workers", "two_nodes"])
def pair(request):
    pair = resp_ends.Pair(node_options=request.param, start=resp_ends.start_workers)
    yield pair
    pair.close()


def figures(end):
    text = tree(end.ask("INFO", "commandstats", "errorstats"))[0]
    return {re.sub(r"usec(_per_call)?=[\d.]+,", "", line) for line in text.split()
            if "stat_" in line and not line.startswith("cmdstat_config")}


@pytest.mark.parametrize("pipelined", [False, True])
def test_calls_and_errors_are_counted_alike(pair, pipelined):
    for end in (pair.redis, pair.node):
        for commands in [COMMANDS] if pipelined else [[command] for command in COMMANDS]:
            end.ask_all(commands)
    assert figures(pair.node) == figures(pair.redis)


LOGGED = [("CLIENT", "SETNAME", "me"), ("RPUSH", "l", *range(40)), ("HSET", "h", "f" * 128, "v" * 129),
          ("SADD", "s", b'\0\xff"\\\r\n\t ', ""), ("EVAL", "return 1", 0), ("DEL", *range(31)), ("DEL", *range(32))]


def test_slow_logs_have_the_same_entries(pair):
    logs = []
    for end in (pair.redis, pair.node):
        end.ask_all([("CONFIG", "SET", "slowlog-log-slower-than", 0), ("SLOWLOG", "RESET"), *LOGGED, ("AUTH", "x")])
        address = "%s:%d" % end.socket.getsockname()
        # Ids, dates and durations are the only integers.
        logs.append(re.sub(rb"\n:\d+\r", b"\n:\r", end.ask("SLOWLOG", "GET", -1)).replace(address.encode(), b"addr"))
    assert logs[0] == logs[1] and logs[0].startswith(b"*9\r\n")


def test_monitors_show_the_same_lines(pair):
    shown = []
    for end, address in ((pair.redis, pair.redis_address), (pair.node, pair.node_address)):
        monitor = End(address)
        monitor.ask("MONITOR")
        commands = [LOGGED[0], *LOGGED[3:6], ("set", "k", "v"), ("get", "k")]
        end.ask_all(commands)
        client = re.escape("%s:%d" % end.socket.getsockname()).encode()
        shown.append([re.fullmatch(rb"\+\d{10}\.\d{6} (\[\d+) %s(\] .*)\r\n" % client, monitor.reply()).groups()
                      for _ in commands])
        monitor.close()
    assert shown[0] == shown[1]


def test_histograms_have_the_same_shape(pair):
    for end in (pair.redis, pair.node):
        end.ask_all([("GET", "a")] * 5)
        name, found = tree(end.ask("LATENCY", "HISTOGRAM", "get", "set"))[0]
        found = pairs(found)
        assert (name, found["calls"], found["histogram_usec"][-1]) == ("get", 5, 5)
        assert re.search(rb"latency_percentiles_usec_get:p50=[\d.]+,p99=[\d.]+,p99\.9=[\d.]+\r\n",
                         end.ask("INFO", "latencystats"))


CALLS = "redis.call('set', KEYS[1], ARGV[1]) redis.call('select', 5) return redis.call('zadd', KEYS[1], 1, 'a b')"


def ends_of(pair):
    return (pair.redis, pair.redis_address), (pair.node, pair.node_address)


def await_info(end, **expected):
    deadline = time.monotonic() + 30
    for name, pattern in expected.items():
        while not re.search(f"\n{name}:{pattern}\r", tree(end.ask("INFO"))[0]):
            assert time.monotonic() < deadline, name
            time.sleep(0.01)


def test_monitors_show_calls_behind_their_scripts_and_a_pop_while_it_waits(pair):
    shown = []
    for end, address in ends_of(pair):
        monitor, worker = End(address), End(address)
        monitor.ask("MONITOR")
        replies = end.ask_all([
            *[("EVAL", CALLS, 1, key, 1) for key in "abcdef"], ("MULTI",), ("EVALSHA", "f" * 40, 0),
            ("EVAL", CALLS, 1, "a", 2), ("GET", "a"), ("EVAL", CALLS, 1, "a", 3), ("EXEC",)])
        lines = [monitor.reply() for _ in range(8 * 4 + 4)]
        worker.socket.sendall(resp_ends.command("BLPOP", "jobs", 0))
        lines.append(monitor.reply())
        end.ask("RPUSH", "jobs", 1)
        lines.append(monitor.reply())
        worker.reply(), worker.ask("PING")
        shown.append([re.sub(rb"^\S+|127.0.0.1:\d+", b"", line) for line in (*lines, monitor.reply())] + replies)
    assert shown[0] == shown[1]


def test_a_monitor_is_told_how_many_calls_are_left_out(pair):
    monitor = End(pair.node_address)
    monitor.ask("MONITOR")
    assert pair.node.ask("EVAL", "for i = 1, 9000 do redis.call('incr', KEYS[1]) end return 1", 1, "n") == b":1\r\n"
    lines = [monitor.reply()]
    while b"more calls" not in lines[-1]:
        lines.append(monitor.reply())
    assert lines[-1].endswith(b' lua] "... (%d more calls)"\r\n' % (9000 - len(lines[1:-1])))


def test_calls_of_scripts_count_once_and_resetstat_begins_again(pair):
    """The script is too long for one round, so the node begins it twice."""
    for end in (pair.redis, pair.node):
        end.ask_all([*COMMANDS, ("CONFIG", "RESETSTAT"), ("GET",),
                     ("EVAL", "for i = 1, 9000 do redis.call('echo', i) end", 0)])
    assert figures(pair.node) == figures(pair.redis)
    for end in (pair.redis, pair.node):
        await_info(end, total_error_replies=1, keyspace_hits=0, total_connections_received=0)
        assert end.ask("LATENCY", "HISTOGRAM", "set") == b"*0\r\n"


def test_info_counts_clients_and_scripts(pair):
    for end, address in ends_of(pair):
        await_info(end, rdb_changes_since_last_save=0, number_of_cached_scripts=0)
        clients = [End(address) for _ in range(5)]
        clients[0].ask("SUBSCRIBE", "c")
        for client in clients[1:]:
            client.ask_all([("WATCH", "a"), ("WATCH", "{a}b"), ("EVAL", "return 1", 0)])
        await_info(end, pubsub_clients=1, watching_clients=4, number_of_cached_scripts=1)
        clients[0].close(), clients[1].close(), clients[2].ask("UNWATCH")
        clients[3].ask_all([("MULTI",), ("EXEC",), ("SCRIPT", "FLUSH"), ("MSET", *range(40))])
        await_info(end, pubsub_clients=0, watching_clients=1, number_of_cached_scripts=0)
        await_info(end, rdb_changes_since_last_save=r"[1-9]\d?")


def test_a_pause_of_writes_holds_only_what_may_write(pair):
    reader = "#!lua flags=no-writes\nreturn 1"
    for end, address in ends_of(pair):
        digest, writers = tree(end.ask("SCRIPT", "LOAD", reader))[0], [End(address) for _ in range(3)]
        writers[0].ask_all([("MULTI",), ("PUBLISH", "c", "m")])
        end.ask("CLIENT", "PAUSE", 100000, "WRITE")
        for writer, command in zip(writers, [["EXEC"], ["SET", "a", 1], ["EVAL", "#!lua\nreturn 1", 0]]):
            writer.socket.sendall(resp_ends.command(*command))
        await_info(end, blocked_clients=3)
        assert end.ask_all([("EVAL", reader, 0), ("MULTI",), ("EVALSHA", digest, 0), ("DBSIZE",), ("EXEC",)])[-1] == \
            b"*2\r\n:1\r\n:0\r\n"
        end.ask("CLIENT", "KILL", "%s:%d" % writers[0].socket.getsockname())
        await_info(end, blocked_clients=2)
        end.ask("CLIENT", "UNPAUSE")
        await_info(end, blocked_clients=0)


def test_keys_have_the_same_flags(pair):
    """A node's PFCOUNT stores nothing, and Redis finds no key in a PFMERGE without sources."""
    names = set.intersection(*(set(tree(reply)[0]) for reply in pair.both("COMMAND", "LIST"))) - {"pfcount", "pfmerge"}
    lines = ["eval x 0", "eval x 5", "set k v get", "sort k store d", "xread streams a b 0 0", "zunion 0 a", "get",
             "bitfield k set u8 0 1", "georadius k 1 1 1 m store d", "pfmerge a b", "nosuch"]
    for name in names:
        theirs, ours = (tree(reply)[0][0] for reply in pair.both("COMMAND", "INFO", name))
        assert ("movablekeys" in theirs[2]) == ("movablekeys" in ours[2]), name
        lines.append(name.replace("|", " ") + " 1" * (abs(theirs[1]) - 1 - name.count("|")))
    pair.both("HELLO", 3)
    replies = {(kind, line): pair.both("COMMAND", kind, *line.split())
               for line in lines for kind in ("GETKEYS", "GETKEYSANDFLAGS")}
    assert "client|list" in names and not {asked: both for asked, both in replies.items() if both[0] != both[1]}
