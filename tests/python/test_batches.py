"""mget(), mset() and delete_prefix(): all kinds of keys and values, and a node that has stopped."""
import os
import random
from array import array

import pytest

import slipring
from slipring import Cache

SEED = int(os.environ["TEST_SEED"])


def as_bytes(value):
    return value.encode() if isinstance(value, str) else bytes(value)


def test_a_batch_agrees_with_single_calls(cache):
    """Batches have shortcuts for keys of one type, for ASCII, and for many short values."""
    generator = random.Random(SEED)
    keys = [str, str.encode, lambda text: text + "ü", lambda text: memoryview(text.encode())]
    values = [str, str.encode, lambda text: text + "€", lambda text: bytearray(text.encode()), lambda text: b"",
              lambda text: memoryview(array("I", [1, 2])), lambda text: memoryview(b"abcdef")[::2],
              lambda text: text * 300]
    for turn in range(150):
        count = generator.choice([1, 2, 11, 12, 40, 200])
        key_kinds, value_kinds = (generator.sample(kinds, generator.choice([1, 1, 2])) for kinds in (keys, values))
        items = {generator.choice(key_kinds)(f"py:kind:{turn}:{i}"): generator.choice(value_kinds)(f"value {i}")
                 for i in range(count)}
        cache.mset(items, ttl=60)
        asked = [*items, *(key_kinds[0](f"py:none:{i}") for i in range(generator.choice([0, 5]))), next(iter(items))]
        generator.shuffle(asked)
        expected = {key: as_bytes(items[key]) for key in asked if key in items}
        assert list(cache.mget(asked).items()) == list(expected.items()), f"TEST_SEED={SEED}"
        assert all(cache.get(key) == expected[key] for key in list(expected)[:3]), f"TEST_SEED={SEED}"


def test_a_str_is_stored_as_utf_8(cache):
    cache["py:text"] = "grüß"
    cache.append("py:text", " dich")
    assert cache["py:text"] == "grüß dich".encode()


def test_a_prefix_is_deleted_on_all_nodes(nodes):
    with Cache("127.0.0.1", nodes.ports[0], timeout=30) as cache:
        items = {f"{letter}:{i}": b"" for letter in "ab" for i in range(2000)}
        cache.mset(items)
        assert (cache.delete_prefix("a:"), cache.delete_prefix("a:")) == (2000, 0)
        assert set(cache.mget(items)) == {key for key in items if key.startswith("b")}


def test_a_stopped_node_costs_one_timeout(start):
    node = start()
    with Cache("127.0.0.1", node.port, timeout=1) as cache:
        cache.set("a", "1")
        node.stop()
        with pytest.raises(slipring.SomeFailed, match="5000 of 5000 keys failed.*Connection refused"):
            cache.mget(map(str, range(5000)))
        sent = cache.counters().frames_sent
        assert sent < 100  # the first window, and its retries
        for _ in range(10):
            with pytest.raises(slipring.Unreachable):
                cache.incr("a")
        assert cache.counters().frames_sent == sent + 10
