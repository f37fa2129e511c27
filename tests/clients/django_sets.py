"""django-redis' helpers for sets: django_sets.py HOST PORT FOLDER, where FOLDER has django-redis 6 and its Django."""
import importlib
import os
import sys

from checks import Checks

host, port, folder = sys.argv[1:4]
sys.path.insert(0, folder)
# The hash tag keeps all keys in one slot, which commands on several sets need in a cluster.
importlib.import_module("django.conf").settings.configure(CACHES={"default": {
    "BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{host}:{port}/0",
    "KEY_PREFIX": f"{{sets-{os.getpid()}}}"}})
cache = importlib.import_module("django.core.cache").cache
checks = Checks("django-redis", importlib.import_module("django_redis").__version__)

with checks("members"):
    assert cache.sadd("a", "one", 2, ("three", 3.0), "one") == 3 and cache.sadd("a", 2) == 0
    assert cache.smembers("a") == {"one", 2, ("three", 3.0)} and cache.scard("a") == 3
    assert cache.sismember("a", 2) and not cache.sismember("a", "2")
    assert cache.smismember("a", "one", "none") == [True, False]
    assert cache.srem("a", ("three", 3.0), "none") == 1

with checks("several sets"):
    cache.sadd("b", 2, "four")
    assert (cache.sunion("a", "b"), cache.sinter("a", "b"), cache.sdiff("a", "b")) == ({"one", 2, "four"}, {2}, {"one"})
    assert cache.sunionstore("c", "a", "b") == 3 and cache.sdiffstore("d", "c", "b") == 1
    assert cache.sinterstore("e", "c", "b") == 2 and cache.smembers("e") == {2, "four"}
    assert cache.smove("a", "b", "one") and not cache.smove("a", "b", "one") and cache.scard("b") == 3

with checks("chance and scans"):
    numbers = set(range(1000))
    cache.sadd("many", *numbers)
    assert set(cache.sscan_iter("many")) == numbers and set(cache.sscan_iter("many", match=7)) == {7}
    assert cache.sscan("b") == {"one", 2, "four"}
    assert cache.srandmember("many") in numbers and len(set(cache.srandmember("many", 10))) == 10
    popped = {cache.spop("many"), *cache.spop("many", 9)}
    assert len(popped) == 10 and cache.smembers("many") == numbers - popped

with checks("expiry and deletion"):
    assert cache.expire("many", 500) and cache.sadd("many", "more") == 1 and 400 < cache.ttl("many") <= 500
    assert cache.delete("many") and cache.smembers("many") == set()

checks.end()
