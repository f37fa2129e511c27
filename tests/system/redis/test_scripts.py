"""Lua scripts on real nodes: limits, kill -9, full caches, and libraries in a cluster."""
import contextlib
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from clients import PROGRAMS, have
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_persistence import connect, fill, start

TWO = ("--workers=2", "--float-lcores")
TRANSFER = "redis.call('decr', KEYS[2]) return redis.call('incr', KEYS[1])"
AUDIT = "return {redis.call('get', KEYS[1]) or 0, redis.call('get', KEYS[2]) or 0}"
ACCOUNTS = [(f"{{{bank}}}in", f"{{{bank}}}out") for bank in range(6)]
EXCESSES = {
    "while true do end": "resp.work_limit",
    "while true do pcall(function() while true do redis.call('incr', KEYS[1]) end end) end": "resp.work_limit",
    "local s = ('\\0'):rep(1000):rep(1000) while true do local less = s < s end": "resp.work_limit",
    "return ('a'):rep(50):find(('a*'):rep(50) .. 'b')": "resp.work_limit",
    "return ('x'):rep(1e10)": "resp.step_memory",
    "local t = {} for i = 1, 1e9 do t[i] = {} end": "resp.step_memory|resp.work_limit",
    "local function f() return 1 + f() end return f()": "depth limit",
}


def exceed_limits(client, key):
    for script, limit in EXCESSES.items():
        with pytest.raises(redis.ResponseError, match=f"({limit}).*nothing was changed"):
            client.eval(f"redis.call('set', KEYS[1], 1); {script}", 1, key)
        assert client.exists(key) == 0, script


def audit(client):
    sums = [[int(number) for number in client.execute_command("EVAL_RO", AUDIT, 2, *keys)] for keys in ACCOUNTS]
    assert all(received + sent == 0 for received, sent in sums), sums
    return [received for received, _ in sums]


def crash_under_load(open_client, kill):
    """Returns for each bank the highest count that was acknowledged."""
    stop, counts = threading.Event(), [[] for _ in ACCOUNTS]

    def repeat(index):
        client = open_client(index)
        transfer = client.register_script(TRANSFER)
        while not stop.is_set():
            with contextlib.suppress(redis.RedisError), client.pipeline(transaction=index == 0) as pipe:
                for keys in ACCOUNTS * 3:
                    transfer(keys, client=pipe)
                for i, count in enumerate(pipe.execute()):
                    counts[i % len(ACCOUNTS)].append(count)
                audit(client)

    with ThreadPoolExecutor(3) as pool:
        jobs = [pool.submit(repeat, index) for index in range(3)]
        try:
            wait_for(lambda: len(counts[-1]) >= 200 or any(job.done() for job in jobs), PATIENCE, "load")
            kill()
        finally:
            stop.set()
    assert [job.result() for job in jobs] == [None] * 3
    assert all(len(set(some)) == len(some) for some in counts)
    return [max(some) for some in counts]


@pytest.mark.parametrize("options", [("--writers=one",), ("--writers=all", "--table=rte_hash")], ids=" ".join)
def test_scripts_are_atomic_across_a_kill_and_end_at_their_limits(machine, options):
    node, _ = start(machine, "batch", *TWO, *options)
    acknowledged = crash_under_load(lambda _: connect(machine), node.kill)
    _, client = start(machine, "batch", *TWO, "--resp.work-limit=50ms", *options)
    assert all(found >= least for found, least in zip(audit(client), acknowledged))
    exceed_limits(client, "key")
    assert machine.counters(7411)["delegated_over_limit"] == len(EXCESSES)


def exceed_limits_at_every_leader(cluster):
    epoch = cluster.status()["epoch"]
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda i: exceed_limits(cluster.client(1 + i % 3), f"excess{i}"), range(12)))
    assert [cluster.status(node)["epoch"] for node in ALL] == [epoch] * 3


@pytest.mark.long
@pytest.mark.alone
def test_the_same_in_a_cluster_with_fastify_and_laravel(machine):
    have("npm:fastify", "php", "/usr/share/php/Illuminate/Redis")
    cluster = Cluster(machine)
    cluster.settings.update({"workers": 2, "cluster.lease-time": "500ms", "resp.work-limit": "20ms"})
    cluster.found()
    exceed_limits_at_every_leader(cluster)
    for runner, program, *ports in [("node", "fastify_limiter.js", 6379, 6380, 6381),
                                    ("php", "laravel_limiters.php", 6379), ("php", "laravel_limiters.php", 6380)]:
        done = subprocess.run([runner, os.path.join(PROGRAMS, program), machine.address, *map(str, ports)],
                              text=True, capture_output=True, timeout=PATIENCE)
        assert done.returncode == 0 and "ok " in done.stdout, done.stdout + done.stderr
    acknowledged = crash_under_load(lambda i: cluster.client(1 + i), cluster.kill)
    cluster.start(*ALL)
    assert all(found >= least for found, least in zip(cluster.retry(audit), acknowledged))


@pytest.mark.timed
def test_scripts_beyond_their_limits_cause_no_failover_with_default_timers(machine):
    cluster = Cluster(machine)
    cluster.settings["resp.work-limit"] = "200ms"
    cluster.found()
    exceed_limits_at_every_leader(cluster)


def test_in_a_full_cache_a_script_waits_for_room_and_can_delete_by_pattern(machine):
    _, client = start(machine, "batch", *TWO, "--memory=32M")
    fill(client, 40000, bytes(1000))
    assert client.eval("for i = 1, 10 do redis.call('setrange', 'group:' .. i, 400000, 'x') end return "
                       "#redis.call('keys', 'group:*')", 0) == 10
    flush_group = """
        local cursor, count, before = '0', 0, redis.call('dbsize')
        repeat
            local page = redis.call('scan', cursor, 'match', ARGV[1])
            for _, key in ipairs(page[2]) do count = count + redis.call('del', key) end
            cursor = page[1]
        until cursor == '0'
        return {count, before - redis.call('dbsize')}"""
    deleted, missing = client.eval(flush_group, 0, "key*7")
    # Room for the large values costs a varying number of small ones, so about 800 to 1600 keys match.
    assert deleted == missing > 200 and client.keys("key*7") == []
    counters = machine.counters(7411)
    assert (counters["scripts_run"], counters["store_no_memory"]) == (2, 0) and client.info()["evicted_keys"] > 0


def test_a_script_that_was_never_compiled_here_runs_by_its_digest_until_a_flush(machine):
    _, client = start(machine, "off", "--workers=2", "--writers=all")
    for text in ("return redis.call('incr', KEYS[1])", ""):
        digest = client.script_load(text)
        pipeline = client.pipeline(transaction=False)
        for key in range(8):  # of both workers, but only one has compiled the script
            pipeline.evalsha(digest.upper() if key == 7 else digest, 1, key)
        *replies, flushed, refused = pipeline.script_flush().evalsha(digest, 0).execute(raise_on_error=False)
        assert replies == [1 if text else None] * 8 and flushed is True
        assert isinstance(refused, redis.exceptions.NoScriptError)


def test_with_scripts_off_only_known_ones_run(machine):
    _, client = start(machine, "off", "--resp.scripts=off")
    with client.lock("lock", timeout=100) as lock:
        assert lock.extend(100) and client.ttl("lock") > 100
    with pytest.raises(redis.ResponseError, match="resp.scripts off"):
        client.eval("return 1", 0)
    assert client.exists("lock") == 0 and machine.counters(7411)["scripts_run"] == 2
