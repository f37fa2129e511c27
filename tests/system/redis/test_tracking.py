"""Client-side caching in a cluster: a client of one node gets invalidations, whichever node leads the keys."""
import socket
import time

import pytest

import clients
import cluster as lab_cluster
from resp_wire import encode

KEYS = [f"cached-{i}" for i in range(40)]


class Client:
    """A RESP3 connection that separates invalidations from replies."""

    def __init__(self, lab, node):
        self.socket = lab.socket(kind=socket.SOCK_STREAM)
        self.socket.settimeout(10)
        self.socket.connect((lab.address(node), 6379))
        self.file, self.invalidations = self.socket.makefile("rb"), []
        self.ask("HELLO", "3")

    def element(self):
        kind, *rest = self.file.readline().decode().rstrip("\r\n")
        rest = "".join(rest)
        if kind == "$":
            return self.file.read(int(rest) + 2)[:-2].decode()
        if kind in "*>":
            return [self.element() for _ in range(int(rest))]
        if kind == "%":
            return {self.element(): self.element() for _ in range(int(rest))}
        assert kind in "+:_", kind + rest
        return None if kind == "_" else rest

    def ask(self, *words):
        self.socket.sendall(encode(*words))
        while self.file.peek(1)[:1] == b">":
            self.invalidations.append(self.element()[1])
        return self.element()

    def notices(self):
        """Returns the keys invalidated since the last call. None stands for all keys."""
        self.ask("PING")
        invalidated, self.invalidations = self.invalidations, []
        return {name for names in invalidated for name in (names or [None])}


@pytest.fixture(scope="module")
def lab():
    with lab_cluster.cluster("c", nodes=3, settings=clients.settings()) as lab:
        lab.await_settled()
        yield lab


def wait_for(what, condition, seconds=10):
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, what
        time.sleep(0.05)


def read_all(client):
    """Reads all keys. Returns whether the client may cache them, that is, no invalidation follows the replies."""
    for key in KEYS:
        client.ask("GET", key)
    time.sleep(0.05)
    return not client.notices()


def test_keys_of_all_nodes_are_cached(lab):
    reader, writer = Client(lab, "n1"), Client(lab, "n2")
    assert reader.ask("CLIENT", "TRACKING", "ON") == "OK"
    wait_for("some keys cannot be cached", lambda: read_all(reader))
    for value in "12":
        for key in KEYS:
            assert writer.ask("SET", key, value) == "OK"
        invalidated = set()
        wait_for("the reader did not get invalidations for all keys",
                 lambda: invalidated.update(reader.notices()) or invalidated >= set(KEYS))
        assert None not in invalidated
        assert [reader.ask("GET", key) for key in KEYS] == [value] * len(KEYS)
    time.sleep(3)
    assert not reader.notices(), "the client got an invalidation although nothing changed"


def test_tracking_and_watch_see_collections_change_through_other_nodes(lab):
    reader, writer = Client(lab, "n1"), Client(lab, "n2")
    keys = [f"sorted-{i}" for i in range(12)]
    assert reader.ask("CLIENT", "TRACKING", "ON") == "OK"
    wait_for("some keys cannot be cached", lambda: read_all(reader))
    for key in keys:
        assert reader.ask("ZCARD", key) == "0" and reader.ask("WATCH", key) == "OK" and not reader.notices()
        assert writer.ask("ZADD", key, "1", "m") == "1"
        wait_for(f"{key} is not invalidated", lambda: reader.notices() == {key})
        assert [reader.ask(*words) for words in (["MULTI"], ["ZREM", key, "m"], ["EXEC"])] == ["OK", "QUEUED", None]


def test_a_flush_is_not_echoed_between_nodes_with_tracking_clients(lab):
    readers = [Client(lab, "n1"), Client(lab, "n2")]
    for reader in readers:
        assert reader.ask("CLIENT", "TRACKING", "ON") == "OK"
        wait_for("some keys cannot be cached", lambda: read_all(reader))
    assert Client(lab, "n3").ask("FLUSHALL") == "OK"
    for reader in readers:
        wait_for("the reader got no invalidation for the flush", lambda: None in reader.notices())
        wait_for("the invalidations do not end", lambda: read_all(reader))


def test_all_keys_are_named_when_a_node_dies(lab):
    reader = Client(lab, "n1")
    assert reader.ask("CLIENT", "TRACKING", "ON") == "OK"
    wait_for("some keys cannot be cached", lambda: read_all(reader))
    broadcast = Client(lab, "n1")
    assert broadcast.ask("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "other") == "OK"
    lab("kill", "n3", "-9")
    named = set()
    wait_for("the reader's keys were not invalidated", lambda: named.update(reader.notices()) or named >= set(KEYS), 20)
    assert None not in named
    with pytest.raises(ConnectionResetError):
        broadcast.file.read(1)
    assert lab.counters("n1")["tracking_closed"] == 1
