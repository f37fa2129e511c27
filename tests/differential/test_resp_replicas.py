"""Pipelines through each node of a real cluster with three copies, at each read level."""
import importlib
import random
import sys
import time

import pytest

import resp_ends
from ends import ROOT
from resp_replies import check
from test_resp import Commands

sys.path += [f"{ROOT}/tests/system{folder}" for folder in ("", "/cluster", "/persistence")]
order = importlib.import_module("test_command_order")


@pytest.mark.parametrize("level", ["one", "quorum", "all"])
def test_random_pipelines(request, level):
    if request.config.getoption("--target"):
        pytest.skip("the target is one node")
    source = Commands(random.Random(request.config.getoption("--seed")))
    makers = [source.make_get] * 4 + [source.make_plain_set, source.make_count, source.make_many, source.make_hash,
                                      source.make_hash_read, source.make_part]
    with order.local.machine() as machine:
        cluster = order.found_cluster(machine, level)
        pair = resp_ends.Pair(target=machine.address)
        request.addfinalizer(pair.close)
        ends = [resp_ends.End((machine.address, 6379 + offset)) for offset in range(3)]
        for number in range(2 * request.config.getoption("--conversations")):
            commands = [source.pick(makers)() for _ in range(source.pick((4, 12, 80)))]
            commands += source.pick([[]] * 5 + [[["DBSIZE"]], [["FLUSHDB"], source.make_get()]])
            time.sleep(order.REST_S)
            replies = zip(commands, pair.redis.ask_all(commands), ends[number % 3].ask_all(commands))
            for i, (args, theirs, ours) in enumerate(replies):
                check(args, theirs, ours, commands[:i])
        assert (order.count_replica_reads(cluster) > 0) == (level != "all")
