"""The cache backend for Django, compared with Django's own in local memory."""
import asyncio
import os
import random
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pytest

import slipring

pytest.importorskip("django")
from django.core.cache.backends.base import CacheKeyWarning  # noqa: E402
from django.core.cache.backends.locmem import LocMemCache  # noqa: E402

from slipring.django import SlipringCache  # noqa: E402

SEED = int(os.environ["TEST_SEED"])
KEYS = ["a", "b", "with space", "ü", 7, "long" * 70, "long" * 70 + "er"]
VALUES = [0, 1, -1, 2**62, -2**63 + 1000, 2**70, 1.5, Decimal("2.5"), True, None, "12", b"12", "x", {"list": [1]},
          "x" * 3000]


@pytest.fixture
def make(nodes):
    return lambda **params: SlipringCache(f"127.0.0.1:{nodes.ports[0]}", {"OPTIONS": {"timeout": 30}, **params})


def draw_call(generator):
    key, keys = generator.choice(KEYS), generator.sample(KEYS, 3)
    value, timeout = generator.choice(VALUES), generator.choice([None, 600, 600.5, 0, -1])
    version = generator.choice([None, None, 2])
    return generator.choice([
        ("set", key, value, timeout, version), ("set", key, value), ("add", key, value, timeout, version),
        ("get", key, "none", version), ("has_key", key, version), ("touch", key, timeout, version),
        ("incr", key, generator.choice([1, -5, 0, 2**65]), version), ("decr", key, 3), ("get_many", keys, version),
        ("set_many", dict.fromkeys(keys, value), timeout, version), ("delete_many", keys, version),
        ("get_or_set", key, value, 600), ("incr_version", key),
        ("clear",) if generator.random() < 0.1 else ("get", key)])


@pytest.mark.filterwarnings("ignore:Cache key")
def test_it_answers_as_the_local_cache_does(make):
    def outcome(cache, name, *arguments):
        try:
            return repr(getattr(cache, name)(*arguments))
        except (ValueError, TypeError) as error:
            return type(error)

    generator, ours, theirs = random.Random(SEED), make(), LocMemCache("compared", {})
    theirs.clear()
    for _ in range(2000):
        call = draw_call(generator)
        assert outcome(ours, *call) == outcome(theirs, *call), f"TEST_SEED={SEED}: {call}"


def test_counters_are_atomic_below_zero_and_keep_their_expiry(make):
    cache = make()
    cache.set_many({"whole": 10, "half": 0.5}, 600)
    with ThreadPoolExecutor(4) as pool:
        assert sorted(pool.map(lambda _: make().decr("whole"), range(100))) == list(range(-90, 10))
        list(pool.map(lambda _: cache.decr("half"), range(100)))
    assert asyncio.run(cache.aincr("whole", 5)) == -85
    assert cache.get_many(["whole", "half"]) == {"whole": -85, "half": -99.5}
    assert all(500 < cache.client.meta(f"django::1:{key}").ttl <= 600 for key in ("whole", "half"))
    assert make().client is cache.client and cache.delete("whole") and not cache.delete("whole")


def test_a_counter_does_not_wrap(make):
    cache = make()
    for number, delta in (2**63 - 1, 1), (-2**63, -1):
        cache.set("edge", number)
        with pytest.raises(OverflowError):
            cache.incr("edge", delta)
        assert cache.get("edge") == number


@pytest.mark.filterwarnings("ignore:Cache key")
def test_clear_spares_all_that_is_not_its_own(make):
    prefixes = ["", ":", "shop", "shop:", "shop:1", "shop:sessions", "#", "x" * 178, "x" * 179, "x" * 300, "x" * 301]
    caches = [make(KEY_PREFIX=prefix) for prefix in prefixes]
    caches += [make(KEY_PREFIX=prefix, KEY_FUNCTION=lambda key, *_: key) for prefix in ("one", "two")]
    items = {f"{i}:key" * (i + 1): i for i in range(60)}
    caches[0].client.set("shop:queue", "job")
    for cleared in caches:
        for cache in caches:
            cache.set_many(items)
        cleared.clear()
        assert [cache.get_many(items) for cache in caches] == [{} if cache is cleared else items for cache in caches]
    assert caches[0].client["shop:queue"] == b"job"


def test_it_reads_what_release_0_4_has_stored(make):
    cache = make(KEY_PREFIX="shop")
    cache.client.set("django:shop:1:stock", str(2**64 - 2), ttl=600)
    assert (cache.get("stock"), cache.decr("stock"), cache.decr("stock")) == (-2, -3, -4)
    assert cache.client["django:shop:1:stock"] == b"-4" and cache.client.meta("django:shop:1:stock").ttl > 500


@pytest.mark.parametrize("key", ["with space", "x" * 251])
def test_it_warns_of_keys_that_memcached_would_refuse(make, key):
    cache = make()
    for call in (lambda: cache.set(key, 1), lambda: cache.get(key), lambda: cache.incr(key),
                 lambda: cache.get_many([key]), lambda: cache.delete(key)):
        with pytest.warns(CacheKeyWarning):
            call()


def test_a_value_that_is_too_large_leaves_no_old_one(make):
    cache, page, noise = make(), "<p>text</p>" * 500_000, random.randbytes(slipring.VALUE_MAX)
    cache.set_many({"one": page, "two": page})
    assert cache.get("one") == page
    with pytest.raises(slipring.TooLarge):
        cache.set("one", noise)
    assert cache.set_many({"two": noise, "three": 3}) == ["two"]
    assert cache.get_many(["one", "two", "three"]) == {"three": 3}
