"""Compares MSETEX, DELEX and DIGEST with Redis 8, and the names of all commands with those of Redis 8 and Valkey."""
import pytest

import resp_ends
from test_resp_collections import fresh, pair, same, source_of  # noqa: F401
from test_resp_field_expiry import newer  # noqa: F401
from test_resp_wrapped import run_transaction

KEYS, VALUES = ["{t}a", "{t}b", "{t}c"], ["", "1", "text", "w" * 5000]
OPTIONS = [["NX"], ["xx"], ["KEEPTTL"], ["EXAT", 4000000000], ["PXAT", 5000000000000], ["PXAT", 1], ["EX", 0],
           ["PX", "x"], ["GET"], ["IFEQ", "1"], ["EX"]]
DIGESTS = ["65cd25028f98f158", "65CD25028F98F158", "0" * 16, "short"]  # the first is that of "1"
redis_8 = pytest.mark.parametrize("newer", ["redis-8.6/bin/redis-server"], ids=["redis-8.6"], indirect=True)


def random_command(pick):
    count, key = pick((1, 1, 2, 3, 100)), pick(KEYS)
    msetex = ["MSETEX", pick([count] * 9 + [0, "x", 1000]),
              *[word for _ in range(count) for word in (pick(KEYS), pick(VALUES))],
              *[word for _ in range(pick((0, 1, 1, 2))) for word in pick(OPTIONS)]]
    return pick([msetex, msetex, ["DELEX", key, pick(["IFEQ", "ifne", "nosuch"]), pick(VALUES)], ["DIGEST", key],
                 ["DELEX", key, pick(["IFDEQ", "IFDNE"]), pick(DIGESTS)], ["DELEX", key, *pick([[], ["IFEQ"]])],
                 ["SADD", key, 1], ["PEXPIRETIME", key], ["MGET", *KEYS]])


@redis_8
def test_in_random_order(pair, newer, request):  # noqa: F811
    pick = source_of(request).pick
    for _ in range(request.config.getoption("--conversations") * 2):
        same(pair, *[random_command(pick) for _ in range(20)])
        commands = [random_command(pick) for _ in range(10)]
        assert run_transaction(pair.node, commands) == run_transaction(pair.redis, commands)
    same(pair, ["MSETEX", 2, KEYS[0], 1, KEYS[1], 2, "EX", 900])
    assert 800 < resp_ends.tree(pair.node.ask("TTL", KEYS[1]))[0] <= 900


@redis_8
def test_large_strings(pair, newer):  # noqa: F811
    a, b, large = *KEYS[:2], "".join(map(chr, range(127))) * 10000
    same(pair, ["MSETEX", 2, a, large, b, large + "x", "NX", "EXAT", 4000000000], ["EXPIRETIME", b], ["DIGEST", a],
         ["DELEX", b, "IFEQ", large], ["DELEX", a, "IFEQ", large], ["SETRANGE", b, 3000000, "x"], ["DIGEST", b])


def test_a_bad_key_fails_all_of_msetex(pair):  # noqa: F811
    assert pair.node.ask("MSETEX", 2, "{t}a", 1, "{t}" + "k" * 8190, 2).startswith(b"-ERR key is longer")
    assert pair.node.ask("EXISTS", "{t}a") == b":0\r\n"


def test_each_missing_command_gives_advice(pair, newer):  # noqa: F811
    theirs, ours = (set(resp_ends.tree(reply)[0]) for reply in pair.both("COMMAND", "LIST"))
    assert {"shutdown", "cluster|meet"} <= theirs - ours
    for words in (name.split("|") for name in theirs - ours):
        unknown = f"subcommand '{words[1]}'" if words[0] in ours else f"command '{words[0]}'"
        assert pair.node.ask(*words).decode().startswith(f"-ERR unknown {unknown}; ")
