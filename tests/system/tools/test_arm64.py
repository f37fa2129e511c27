"""The arm64 build under qemu-user, beside this machine's build. `make arm64` builds it, and runs these tests."""
import contextlib
import os
import random

import pytest

import native
import sealed
import local
from test_cluster_persistence import ALL, Cluster
from test_collections import TWO, run
from test_passwords import secret
from test_persistence import fill, start, stop
from test_sealed import KEY, cache_of

ARM64 = os.environ.get("SLIPRING_ARM64")
pytestmark = pytest.mark.skipif(not ARM64, reason="needs the cross build: make arm64")
COMMANDS = [
    ("INCRBYFLOAT", "float", "1000"), ("INCRBYFLOAT", "float", "1.8"), ("HINCRBYFLOAT", "{h}", "f", "5.0e3"),
    ("HINCRBYFLOAT", "{h}", "f", "0.1"), ("SET", b"\xff\x80", b"\xfe" * 2_000_000), ("KEYS", b"[\x80-\xff]?"),
    ("ZADD", "z", *(word for i in range(2000) for word in (i / 7, b"\xe9%d" % i))), ("ZRANGE", "z", 5, 9, "WITHSCORES"),
    ("RPUSH", "list", *range(3000)), ("XADD", "stream", "1-1", "a", "b"), ("PFADD", "pf", *range(5000)),
    ("PFCOUNT", "pf"), ("GEOADD", "geo", 13.361389, 38.115556, "a", 15.087269, 37.502669, "b"),
    ("GEODIST", "geo", "a", "b"), ("BITFIELD", "bits", "SET", "i8", 0, -3, "INCRBY", "i8", 0, -126), ("DUMP", "z"),
    ("EVAL", "return {cjson.encode({1.5, '\\200'}), 2^53, -7 % 3, bit.tohex(-1), struct.pack('b', -2), 1e300}", 0),
]
KEYS = ("float", "{h}", b"\xff\x80", "z", "list", "stream", "pf", "geo", "bits", "key7")


@contextlib.contextmanager
def on_arm64():
    """Nodes and commands that are started meanwhile are emulated."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(local, "BUILD", ARM64)
        yield


def answers(client):
    client.response_callbacks.clear()
    return [client.execute_command(*command) for command in COMMANDS]


def test_redis_clients_get_the_same_answers_and_each_build_opens_the_other_ones_log(machine):
    node, client = start(machine, "batch", *TWO)
    expected = answers(client)
    fill(client, 5000)
    dumps = [client.dump(key) for key in KEYS]
    stop(node)
    with on_arm64():
        node, client = start(machine, "batch", *TWO)
    assert [client.dump(key) for key in KEYS] == dumps and client.flushall()
    assert answers(client) == expected
    fill(client, 5000)
    stop(node)
    _, client = start(machine, "batch", *TWO)
    assert [client.dump(key) for key in KEYS] == dumps


def test_native_clients(machine, tmp_path):
    key_file, value = secret(tmp_path / "key", KEY.hex()), random.Random(1).randbytes(100_000)
    with on_arm64():
        start(machine, "off", *TWO, f"--native.shared-key-file={key_file}", "--auth.open=native,resp")
        run(machine, "-K", key_file, "set", "by", "arm")
    with cache_of(machine.address) as cache:
        cache["large"] = value
        assert cache["by"] == b"arm" and machine.client().get(b"large") == value
    for algorithm in (sealed.AES, sealed.CHACHA):
        assert sealed.Client(KEY, (machine.address, native.PORT), algorithm).call(native.GET, b"by").value == b"arm"


@pytest.mark.parametrize("page_size", (4096, 65536))
def test_a_full_cache_keeps_its_budget_and_takes_all_sizes(machine, page_size):
    """Debian's jemalloc has pages of 64 KiB there, whichever the kernel has."""
    with on_arm64():
        machine.start("--memory=128M", variables={"QEMU_PAGESIZE": str(page_size)}).ready()
    draw = random.Random(1)
    with Cluster(machine).client() as client:
        fill(client, 40_000, bytes(4000))
        assert 20_000 < client.dbsize() < 33_000 and client.get("key39999") == bytes(4000)
        for i in range(5000):
            assert client.set(i, bytes(int(2 ** draw.uniform(0, 19))), px=draw.randrange(10 ** 6, 10 ** 7))
        assert sum(map(client.strlen, client.keys())) > 64 << 20


def test_it_joins_two_other_nodes_and_takes_over_from_one(machine):
    cluster = Cluster(machine)
    cluster.start(1, 2)
    with on_arm64():
        cluster.start(3)
    cluster.settle()
    items = {f"key{i}": b"%d" % i for i in range(300)}
    cluster.retry(lambda client: client.mset(items), node=3)
    cluster.nodes[1].kill()
    for node in ALL[1:]:
        assert cluster.ask("MGET", *items, node=node) == list(items.values())
    cluster.retry(lambda client: client.mset(dict.fromkeys(items, "new")), node=2)
    assert cluster.ask("MGET", *items, node=3) == [b"new"] * len(items)
