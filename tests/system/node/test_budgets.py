"""No client can use up what all share; and the limits that were once lower than Valkey's."""
import time

import pytest

from large_strings import MIB, Error, Link, brief, command
from rack import wait_for
from test_cluster_persistence import PATIENCE
from test_large_strings import VALUE, link_to
from test_long_replies import slow_reader
from test_persistence import start


def check_that_others_go_on(machine):
    link, listener, waiter = (link_to(machine) for _ in range(3))
    assert listener.ask("SUBSCRIBE", "news")[2] == 1 and waiter.ask("BLPOP", "empty", 0.01) is None
    assert link.ask("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "mine:") == "OK"
    replies = link.ask_all([["WATCH", "k"], ["MULTI"], ["SET", "k", VALUE[:500_000]], ["STRLEN", "k"], ["EXEC"]])
    assert replies[-1] == ["OK", 500_000]
    assert link.ask("PUBLISH", "news", "hello") == 1 and listener.read()[-1] == b"hello"


def subscribe(link, number):
    link.socket.sendall(command("SUBSCRIBE", *(f"{number} {i:900}" for i in range(400))))
    return next((reply for reply in (link.read() for _ in range(400)) if isinstance(reply, Error)), None)


def block(link, number):
    link.socket.sendall(command("BLPOP", *(f"{number} {i}" for i in range(5000)), 0))
    link.socket.settimeout(0.1)
    try:
        return link.read()
    except TimeoutError:
        return None


def watch(link, number):
    return link.ask("WATCH", *(f"{number} {i:4000}" for i in range(60)))


def track(link, number):
    return link.ask("CLIENT", "TRACKING", "ON", "BCAST", *(word for i in range(60) for word in ("PREFIX", f"{i:4000}")))


@pytest.mark.parametrize("take", [subscribe, block, watch, track])
def test_the_connections_of_one_program_are_refused_before_the_memory_is_gone(machine, take):
    start(machine, "off", "--tcp.memory=8M")
    links = [link_to(machine) for _ in range(40)]
    refusals = [reply for number, link in enumerate(links) if isinstance(reply := take(link, number), Error)]
    assert 0 < len(refusals) < len(links) - 2 and all("tcp.memory" in reply for reply in refusals)
    check_that_others_go_on(machine)


def test_one_connection_leaves_room_for_many_subscriptions_of_another(machine):
    start(machine, "off", "--tcp.memory=8M")
    link = link_to(machine)
    assert any(subscribe(link, number) for number in range(20))
    assert subscribe(link_to(machine), "other") is None


def test_open_transactions_leave_the_connections_their_memory(machine):
    start(machine, "off", "--tcp.memory=8M", "--memory=256M")
    links = [link_to(machine) for _ in range(30)]
    for number, link in enumerate(links):
        assert link.ask_all([["MULTI"], *[["SET", number, VALUE[:100_000]]] * 4])[-1] == "QUEUED"
    check_that_others_go_on(machine)
    assert all(link.ask("EXEC") == ["OK"] * 4 for link in links)


def test_long_transactions_that_stay_open_are_closed_when_others_need_their_memory(machine):
    node, _ = start(machine, "off", "--memory=256M")
    idle = [link_to(machine) for _ in range(2)]
    for link in idle:
        assert link.ask_all([["MULTI"], *[["SET", "k", VALUE[:20 * MIB]]] * 3])[-1] == "QUEUED"
    assert link_to(machine).ask("SET", "k", VALUE) == "OK"
    with pytest.raises(ConnectionError):
        for link in idle:
            link.ask("PING")
    wait_for(lambda: "others wait for its memory" in node.log(), PATIENCE, "the refusal in the log")


def test_a_client_that_does_not_read_a_long_reply_gives_way(machine):
    start(machine, "off", "--memory=128M")
    link, stalled = link_to(machine), Link(None, slow_reader(machine))
    link.ask_all([["RPUSH", "k", VALUE]] * 2)
    stalled.socket.sendall(command("LPOP", "k"))
    stalled.file.peek(1)
    began = time.monotonic()
    assert brief(link.ask("BLPOP", "k", 0)) == brief([b"k", VALUE]) and time.monotonic() < began + 40


@pytest.mark.parametrize("key_len, count", [(10, 200_000), (4000, 3000)])
def test_a_client_that_tracks_many_keys_evicts_only_its_own(machine, key_len, count):
    start(machine, "off")
    modest, greedy, keys = link_to(machine), link_to(machine), [f"m{i:{key_len}}" for i in range(50)]
    modest.ask_all([["HELLO", 3], ["CLIENT", "TRACKING", "ON"], ["MGET", *keys]])
    greedy.ask("CLIENT", "TRACKING", "ON")
    greedy.ask_all([["MGET", *(f"{i:{key_len}}" for i in range(first, first + 50))] for first in range(0, count, 50)])
    assert modest.ask("PING") == "PONG"
    greedy.ask("SET", keys[7], 1)
    assert modest.read() == [b"invalidate", [keys[7].encode()]]


def test_a_client_may_track_thousands_of_prefixes(machine):
    start(machine, "off")
    link, writer = link_to(machine), link_to(machine)
    prefixes = [f"tenant{i}:" for i in range(20_000)]
    link.ask("HELLO", 3)
    for some in prefixes[::2], prefixes[1::2]:
        assert link.ask("CLIENT", "TRACKING", "ON", "BCAST", *(word for it in some for word in ("PREFIX", it))) == "OK"
    assert link.ask("CLIENT", "TRACKINGINFO")[-1] == sorted(prefix.encode() for prefix in prefixes)
    assert "overlaps with an existing prefix 'tenant7770:'" in link.ask("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX",
                                                                        "tenant777")
    writer.ask("MSET", "tenant9:a", 1, "tenant20000:a", 1, "tenant19999:", 1, "tenant9:b", 1)
    assert [link.read()[1] for _ in range(2)] == [[b"tenant19999:"], [b"tenant9:a", b"tenant9:b"]]
    assert "at most 65536 in 1 MiB" in link.ask("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", bytes(MIB - 1000))


def test_an_inline_command_may_have_thousands_of_words(machine):
    start(machine, "off")
    link, members = link_to(machine), b" ".join(b"%d" % i for i in range(5000))
    link.socket.sendall(b'PING\r\nSADD s ' + members + b' "a b\\n"\r\nMULTI\nRPUSH l ' + members + b"\nEXEC\n"
                        b"NONSENSE " + members + b"\nMSET " + members + b'\nSISMEMBER s "a b\\n"\n')
    replies = [link.read() for _ in range(8)]
    assert isinstance(replies.pop(5), Error) and replies == ["PONG", 5001, "OK", "QUEUED", [5000], "OK", 1]
    assert link.ask("GET", 4998) == b"4999"


def test_a_connection_may_have_a_long_name(machine):
    start(machine, "off", "--resp.slow-log-time=0s")
    link, name = link_to(machine), b"n" * 511
    assert link.ask_all([["CLIENT", "SETNAME", name], ["CLIENT", "GETNAME"]]) == ["OK", name]
    assert b" name=" + name + b" " in link.ask("CLIENT", "LIST") and link.ask("SLOWLOG", "GET", 1)[0][5] == name[:128]
    assert "at most 511 bytes" in link.ask("CLIENT", "SETNAME", name + b"n")
