"""Current redis-py with its client-side cache: redis_py_cache.py HOST PORT FOLDER [other=HOST] [cluster]

FOLDER holds the package. Changes come from a client without a cache, at the node `other` if one is named."""
import importlib
import os
import sys
import time

from checks import Checks

sys.path.insert(0, sys.argv[3])
redis = importlib.import_module("redis")
host, port = sys.argv[1], int(sys.argv[2])
other = next((a[6:] for a in sys.argv if a.startswith("other=")), host)
connect = redis.RedisCluster if "cluster" in sys.argv else redis.Redis
caching = connect(host=host, port=port, protocol=3, cache_config=redis.cache.CacheConfig(), socket_timeout=10)
plain = redis.Redis(host=other, port=port, protocol=3, socket_timeout=10)
PREFIX = f"redis-py-cache-{os.getpid()}:"
KEYS = [PREFIX + str(i) for i in range(20)] + [PREFIX + "long" * 100]
checks = Checks("redis-py with its cache", redis.__version__)


def eventually(condition):
    end = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < end, "the condition was not met within 20 s"
        time.sleep(0.01)


def cached_keys():
    caches = [caching.get_cache()] if connect is redis.Redis else \
        [node.redis_connection.get_cache() for node in caching.get_nodes()]
    return {key for cache in caches for entry in cache.collection for key in entry.redis_keys}


def cache_all(value):
    """Whether all keys have this value and stay in the cache."""
    values = [caching.get(key) for key in KEYS]
    time.sleep(0.02)
    caching.ping()
    return values == [value] * len(KEYS) and cached_keys() >= set(KEYS)


with checks("it caches, and sees the changes of others"):
    for value in (b"1", b"2", b"3"):
        for key in KEYS:
            plain.set(key, value)
        eventually(lambda: cache_all(value))
with checks("it reads its own writes"):
    for key in KEYS:
        for number in range(10):
            caching.set(key, number)
            assert caching.get(key) == b"%d" % number
        caching.delete(key)
        assert caching.get(key) is None
with checks("hashes"):
    name = PREFIX + "hash"
    plain.hset(name, mapping={"a": 1, "b": 2})
    assert caching.hgetall(name) == {b"a": b"1", b"b": b"2"}
    plain.hdel(name, "a")
    eventually(lambda: caching.hgetall(name) == {b"b": b"2"})
with checks("a key that expires"):
    plain.set(KEYS[0], "short", px=100)
    caching.get(KEYS[0])
    eventually(lambda: caching.get(KEYS[0]) is None)
with checks("what Redis 7.4 has added works"):
    plain.hset(name, mapping={"a": 1, "b": 2, "other": 3})
    assert sorted(plain.hscan_iter(name, match="?", no_values=True)) == [b"a", b"b"]
    assert plain.hexpireat(name, 1 << 32, "a", "none") == [1, -2] and plain.hexpiretime(name, "a", "b") == [1 << 32, -1]
    assert plain.hpexpire(name, 100, "a", lt=True) == [1]
    caching.hgetall(name)
    eventually(lambda: caching.hgetall(name) == {b"b": b"2", b"other": b"3"})
    assert plain.client_kill_filter(maxage=86400) == 0
checks.end()
