"""Compares the commands on fields that are newer than Redis 7.4 with Redis 8 and Valkey, and real expiries with 7.4."""
import os
import time

import pytest

import resp_ends
from dated_commands import FIELDS, NO_TIMES
from test_resp_collections import fresh, pair, same, source_of  # noqa: F401
from test_resp_wrapped import run_transaction

PEERS = {"redis-8.6/bin/redis-server": (), "valkey-9.1/bin/valkey-server": ("NX", "XX")}
CONTENTS = [["HGETALL", "{t}h1"], ["HLEN", "{t}h1"], ["HPEXPIRETIME", "{t}h1", "FIELDS", len(FIELDS), *FIELDS]]


@pytest.fixture(params=PEERS, ids=lambda path: path.partition("/")[0])
def newer(request, pair):  # noqa: F811
    """The pair, with another server in the place of Redis 7.4."""
    program = f"{resp_ends.ROOT}/build/clients/{request.param}"
    if not os.path.exists(program):
        pytest.skip("needs a server that scripts/deps test installs with micromamba")
    process, address = resp_ends.start_redis(program=program)
    pair.redis.close()
    pair.redis = resp_ends.End(address)
    yield PEERS[request.param]
    process.kill()
    process.wait()


def is_well_formed(args):
    at = next((i for i, word in enumerate(args) if word.upper() == "FIELDS" and i > 1), 0)
    width = 2 if args[0] == "HSETEX" else 1
    return at and args[at + 1:at + 2] == [str((len(args) - at - 2) / width).removesuffix(".0")] and not (
        {*NO_TIMES, "FIELD"} & set(args[:at]))


@pytest.mark.parametrize("proto", ("2", "3"))
def test_newer_commands_in_random_order(pair, newer, request, proto):  # noqa: F811
    """Valkey has other texts for errors and later dates, and it rounds seconds otherwise."""
    source = source_of(request)
    pair.both("HELLO", proto)
    same(pair, ["SET", "{t}b1", "text"])
    for _ in range(request.config.getoption("--conversations") * 3):
        commands = [source.pick([source.make_hash, source.make_httl, *[lambda: source.newer_command(newer)] * 4])()
                    for _ in range(source.pick((1, 20)))]
        commands = [args for args in commands if args[0] != "HINCRBYFLOAT" and (
            not newer or args[0] in ("HSET", "HDEL") or (is_well_formed(args) and args[1] == "{t}h1"))]
        same(pair, *[args for args in commands if not newer or args[0] not in ("HTTL", "HEXPIRETIME")], *CONTENTS)


@pytest.mark.parametrize("count", [5, 3000])
@pytest.mark.redis_7_4
def test_fields_expire_and_the_key_with_the_last(pair, count):  # noqa: F811
    names = [f"f{i}" for i in range(count)]
    for key in "{t}some", "{t}all":
        same(pair, ["HSET", key, *[word for name in names for word in (name, 1)]], ["EXPIREAT", key, 4000000000])
    run = [["HPEXPIRE", "{t}some", 30, "FIELDS", count - 2, *names[2:]], ["HINCRBY", "{t}some", "f2", 1],
           ["HSET", "{t}some", "f3", "again"], ["HPERSIST", "{t}some", "FIELDS", 1, "f4"],
           ["HPEXPIRE", "{t}all", 30, "FIELDS", count, *names], ["COPY", "{t}some", "{t}copy"]]
    assert run_transaction(pair.node, run) == run_transaction(pair.redis, run)
    time.sleep(0.05)
    deadline = time.monotonic() + 30
    while pair.redis.ask_all([["EXISTS", "{t}all"], ["HLEN", "{t}some"], ["HLEN", "{t}copy"]]) != [
            b":0\r\n", b":4\r\n", b":4\r\n"]:  # Redis counts fields until it has freed them
        assert time.monotonic() < deadline
    same(pair, *[[name, "{t}" + key, *args] for key in ("some", "all", "copy") for name, *args in (
        ["HGETALL"], ["HLEN"], ["TYPE"], ["EXPIRETIME"], ["HMGET", *names[:9]], ["HRANDFIELD", 9],
        ["HTTL", "FIELDS", 3, "f1", "f2", "f3"], ["HSETNX", "f2", "new"], ["HINCRBY", "f5", 1])])
