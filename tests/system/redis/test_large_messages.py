"""Messages of many megabytes, on real nodes: order, memory, slow subscribers, transactions, scripts and clusters."""
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import clients
from large_strings import MIB, MOST, Error, Link, brief, command, noise
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE
from test_collections import TWO
from test_large_strings import VALUE, found_cluster, link_to, resident_mib
from test_long_replies import slow_reader
from test_persistence import start
from test_pubsub import metrics_of
from test_tls import RESP, tls_node

COMPUTED = """redis.call('set', KEYS[1], 1)
for i = 1, tonumber(ARGV[2]) do redis.call('publish', 'news', i .. ARGV[1]) end
return ARGV[3]"""


def metrics(machine, node=1):
    return metrics_of(subprocess.check_output(
        ["curl", "-sf", "--unix-socket", f"{machine.dir}/n{node}.sock", "http://node/metrics"], text=True))


def subscribed(link, channel="news"):
    assert link.ask("SUBSCRIBE", channel)[2] == 1
    return link


def payloads(link, count):
    return [link.read()[-1] for _ in range(count)]


def check_all_ways(publisher, readers):
    """Each way to publish stands between short messages, in one pipeline."""
    large, medium = VALUE[:3 * MIB], VALUE[:300_000]
    ways = [([["PUBLISH", "news", VALUE[:size]]], [VALUE[:size]]) for size in (MIB // 2 + 1, MIB + 1, 5 * MIB)]
    ways += [([["MULTI"], ["SETEX", "k", 99, large], ["PUBLISH", "news", large], *more, ["EXEC"]], [large])
             for more in ([], [["CLIENT", "GETNAME"]])]
    ways += [([["MULTI"], ["PUBLISH", "news", large], ["EXEC"]], [large]),
             ([["MULTI"], ["SET", "k", 1], *[["PUBLISH", "news", medium]] * 9, ["EXEC"]], [medium] * 9)]
    ways += [([["EVAL", COMPUTED, 1, "k", text, count, reply]] * 2,
              [b"%d%s" % (i + 1, text) for i in range(count)] * 2)
             for text, count, reply in ((large, 1, "short"), (medium, 9, large), (b"x" * 500, 3000, ""))]
    commands = [words for some, _ in ways for words in (*some, ["PUBLISH", "news", "between"])]
    expected = [payload for _, some in ways for payload in (*some, b"between")]
    with ThreadPoolExecutor(len(readers)) as pool:
        heard = [pool.submit(payloads, reader, len(expected)) for reader in readers]
        replies = publisher.ask_all(commands)
        assert not any(isinstance(reply, Error) for reply in replies), brief(replies)
        assert all(reply == words[-1].encode() if isinstance(words[-1], str) else reply == words[-1]
                   for words, reply in zip(commands, replies) if words[0] == "EVAL")
        assert [brief(one.result()) for one in heard] == [brief(expected)] * len(readers)


@pytest.mark.parametrize("options", [(), (*TWO, "--writers=all")], ids=["one", "workers"])
def test_all_ways_to_publish_keep_their_order(machine, options):
    start(machine, "off", "--memory=256M", *options)
    readers = [subscribed(link_to(machine)) for _ in range(3)]
    readers.append(link_to(machine))
    readers[-1].ask_all([["HELLO", 3], ["PSUBSCRIBE", "n*"]])
    check_all_ways(link_to(machine), readers)


def test_a_script_publishes_for_a_client_that_wants_no_reply(machine):
    start(machine, "off")
    reader, publisher = subscribed(link_to(machine)), link_to(machine)
    publisher.socket.sendall(command("CLIENT", "REPLY", "SKIP") +
                             command("EVAL", COMPUTED, 1, "k", VALUE[:2 * MIB], 1, VALUE[:2 * MIB]))
    assert publisher.ask("PING") == "PONG" and brief(payloads(reader, 1)) == brief([b"1" + VALUE[:2 * MIB]])


def test_the_longest_message_is_held_once(machine):
    node, _ = start(machine, "off", *TWO)
    readers, publisher, value = [subscribed(link_to(machine)) for _ in range(8)], link_to(machine), noise(MOST)
    before = resident_mib(node)
    assert publisher.ask("PUBLISH", "news", value) == len(readers)
    time.sleep(3)  # the readers count as stalled, which must not give each a copy
    assert resident_mib(node) < before + 80
    assert all(payloads(reader, 1) == [value] for reader in readers)
    wait_for(lambda: resident_mib(node) < before + 20, PATIENCE, "the end of the message")


@pytest.mark.long
def test_subscribers_that_do_not_read_delay_nobody_for_long(machine):
    node, _ = start(machine, "off", *TWO)
    stalled = [subscribed(Link(None, slow_reader(machine)), f"own{i}") for i in range(10)]
    reader, publisher, value = subscribed(link_to(machine)), link_to(machine), VALUE[:16 * MIB]
    before = resident_mib(node)
    for i in range(len(stalled)):
        assert publisher.ask("PUBLISH", f"own{i}", value) == publisher.ask("PUBLISH", "news", value) == 1
        assert payloads(reader, 1) == [value] and resident_mib(node) < before + 112
    assert metrics(machine)["pubsub_closed_slow_total"] >= 8


@pytest.mark.long
@pytest.mark.parametrize("transport", clients.TRANSPORTS)
def test_each_transport_carries_them_with_and_without_tls(transport, tmp_path):
    with tls_node(transport, tmp_path, memory="600M") as node, node.sockets:
        secure = node.context.wrap_socket(node.socket(RESP), server_hostname=node.end.host)
        readers = [subscribed(Link(None, it)) for it in (node.socket(6379), secure)]
        check_all_ways(Link(None, node.socket(6379)), readers)


@pytest.mark.parametrize("writers", ["one", pytest.param("all", marks=pytest.mark.long)])
def test_they_cross_only_to_nodes_with_listeners(machine, writers):
    def received(node):
        return metrics(machine, node)['cluster_bytes_total{direction="in"}']

    found_cluster(machine, writers=writers)
    readers, before = [subscribed(link_to(machine, 2)) for _ in range(3)], [received(2), received(3)]
    link_to(machine, 1).ask("PUBLISH", "news", VALUE)
    assert all(payloads(reader, 1) == [VALUE] for reader in readers)
    wait_for(lambda: received(2) - before[0] >= len(VALUE), PATIENCE, "the metrics, which lag behind")
    assert received(2) - before[0] < 1.5 * len(VALUE) and received(3) - before[1] < MIB
    for node in ALL:
        check_all_ways(link_to(machine, node), [*readers, subscribed(link := link_to(machine, 3))])
        link.socket.shutdown(socket.SHUT_RDWR)


def test_a_dead_node_holds_up_no_publisher(machine):
    cluster = found_cluster(machine)
    reader, _ = subscribed(link_to(machine, 2)), subscribed(link_to(machine, 3))
    cluster.nodes[3].kill()
    publisher = link_to(machine, 1)
    for _ in range(5):
        assert publisher.ask("PUBLISH", "news", VALUE) == 0 and payloads(reader, 1) == [VALUE]
