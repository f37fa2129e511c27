"""Commands on all keys while a node is down, restarts or is cut off."""
import contextlib
import json
import socket

import pytest

import cluster
from rack import wait_for
from resp_wire import encode

NODES = ("n1", "n2", "n3")
KEYS = {f"key-{i}" for i in range(900)}


class Redis:
    """Errors are returned as their text, with the leading minus."""

    def __init__(self, lab, node):
        self.socket = lab.socket(kind=socket.SOCK_STREAM)
        self.socket.settimeout(30)
        self.socket.connect((lab.address(node), 6379))
        self.file = self.socket.makefile("rb")

    def read(self):
        line = self.file.readline().decode().rstrip("\r\n")
        if line[0] == "*":
            return [self.read() for _ in range(int(line[1:]))]
        if line[0] == "$":
            return self.file.readline().decode().rstrip("\r\n")
        return int(line[1:]) if line[0] == ":" else line

    def __call__(self, command):
        words = command.encode().split()
        self.socket.sendall(encode(*words))
        return self.read()

    def close(self):
        self.file.close()
        self.socket.close()


@pytest.fixture(scope="module")
def three():
    settings = {"tcp.stop_timeout": "100ms", "cluster.lease_time": "300ms"}
    with cluster.cluster("all", nodes=3, settings=settings, arguments=["--rf=3"]) as lab:
        yield lab


def await_complete(lab):
    lab("heal")
    if stopped := set(NODES) - set(lab.running()):
        lab("start", *sorted(stopped), "--wait")
    for node in NODES:
        lab.cli("status", "--wait", "--timeout", "40s", "--control", lab.socket_path(node))


def store_keys(redis):
    command = "MSET " + " ".join(f"{key} 1" for key in KEYS)
    wait_for(lambda: redis(command) == "+OK", 30, "the keys to be stored")


@pytest.fixture
def redis(three):
    await_complete(three)
    with contextlib.closing(Redis(three, "n1")) as client:
        assert client("FLUSHALL") == "+OK"
        store_keys(client)
        yield client


def scan(redis, cursor, found, wanted=None):
    while wanted is None or len(found) < wanted:
        cursor, keys = redis(f"SCAN {cursor} COUNT 20")
        found.update(keys)
        if cursor == "0":
            break
    return cursor


def list_pages(lab, cursor, found, wanted=None):
    for _ in range(10000):
        page = lab.get("n1", "/v1/cache/keys?limit=20" + (f"&cursor={cursor}" if cursor else ""))
        assert page["absent"] == []
        found.update(item["key"] for item in page["keys"])
        cursor = page["cursor"]
        if cursor is None or (wanted and len(found) >= wanted):
            return cursor
    raise AssertionError("the listing does not end")


def test_all_keys_are_listed_and_flushed_with_a_node_down_and_over_its_restart(three, redis):
    # One listing of each kind stops in the middle of each node's keys.
    listings = []
    for wanted in (150, 450, 750):
        scanned, listed = set(), set()
        listings.append((scan(redis, 0, scanned, wanted), scanned, list_pages(three, None, listed, wanted), listed))
    three("kill", "n3")
    assert redis("DBSIZE") == len(KEYS)
    assert sorted(redis("KEYS *")) == sorted(KEYS)
    assert set(three.cli("keys", "--control", three.socket_path("n1")).stdout.split()) == KEYS
    await_complete(three)
    for scan_cursor, scanned, page_cursor, listed in listings:
        scan(redis, scan_cursor, scanned)
        list_pages(three, page_cursor, listed)
        assert scanned == KEYS and listed == KEYS

    three("kill", "n3")
    status, _, body = three.http("n1", "POST", "/v1/cache/clear", timeout=15)
    assert (status, json.loads(body)["absent"], redis("DBSIZE")) == (200, [], 0)
    store_keys(redis)
    assert redis("FLUSHALL") == "+OK"
    await_complete(three)
    assert redis("DBSIZE") == 0


def test_a_node_without_a_majority_says_so(three, redis):
    cause = "this node cannot reach a majority of its cluster"
    three("partition", "n1", "n2,n3")
    wait_for(lambda: redis("DBSIZE") == f"-CLUSTERDOWN {cause}", 30, "n1 to miss the majority")
    for command in ("SCAN 0", "FLUSHALL", *(f"{verb} key-{i}" for verb in ("GET", "INCR") for i in range(10))):
        assert redis(command) == f"-CLUSTERDOWN {cause}"
    wait_for(lambda: three.http("n1", "GET", "/readyz")[0] == 503, 30, "n1 to be unready")
    for method, path in (("GET", "/v1/cache/key-0"), ("GET", "/v1/cache/keys"), ("POST", "/v1/cache/clear")):
        status, _, body = three.http("n1", method, path)
        assert status == 503 and cause.encode() in body
    assert three.http("n1", "GET", "/v1/cache/key-0?local=true")[0] == 200
