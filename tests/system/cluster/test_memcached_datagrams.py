"""memcached datagrams that wait: for other workers, for memory, for the log, and for a new leader."""
import contextlib
import itertools
import signal
import socket
import struct

import pytest

import native
from rack import wait_for
from test_cluster_persistence import PATIENCE
from test_one_leader import OneLeader
from test_persistence import start

SENDERS = 16


@contextlib.contextmanager
def senders(machine, port):
    """Yields functions that send one text from each socket, and return the replies."""
    ids = itertools.count(1)

    def send(texts):
        for sock, text in zip(sockets, texts, strict=True):
            sock.send(struct.pack(">4H", next(ids) % 65536, 0, 1, 0) + text)

    def receive():
        return [sock.recv(2048)[8:] for sock in sockets]
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in range(SENDERS)]
        for sock in sockets:
            sock.settimeout(PATIENCE)
            sock.connect((machine.address, port))
        yield send, receive


@pytest.mark.parametrize("writers", ["one", "all"])
@pytest.mark.parametrize("mode", ["off", "batch"])
def test_a_full_cache_answers_each_datagram_in_order(machine, writers, mode):
    _, client = start(machine, mode, "--workers=2", "--float-lcores", "--memory=16M", f"--writers={writers}",
                      "--memcached.udp=true", "--memcached.allow=127.0.0.0/8")
    value = b"v" * 1000
    with senders(machine, 11211) as (send, receive):
        for turn in range(1500):
            keys = [b"%d:%d" % (turn, i) for i in range(SENDERS)]
            send(b"get k%s\r\nset k%s 0 0 1000\r\n%s\r\nset n%s 0 0 1\r\n4\r\nincr n%s 3\r\nget k%s n%s\r\n"
                 % (key, key, value, key, key, key, key) for key in keys)
            assert receive() == [b"END\r\nSTORED\r\nSTORED\r\n7\r\nVALUE k%s 0 1000\r\n%s\r\nVALUE n%s 0 1\r\n7\r\n"
                                 b"END\r\n" % (key, value, key) for key in keys]
    assert client.info()["evicted_keys"] > 0
    assert writers == "one" or machine.counters()["mail_sent"] > 0


def test_a_write_counts_once_when_the_leader_dies_over_it(machine):
    cluster = OneLeader(machine, **{"persistence.mode": "off", "memcached.udp": "true",
                                    "memcached.allow": "127.0.0.0/8"})
    cluster.found()
    leader, asked, slow = cluster.owners()
    cluster.ask("SET", "n", 0)
    port = native.PORT + 2 * (leader - 1)
    with senders(machine, 11211 + asked - 1) as (send, receive):
        cluster.nodes[slow].process.send_signal(signal.SIGSTOP)  # the leader executes, but cannot commit
        try:
            send([b"incr n 1\r\n"] * SENDERS)
            wait_for(lambda: machine.counters(port)["incr_hits"] == SENDERS, PATIENCE, "the writes")
            cluster.nodes[leader].kill()
        finally:
            cluster.nodes[slow].process.send_signal(signal.SIGCONT)
        replies = receive()
    assert sorted(replies) == sorted(b"%d\r\n" % (i + 1) for i in range(SENDERS))
    assert int(cluster.ask("GET", "n", node=asked)) == SENDERS
