"""The comparison with Redis itself: it accepts the documented differences, and finds others."""
import time

import pytest

import resp_ends
from resp_replies import DEADLINE_MAX_MS, same
from resp_streams import compare_stream


def integer(number):
    return b":%d\r\n" % number


@pytest.mark.parametrize("name, theirs, ours, equal", [
    ("TTL", 1000, 999, True), ("TTL", 1000, 997, False), ("TTL", 1000, -1, False), ("TTL", -1, -2, False),
    ("TTL", 0, -1, False), ("PTTL", 60000, 59000, True), ("PTTL", 60000, 58000, False), ("PTTL", -1, 100, False),
    ("EXPIRETIME", 4000000000, 4000000100, False), ("PEXPIRETIME", 5000000000000, 4000000000000, False),
    ("PEXPIRETIME", 1 << 50, DEADLINE_MAX_MS, True), ("PEXPIRETIME", 1 << 50, 1 << 47, False),
    ("EXPIRETIME", 1 << 50, DEADLINE_MAX_MS // 1000, True), ("INCR", 1000, 999, False),
])
def test_only_times_may_differ_and_only_slightly(name, theirs, ours, equal):
    assert same([name], integer(theirs), integer(ours)) == equal
    assert same(["EXEC"], b"*1\r\n" + integer(theirs), b"*1\r\n" + integer(ours), [[name]]) == equal


def test_a_time_to_live_ends_at_the_latest_deadline():
    left = DEADLINE_MAX_MS - int(time.time() * 1000)
    assert same(["PTTL"], integer(1 << 60), integer(left))
    assert not same(["PTTL"], integer(1 << 60), integer(DEADLINE_MAX_MS))


class Unwatching(resp_ends.End):
    def ask_all(self, commands):
        return super().ask_all([["UNWATCH"] if args[0] == "WATCH" else args for args in commands])


class PairThatIgnoresWatch(resp_ends.Pair):
    def renew(self):
        super().renew()
        self.node.__class__ = Unwatching


@pytest.mark.parametrize("before, changes, is_documented", [
    ([], [["SET", "a", "1"], ["DEL", "a"]], True),
    ([["SET", "b", "1"]], [["SET", "a", "1"], ["DEL", "a"]], True),
    ([], [["SET", "a", "1"]], False),
    ([["SET", "a", "1"]], [["DEL", "a"]], False),
    ([["SET", "b", "1"]], [["SET", "a", "1"], ["DEL", "a"], ["INCR", "b"]], False),
])
def test_an_exec_that_only_redis_aborts_fails_the_comparison(before, changes, is_documented):
    pair = PairThatIgnoresWatch()
    stream = [*before, ["WATCH", "a", "b"], *changes, ["MULTI"], ["SET", "c", "1"], ["EXEC"], ["GET", "c"]]
    try:
        if is_documented:
            compare_stream(pair, stream)
        else:
            with pytest.raises(AssertionError, match="EXEC"):
                compare_stream(pair, stream)
    finally:
        pair.close()
