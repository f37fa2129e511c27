"""Large transactions on real nodes: isolation, kill -9, full caches and limits."""
import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_persistence import connect, fill, start

TWO = ("--workers=2", "--float-lcores")
COUNTED, STORED = [f"{{t}}counted:{i}" for i in range(5000)], [f"{{t}}stored:{i}" for i in range(1000)]


def execute(client, commands, watch=None):
    with client.pipeline() as pipe:
        if watch:
            pipe.watch(watch)
            pipe.multi()
        for command in commands:
            pipe.execute_command(*command)
        return pipe.execute()


def only(values):
    [value] = set(values)
    return int(value or 0)


def count_all(client):
    return only(execute(client, [("INCR", key) for key in COUNTED]))


def store_all(client, numbers=itertools.count(1)):
    client.mset(dict.fromkeys(STORED, number := next(numbers)))
    return number


def read_all(client):
    """A short MGET runs at the connection's worker, and a long one at the owner."""
    only(client.mget(COUNTED[::99])), only(client.mget(STORED[::27]))
    return only(client.mget(COUNTED)), only(client.mget(STORED))


def crash_under_load(open_client, kill):
    """Returns the highest numbers that were acknowledged."""
    actions, stop = (count_all, count_all, store_all, read_all, read_all), threading.Event()
    results = {action: [] for action in actions}

    def repeat(index):
        client = open_client(index)
        while not stop.is_set():
            with contextlib.suppress(redis.RedisError):
                results[actions[index]].append(actions[index](client))

    with ThreadPoolExecutor(len(actions)) as pool:
        jobs = [pool.submit(repeat, index) for index in range(len(actions))]
        try:
            wait_for(lambda: min(map(len, results.values())) >= 4 or any(job.done() for job in jobs), PATIENCE, "load")
            kill()
        finally:
            stop.set()
    assert [job.result() for job in jobs] == [None] * len(jobs)
    assert len(set(results[count_all])) == len(results[count_all])
    return max(results[count_all]), max(results[store_all])


@pytest.mark.parametrize("options", [("--writers=one",), ("--writers=all", "--table=rte_hash")], ids=" ".join)
def test_large_transactions_are_atomic_for_readers_and_across_a_kill(machine, options):
    node, _ = start(machine, "batch", *TWO, *options)
    acknowledged = crash_under_load(lambda _: connect(machine), node.kill)
    _, client = start(machine, "batch", *TWO, *options)
    assert all(found >= least for found, least in zip(read_all(client), acknowledged))


def test_the_same_through_every_node_of_a_cluster(machine):
    cluster = Cluster(machine)
    cluster.settings.update({"workers": 2, "cluster.lease-time": "500ms"})
    cluster.found()
    acknowledged = crash_under_load(lambda i: redis.Redis(machine.address, 6379 + i % 3, socket_timeout=60),
                                    cluster.kill)
    cluster.start(*ALL)
    assert all(found >= least for found, least in zip(cluster.retry(read_all), acknowledged))


@pytest.mark.parametrize("mode, table", [("off", "rte_hash"), ("batch", "compact")])
def test_in_a_full_cache_a_transaction_waits_for_room(machine, mode, table):
    _, client = start(machine, mode, *TWO, "--memory=32M", f"--table={table}", "--resp.non-atomic=none")
    for part in range(3):
        fill(client, 30000 if part == 0 else 5000, bytes(1000), f"{part}:")
        keys = [f"large:{part}:{i}" for i in range(10)]
        replies = execute(client, [*(("SETRANGE", key, 400000, "x") for key in keys), ("EXISTS", *keys)])
        assert replies == [400001] * 10 + [10]
    wait_for(lambda: client.info("stats")["evicted_keys"] > 0, 30, "INFO, which lags by 100 ms")
    assert machine.counters(7411)["store_no_memory"] == 0


def test_long_reads_evict_nothing(machine):
    _, client = start(machine, "off", "--memory=32M")
    fill(client, 22000, bytes(950))
    keys = [f"key{i}" for i in range(900)]
    with client.pipeline(transaction=False) as pipe:
        for _ in range(50):
            pipe.mget(keys)
        assert pipe.execute() == [[bytes(950)] * len(keys)] * 50
    assert client.dbsize() == 22000


def test_beyond_a_limit_a_transaction_changes_nothing(machine):
    _, client = start(machine, "batch", "--resp.work-limit=30ms", "--memory=64M", "--resp.non-atomic=plain")
    padding = [("PING",)] * 64
    limits = {
        "written": lambda more: [("SETRANGE", i, 1000000, "x") for i in range(9 + 9 * more)],
        "work": lambda more: [("SET", 0, bytes(100000)), *[("APPEND", 0, "x")] * (250 + 100 * more)],
        "exponents": lambda more: [("SET", 0, 1), *[("INCRBYFLOAT", 0, "1e-4900")] * (1000 + 2000 * more)],
    }
    for name, commands in limits.items():
        for watch in None, "0":
            with pytest.raises(redis.exceptions.ExecAbortError, match="nothing was changed"):
                execute(client, commands(1) + padding, watch=watch)
            assert client.dbsize() == 0, name
        assert execute(client, commands(0) + padding, watch="0")[0]
        client.flushall()
    counters = machine.counters(7411)
    assert (counters["delegated_run"], counters["delegated_over_limit"], counters["exec_non_atomic"]) == (3, 6, 0)
    replies = [("SET", 0, bytes(100000)), *[("GET", 0)] * 400, *padding]
    with pytest.raises(redis.exceptions.ExecAbortError, match="resp.work_limit.*nothing was changed"):
        execute(client, replies)
    assert client.dbsize() == 0 and execute(client, replies[:21] + padding, watch="0")[0]
    with pytest.raises(redis.exceptions.ExecAbortError):
        execute(client, replies[1:])
    with pytest.raises(redis.ResponseError, match="not allowed inside a transaction"):
        execute(client, [("SAVE",)])


@pytest.mark.parametrize("writers", ["one", "all"])
def test_more_watched_keys_than_a_pass_holds(machine, writers):
    start(machine, "off", "--workers=2", "--float-lcores", f"--writers={writers}")
    client, other = (redis.Redis(machine.address, db=2, single_connection_client=True) for _ in range(2))
    keys = [f"{{count}}{i}" for i in range(300)]

    def execute(changed, *queue):
        with client.pipeline() as pipe:
            pipe.watch(*keys[:100])
            pipe.watch(*keys[99:])
            if changed:
                other.incr(changed)
            pipe.multi()
            for command in queue:
                pipe.execute_command(*command)
            return pipe.execute()

    assert execute(None) == []
    for changed in (keys[0], keys[64], keys[-1]):
        with pytest.raises(redis.WatchError):
            execute(changed, ("FLUSHDB",), ("INCR", "count"))
    assert execute(None, ("FLUSHDB",), ("INCR", "count"))[1] == 1
    assert other.keys() == [b"count"]
    with pytest.raises(redis.ResponseError, match="at most 768 KiB"):
        client.pipeline().watch(*(f"{i:1000}" for i in range(800)))
