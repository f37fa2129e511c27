"""A card's table has room for the pages of collections, and a table that is full before memory says so."""
import contextlib
import random
import time

import pytest
import redis

from rack import wait_for

POLICIES = ["all", pytest.param("volatile", marks=pytest.mark.long), "none"]
FULL = "hash table has run out of room"


@pytest.fixture
def serve(start, tmp_path):
    def make(*arguments):
        node = start("--interfaces=q0", "--workers=2", "--memory=48M", f"--resp.socket={tmp_path}/redis",
                     "--tcp.stop-timeout=0s", *arguments)
        return node.ready(), redis.Redis(unix_socket_path=f"{tmp_path}/redis", socket_timeout=60)
    return make


def fill(node, write):
    """Writes until the node has evicted or refused a little, and returns the store's figures."""
    for number in range(10000):
        with contextlib.suppress(redis.ResponseError):
            write(number)
        store = node.get("/stats")["store"] if number % 20 == 0 else {}
        if store.get("evictions") or store.get("refused_full"):
            return store
    raise AssertionError("the node never became full")


def warnings_of(node):
    return " ".join(node.get("/cluster/status")["warnings"])


def await_step():
    """The node looks at its tables once a second."""
    time.sleep(1.5)


@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("table", ["auto", "rte_hash"])
def test_large_collections_fill_the_memory_before_the_table(serve, table, policy):
    node, client = serve("--expected-item-size=50000", f"--table={table}", f"--eviction={policy}")
    names = [b"%050d" % number for number in random.Random(1).sample(range(500), 500)]
    pairs = [word for score, name in enumerate(names) for word in (score, name)]
    commands = [("HSET", pairs), ("ZADD", pairs), ("SADD", names), ("RPUSH", names)]
    store = fill(node, lambda i: client.execute_command(commands[i % 4][0], i, *commands[i % 4][1]))
    assert store["pages"] > 10 * store["items"] and store["item_bytes"] > 0.55 * store["budget_bytes"]
    assert store["evictions_table_full"] == store["refused_table_full"] == store["tables_full"] == 0
    await_step()
    assert "table" not in warnings_of(node)
    assert node.stop() == 0 and FULL not in node.said


@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("setting, remedy", [("--expected-item-size=256", "Lower expected_item_size from 256 to about"),
                                             ("--items-max=5000", "Raise items_max")])
def test_a_full_table_names_its_setting(serve, setting, remedy, policy):
    node, client = serve(setting, f"--eviction={policy}")
    store = fill(node, lambda i: client.mset({f"{{{i}}}{k}": "v" * 30 for k in range(500)}))
    assert store["evictions_table_full" if policy == "all" else "refused_table_full"] > 0
    wait_for(lambda: remedy in warnings_of(node), 30, "the warning")
    assert "memory setting" not in warnings_of(node)
    assert node.stop() == 0 and node.said.count(FULL) == 1 and remedy in node.said


def test_a_collection_that_exceeds_an_empty_table_is_reported(serve):
    node, client = serve("--items-max=1000", "--eviction=none")
    with pytest.raises(redis.ResponseError):
        client.rpush("list", *[b"x" * 400] * 3000)
    wait_for(lambda: "Raise items_max" in warnings_of(node), 30, "the warning")


@pytest.mark.parametrize("size", [300, 50000])
def test_room_for_pages_takes_nothing_from_the_items(start, size):
    """Otherwise the full log of a release without that room would not load whole."""
    def table_bytes(*arguments):
        node = start("--interfaces=e0", "--memory=256M", f"--expected-item-size={size}", *arguments).ready()
        store = node.get("/stats")["store"]
        node.stop()
        return store["table_bytes"]
    assert table_bytes() <= table_bytes("--table=rte_hash") == table_bytes("--no-resp.enabled")
