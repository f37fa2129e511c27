"""The client of test_large_node.py, in the lab: stores KEYS keys and large collections, and reads them all back."""
import sys

import redis
import slipring

KEYS, BATCH, ELEMENTS = int(sys.argv[1]), 1000, 200_000


def batches(count):
    for first in range(0, count, BATCH):
        yield {b"key:%d" % i: b"%0100d" % i for i in range(first, first + BATCH)}


with slipring.Cache("n1", timeout=60) as cache, redis.Redis("n1", socket_timeout=60) as client:
    elements = {}
    for batch in batches(ELEMENTS):
        client.hset("hash", mapping=batch)
        client.sadd("set", *batch.values())
        client.zadd("zset", {key: int(value) for key, value in batch.items()})
        client.rpush("list", *batch.values())
        elements |= batch
    for number, batch in enumerate(batches(KEYS)):
        (client if number % 20 else cache).mset(batch)
    assert client.dbsize() == KEYS + 4
    for batch in batches(KEYS):
        assert cache.mget(batch) == batch
        assert client.mget(list(batch)) == list(batch.values())
    assert client.hgetall("hash") == elements
    assert client.smembers("set") == set(elements.values())
    assert client.zrange("zset", 0, -1) == list(elements)
    assert client.lrange("list", 0, -1) == list(elements.values())
