"""Patterns of KEYS, SCAN and similar commands match as in Redis 7.4. Very slow patterns are refused quickly."""
import random
import time

import pytest

from test_resp import both_same, fresh, pair  # noqa: F401

# flake8 mistakes each use of the imported fixture for a redefinition.
# flake8: noqa: F811

LONG = "a" * 8000
ALMOST = "*" + "a" * 4000 + "b"  # fails only at its last byte, at thousands of positions
LARGE_SET = "*[" + "0" * 1000000 + "]"


def test_random_patterns_match_the_same_fields(pair):
    chance = random.Random(21)
    names = {"".join(chance.choices("ab-]^\\", k=chance.randint(1, 4))) for _ in range(100)}
    both_same(pair, "HSET", "h", *[part for name in sorted(names) for part in (name, "")])
    for _ in range(1000):
        pattern = "".join(chance.choices("aabb***??[]-^\\", k=chance.randint(1, 7)))
        both_same(pair, "HSCAN", "h", "0", "MATCH", pattern, "COUNT", "1000")


@pytest.mark.parametrize("command", [
    ["HSCAN", "h", "0", "MATCH", ALMOST], ["HSCAN", "h", "0", "MATCH", LARGE_SET], ["KEYS", ALMOST],
    ["SCAN", "0", "MATCH", ALMOST, "COUNT", "1000"], ["CONFIG", "GET", LARGE_SET],
    ["COMMAND", "LIST", "FILTERBY", "PATTERN", LARGE_SET],
], ids=lambda command: f"{command[0]}-{len(max(command, key=len))}")
def test_a_pattern_that_takes_too_long_is_refused_quickly(pair, command):
    assert pair.node.ask_all([["HSET", "h", "a" * 900000, "v"], ["SET", LONG, "v"]]) == [b":1\r\n", b"+OK\r\n"]
    begin = time.monotonic()
    refusal, pong = pair.node.ask_all([command, ["PING"]])
    assert time.monotonic() - begin < 5
    assert refusal.startswith(b"-ERR this pattern takes more than 4 steps") and pong == b"+PONG\r\n"


def test_long_patterns_and_long_names_are_no_reason_to_refuse(pair):
    both_same(pair, "HSET", "h", LONG * 100 + "x", "v")
    both_same(pair, "SET", LONG, "v")
    for args in (["HSCAN", "h", "0", "MATCH", LONG * 100 + "?"],
                 ["HSCAN", "h", "0", "MATCH", "*[bcdefghijklmnopqrstuvwxyz]"],
                 ["KEYS", "?" + LONG[1:]], ["KEYS", "*" + "a" * 40]):
        both_same(pair, *args)
