"""What every run of CI must show of three real nodes with three copies. These tests need no root and no download."""
import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import redis

from rack import wait_for
from redis_peers import Peer, assert_equal, contents, fill
from test_cluster_persistence import ALL, PATIENCE
from test_large_strings import link_to
from test_migrate import Migration, assert_copied, random_writes
from test_rdb import cluster_of, succeed

KEYS = [f"journal{i}" for i in range(30)]  # so many that each node leads some


@contextlib.contextmanager
def appending(cluster):
    """A client of each node appends distinct numbers to all lists. Yields the acknowledged numbers by key."""
    def append(node):
        with cluster.client(node) as client:
            for number, key in zip(itertools.count(node, len(ALL)), itertools.cycle(KEYS)):
                with contextlib.suppress(redis.ResponseError, redis.ConnectionError):
                    client.rpush(key, number)
                    acknowledged[key].append(number)
                if stop.is_set() or cluster.nodes[node].process.poll() is not None:
                    return
    acknowledged, stop = {key: [] for key in KEYS}, threading.Event()
    with ThreadPoolExecutor(len(ALL)) as pool:
        writers = [pool.submit(append, node) for node in ALL]
        try:
            await_more(acknowledged)
            yield acknowledged
        finally:
            stop.set()
    for writer in writers:
        writer.result()


def await_more(acknowledged):
    before = {key: len(numbers) for key, numbers in acknowledged.items()}
    wait_for(lambda: all(len(acknowledged[key]) >= before[key] + 20 for key in KEYS), PATIENCE, "writes to all keys")


def assert_each_once(cluster, acknowledged, node):
    for key in KEYS:
        stored = [int(number) for number in cluster.ask("LRANGE", key, 0, -1, node=node)]
        assert set(acknowledged[key]) <= set(stored) and len(set(stored)) == len(stored), key


def test_a_failover_under_writes_loses_and_repeats_none(machine):
    cluster = cluster_of(machine)
    with appending(cluster) as acknowledged:
        cluster.nodes[1].kill()
        await_more(acknowledged)
    assert_each_once(cluster, acknowledged, 2)


def test_a_restart_from_the_logs_loses_and_repeats_no_write(machine):
    cluster = cluster_of(machine, **{"persistence.mode": "batch"})
    with appending(cluster) as acknowledged:
        cluster.kill()
    cluster.start(*ALL)
    cluster.settle()
    assert_each_once(cluster, acknowledged, 3)
    assert cluster.losses() == (0, 0)


def test_an_import_brings_every_key(machine):
    source, cluster = Peer(machine, "7.0"), cluster_of(machine)
    fill(source.link, 1000)
    succeed(cluster.cli("import", source.save()))
    assert_equal(contents(link_to(machine, 2), times=False), contents(source.link, times=False))


def test_a_migration_under_writes_ends_equal(machine):
    source = Peer(machine, "7.0")
    cluster_of(machine)
    fill(source.link, 1000)
    with random_writes(source):
        migration = Migration(machine, source.url)
        migration.await_text("All keys are copied")
    migration.finish()
    assert_copied(machine, source.url, [source], link_to(machine, 3))
