"""memcached 1.6.18 and a Slipring node over UDP in the binary protocol: the same packets, and the same answers."""
import random
import struct
import types

import pytest

import ends
from streams import BinaryEnd, packet
from test_memcached_binary import Comparison, Talker

GET, SET, INCREMENT, NOOP, GETK, STAT = 0x00, 0x01, 0x05, 0x0a, 0x0c, 0x10
MARK = 0xffffffff


class Datagrams:
    """Sends packets in one datagram. A NOOP at its end makes the server answer even if all of them are quiet."""

    take = BinaryEnd.take

    def __init__(self, end):
        self.end = end

    def ask(self, data):
        self.rest = self.end.ask(data + packet(NOOP, opaque=MARK))
        answers = list(iter(self.take, None))
        assert not self.rest and answers.pop()[:3] == (NOOP, 0, MARK)
        return answers


@pytest.fixture(scope="module", params=(1, 3), ids=("one_worker", "three_workers"))
def pair(request):
    target = request.config.getoption("--target")
    if target and request.param != 1:
        pytest.skip("the target has the workers it has")
    pair = ends.Pair(request.param, target)
    yield types.SimpleNamespace(memcached=Datagrams(pair.memcached), node=Datagrams(pair.node))
    pair.close()


def store(key, value):
    return packet(SET, key, bytes(8), value)


def test_random_datagrams(pair, request):
    seed = request.config.getoption("--seed")
    print(f"seed {seed}")
    talker, comparison = Talker(random.Random(seed)), Comparison(pair)
    for _ in range(600):
        batch = [(talker.opaque + 1, *talker.one()) for _ in range(talker.random.choice((1, 1, 2, 4)))]
        for _, _, fields, _ in batch:
            fields["value"] = fields["value"][:40]
        # A CAS value is read before the datagram, and memcached pads a number only if no reply holds it.
        alone = [one for one in batch if one[3] is not None or one[1] in (0x05, 0x06, 0x15, 0x16)]
        comparison.batch(alone[:1] or batch)


def test_a_large_value_comes_in_several_datagrams(pair):
    comparison, part = Comparison(pair), bytes(range(250)) * 4
    comparison.ask(store(b"large", part))
    for _ in range(9):
        comparison.ask(packet(0x0e, b"large", value=part))
    assert comparison.ask(packet(GETK, b"large"))[0][5:] == (b"large", part * 10)


def test_an_increment_checks_its_cas_value_wherever_the_key_is(pair):
    for key in (b"n%d" % i for i in range(20)):
        (stored,) = pair.node.ask(store(key, b"5"))
        wrong, right = (packet(INCREMENT, key, struct.pack(">QQI", 1, 0, 0), cas=stored[3] + off) for off in (1, 0))
        assert [answer[1] for answer in pair.node.ask(wrong + right)] == [2, 0]
        assert pair.node.ask(packet(GET, key))[0][6] == b"6"


def test_statistics_end_with_an_empty_packet(pair):
    answers = pair.node.ask(packet(STAT, opaque=77))
    assert b"curr_items" in [answer[5] for answer in answers] and answers[-1][5:] == (b"", b"")
    assert {answer[2] for answer in answers} == {77}


@pytest.mark.parametrize("tail", [
    store(b"kept", b"new")[:-1],
    packet(SET, b"kept", bytes(8), b"new", body_len=2 << 20),
    packet(SET, b"kept", bytes(8), b"new", body_len=0xffffffff),
    b"delete kept\r\n" * 2,
], ids=("truncated", "oversized", "longest", "text"))
def test_an_incomplete_packet_changes_nothing(pair, tail):
    pair.node.ask(store(b"kept", b"old"))
    assert pair.node.end.ask(packet(NOOP) + tail) == b"\x81\x0a" + bytes(22)
    assert pair.node.ask(packet(GET, b"kept"))[0][6] == b"old"


def test_an_invalid_packet_ends_the_datagram(pair):
    pair.node.ask(store(b"kept", b"old"))
    reply = pair.node.end.ask(packet(GET, b"k" * 251) + store(b"kept", b"new"))
    assert reply[6:8] == b"\0\4" and reply[24:] == b"Invalid arguments"
    assert pair.node.ask(packet(GET, b"kept"))[0][6] == b"old"


def test_the_first_packet_over_the_limit_is_named_and_not_executed(pair):
    reply = pair.node.end.ask(packet(0x09, b"absent") * 64 + packet(SET, b"late", bytes(8), b"x", opaque=65))
    assert reply[:2] == b"\x81\x01" and reply[6:8] == b"\0\4" and reply[12:16] == struct.pack(">I", 65)
    assert pair.node.ask(packet(GET, b"late"))[0][1] == 1
