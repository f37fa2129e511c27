"""What Redis 7.4 and a node tell about the same commands: their counts, errors, the slow log and MONITOR."""
import re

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
