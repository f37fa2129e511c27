"""The other files' comparisons with each command wrapped in MULTI and EXEC, and long random transactions.

Both nodes of a cluster are asked in turn, so every key is once reached through the node that does not lead it.
"""
import contextlib
import random
from concurrent.futures import ThreadPoolExecutor

import pytest

import resp_ends
from resp_replies import check
from test_resp import (KEYS, Commands, both_same, test_commands_longer_than_the_input,  # noqa: F401
                       test_commands_of_many_keys, test_large_values, test_random_streams)
from test_resp_cases import test_floats, test_scripts  # noqa: F401
from test_resp_hashes import (test_all_reads_over_resp3, test_ifeq_in_random_order,  # noqa: F401
                              test_many_fields_and_large_values, test_a_hash_grows_beyond_the_largest_flat_value)
from test_resp_scripts import (test_script_that_stores_an_entry_of_asp_net_core, test_scripts_of_counters,  # noqa: F401
                               test_scripts_of_locks, test_scripts_of_locks_on_many_keys, test_scripts_of_rate_limiters)
from test_resp_scripts import fresh  # noqa: F401

TWO_NODES = ("--workers", "2", "--nodes", "2")
ENDS = {"alone": ("--workers", "2", "--one-writer"), "first_node": TWO_NODES, "second_node": TWO_NODES}
NOT_WRAPPED = ("MULTI", "EXEC", "DISCARD", "WATCH", "UNWATCH", "RESET", "QUIT")


class Wrapping(resp_ends.End):
    """Leaves the commands alone that a test sends within its own transactions."""

    queues = watches = False

    def ask(self, *args):
        name = args[0].upper()
        if name in NOT_WRAPPED or self.queues or self.watches:
            reply = super().ask(*args)
            self.note(name, reply)
            return reply
        _, queued, reply = super().ask_all([["MULTI"], args, ["EXEC"]])
        if queued != b"+QUEUED\r\n":
            return queued
        assert reply.startswith(b"*1\r\n"), reply
        return reply[4:]

    def note(self, name, reply):
        if reply.startswith(b"-ERR"):
            return
        if name in ("EXEC", "DISCARD", "RESET") or (name == "UNWATCH" and not self.queues):
            self.queues = self.watches = False
        self.queues |= name == "MULTI"
        self.watches |= name == "WATCH"

    def ask_all(self, commands):
        return [self.ask(*args) for args in commands]


class WrappingPair(resp_ends.Pair):
    def renew(self):
        super().renew()
        self.node.__class__ = Wrapping


def open_pair(request, kind):
    """The pair for a fixture whose parameter is one of ENDS."""
    target = request.config.getoption("--target")
    if target and request.param != "alone":
        pytest.skip("the target is one node")
    made = kind(node_options=ENDS[request.param], start=resp_ends.start_workers, target=target)
    made.runs_lua = True
    made.nodes = 1 if request.param == "alone" else 2
    made.node_address = (made.node_address[0], made.node_address[1] + (request.param == "second_node"))
    resp_ends.Pair.renew(made)
    made.stop_slow_log()
    return made


@pytest.fixture(scope="module", params=ENDS)
def pair(request):
    made = open_pair(request, WrappingPair)
    yield made
    made.close()


class TaggedCommands(Commands):
    """Commands on keys of one slot."""

    def __init__(self, random_):
        super().__init__(random_)
        others = ("transaction", "connection", "unknown", "object", "scan", "flush", "script")
        self.makers = [maker for maker in self.makers if not maker.__name__.endswith(others)]

    def key(self):
        return b"{tag}" + self.pick(KEYS)

    def keys(self, least=1, most=4):
        if self.random.random() < 0.9:
            return super().keys(least, most)
        return [b"{tag}%d" % self.random.randrange(20000) for _ in range(self.pick((32, 33, 64, 65, 150)))]


def run_transaction(end, commands):
    end.socket.sendall(b"".join(resp_ends.command(*args) for args in [["MULTI"], *commands, ["EXEC"]]))
    assert {end.reply() for _ in range(1 + len(commands))} == {b"+OK\r\n", b"+QUEUED\r\n"}
    assert end.line() == b"*%d" % len(commands)
    return [end.reply() for _ in commands]


@pytest.mark.parametrize("proto", ("2", "3"))
def test_random_transactions(pair, request, proto):
    source = TaggedCommands(random.Random(f"{request.config.getoption('--seed')} {proto}"))
    pair.both("HELLO", proto)
    for _ in range(30):
        commands = [source.pick(source.makers)() for _ in range(source.pick((2, 10, 70, 300)))]
        replies = zip(commands, run_transaction(pair.redis, commands), run_transaction(pair.node, commands))
        for i, (args, theirs, ours) in enumerate(replies):
            check(args, theirs, ours, commands[max(0, i - 12):i])


def test_no_other_client_comes_between(pair):
    """Also shows that these nodes delegate at all, which no comparison can."""
    def count(_):
        with contextlib.closing(resp_ends.End(pair.node_address)) as end:
            return [run_transaction(end, [["INCR", "n"]] * 300) for _ in range(60)]
    with ThreadPoolExecutor(4) as pool:
        spans = [int(replies[-1][1:]) - int(replies[0][1:]) for some in pool.map(count, range(4)) for replies in some]
    assert spans == [299] * 240


def test_a_long_mset_between_other_commands(pair):
    keys = [f"{{many}}:{i}" for i in range(500)]
    mset = ["MSET", *(word for key in keys for word in (key, key * 1000))]
    for commands in [mset, *(["EXPIRE", key, 900] for key in keys)], [["DEL", *keys], mset, ["GET", keys[-1]], mset]:
        both_same(pair, "WATCH", "{many}other")
        assert run_transaction(pair.node, commands) == run_transaction(pair.redis, commands)


def test_a_pipeline_changes_the_protocol_between_transactions(pair):
    transaction = b"MULTI\r\nGET a\r\nHGETALL a\r\nEXEC\r\n"
    text = b"".join(change + transaction for change in (
        b"", b"CLIENT REPLY SKIP\r\nHELLO 3\r\n", b"RESET\r\n", b"CLIENT REPLY OFF\r\n", b"CLIENT REPLY ON\r\n"))
    assert pair.node.talk(text) == pair.redis.talk(text)
