"""slipring.asyncio.Cache against nodes on loopback."""
import asyncio
import gc
import inspect
import os
import random
import signal
import time
import warnings
from concurrent.futures import ThreadPoolExecutor

import pytest

import slipring
from slipring import Op, Operation
from slipring.asyncio import Cache

SEED = int(os.environ["TEST_SEED"])
CALLS = [
    ("get", "k", "none"), ("get_item", "k"), ("replace", "k", "0"), ("add", "k", "1"), ("add", "k", "2"), ("get", "k"),
    ("incr", "k", 9), ("decr", "k"), ("append", "k", "x"), ("prepend", "k", b"y"), ("incr", "k"), ("get_item", "k"),
    ("cas", "k", "3", 1), ("cas", "k", "3", 0), ("touch", "k"), ("meta", "k"), ("get_and_touch", "k", 60),
    ("delete", "k"), ("delete", "k"), ("get_and_touch", "k", 60, "none"), ("set", "k", bytes(100_000)), ("get", "k"),
    ("mset", {"a": "1", "b": b"2"}), ("mget", ["b", "c", "a"]), ("mget", []), ("mget", ["a", ""]), ("get", 5),
    ("set", "k", bytes(slipring.VALUE_MAX + 1)), ("incr", "k", -1), ("run", [Operation(Op.GET, "a")]),
    ("incrby", "n", -2), ("incrby", "n", -2**63), ("delete_prefix", "n"), ("delete_prefix", ""), ("stats", "nonsense"),
    ("ping", 1), ("owner", "k", 1),
]


def without_versions(name, result):
    if name in ("set", "add", "replace", "cas", "append", "prepend"):
        return result > 0
    if name == "run":
        return [reply._replace(version=0) for reply in result]
    return result._replace(version=0) if name in ("get_item", "meta") else result


def test_it_answers_as_the_waiting_cache_does(start):
    async def outcome(cache, name, *arguments):
        try:
            result = getattr(cache, name)(*arguments)
            return without_versions(name, await result if asyncio.iscoroutine(result) else result)
        except (slipring.Error, TypeError) as error:
            return type(error), str(error)

    async def main():
        with slipring.Cache("127.0.0.1", start().port, timeout=30) as waiting:
            async with Cache("127.0.0.1", start().port, timeout=30) as cache:
                for call in CALLS:
                    assert await outcome(cache, *call) == await outcome(waiting, *call), call
                version = await cache.set("v", "1", ttl=60, flags=7)
                assert (await cache.meta("v"))[:3] == (1, 7, version) and await cache.ping() > 0
                await cache.delete("v", version=await cache.cas("v", "2", version))
                assert await cache.decr("v", initial=5, ttl=60) == 5

    asyncio.run(main())


def test_it_has_every_operation_of_the_waiting_cache(nodes):
    async def main():
        async with Cache("127.0.0.1", nodes.ports[0], timeout=30) as cache:
            await cache.mset({f"{letter}:{i}": b"" for letter in "ab" for i in range(2000)})
            deleted, stats, topology, owner = await asyncio.gather(cache.delete_prefix("a:"), cache.stats(),
                                                                   cache.topology(), cache.owner("k"))
            assert (deleted, stats["workers"], topology.ports[0]) == (2000, 2, nodes.ports[0])
            assert owner.id in {node.id for node in await cache.nodes()} and (await cache.cluster()).member_count == 3

    names = {name for name in dir(slipring.Cache) if not name.startswith("_")}
    assert {name for name in names if not inspect.iscoroutinefunction(getattr(Cache, name))} == \
        {"at", "durable", "counters"}
    asyncio.run(main())


def test_a_cancelled_walk_deletes_no_more(start):
    async def main():
        async with Cache("127.0.0.1", start().port, timeout=30) as cache:
            items = dict.fromkeys((f"k{i}" for i in range(20_000)), b"")
            await cache.mset(items)
            operations, walk = cache.counters().operations, asyncio.create_task(cache.delete_prefix("k"))
            while cache.counters().operations < operations + 100:
                await asyncio.sleep(0)
            walk.cancel()
            await asyncio.wait([walk])
            await cache.ping()
            left = len(await cache.mget(items))
            await asyncio.sleep(0.1)
            assert 0 < left == len(await cache.mget(items)) < len(items)

    asyncio.run(main())


@pytest.mark.parametrize("turns,timeout", [(1, 2), *(pytest.param(n, 0.5, marks=pytest.mark.timed) for n in range(8))])
def test_calls_survive_a_loop_that_is_blocked_in_any_of_their_steps(nodes, turns, timeout):
    """These are first calls, so the block meets their probes, the topology, and the parts of large values."""
    async def block():
        for _ in range(turns):
            await asyncio.sleep(0.0001 if turns > 1 else 0)
        time.sleep(timeout + 0.2)

    async def main():
        async with Cache("127.0.0.1", nodes.ports[0], timeout=timeout, window=8) as cache:
            await asyncio.gather(cache.get("key"), cache.incrby("count"), cache.set("large", bytes(300_000)),
                                 cache.mset(dict.fromkeys(map(str, range(200)), b"")), cache.delete_prefix("none"),
                                 cache.topology(), block())
            assert await cache.get("count") == b"1"

    asyncio.run(main())


def test_a_timeout_says_whether_the_request_was_sent_and_ends_in_a_loop_that_is_always_late(start):
    async def outcome(cache):
        call = asyncio.create_task(cache.get("key"))
        for _ in range(100):
            time.sleep(0.04)
            await asyncio.sleep(0)
            if call.done():
                return f"{call.exception()!r}"

    async def main():
        async with Cache("127.0.0.1", node.port, timeout=0.3) as old, Cache("127.0.0.1", node.port, timeout=0.3) as new:
            while await outcome(old) != "None":  # a busy machine may miss so short a timeout
                pass
            node.process.send_signal(signal.SIGSTOP)
            os.waitpid(node.process.pid, os.WUNTRACED)
            begin = f"Timeout('no answer from 127.0.0.1:{node.port} within 300 ms; the request was"
            assert (await outcome(old), await outcome(new)) == (f"{begin} sent')", f"{begin} not sent')")

    node = start()
    try:
        asyncio.run(main())
    finally:
        node.process.send_signal(signal.SIGCONT)


def test_a_first_call_needs_no_executor(node):
    class Refusing(ThreadPoolExecutor):
        submit = None

    async def main():
        asyncio.get_running_loop().set_default_executor(Refusing())
        async with Cache("localhost", node.port, timeout=30) as cache:
            assert await cache.get("py:none") is None

    asyncio.run(main())


@pytest.mark.parametrize("is_waiting", [False, True])
def test_a_dropped_loop_leaks_nothing(node, is_waiting):
    def use_and_drop():
        loop = asyncio.new_event_loop()
        loop.set_exception_handler(lambda *_: None)  # a pending task is destroyed
        loop.run_until_complete(cache.get("py:none"))
        if is_waiting:
            loop.create_task(cache.set("py:dropped", bytes(500_000)))
            loop.call_soon(loop.stop)
            loop.run_forever()

    gc.collect()
    before, cache = len(os.listdir("/proc/self/fd")), Cache("127.0.0.1", node.port, timeout=30)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", ResourceWarning)
        for _ in range(30):
            use_and_drop()
            gc.collect()
    assert len(os.listdir("/proc/self/fd")) <= before + (0 if is_waiting else 4) and not cache._drivers


@pytest.mark.parametrize("module", ["asyncio", "uvloop"])
def test_a_dropped_cache_leaks_nothing(node, module):
    async def main():
        await asyncio.sleep(0)
        before = len(os.listdir("/proc/self/fd"))
        for _ in range(30):
            assert await Cache("127.0.0.1", node.port, timeout=30).get("py:none") is None
        while len(os.listdir("/proc/self/fd")) > before:
            await asyncio.sleep(0.05)  # until their last timers have fired

    loop = pytest.importorskip(module).new_event_loop()
    loop.run_until_complete(asyncio.wait_for(main(), 20))
    loop.close()


def test_concurrent_calls_share_datagrams(start):
    async def main():
        async with Cache("127.0.0.1", start().port, timeout=30) as cache:
            await asyncio.gather(*(cache.set(f"k{i}", str(i)) for i in range(2000)))  # more than a window
            before = cache.counters()
            assert await asyncio.gather(*(cache.get(f"k{i}") for i in range(60))) == [b"%d" % i for i in range(60)]
            after = cache.counters()
            assert after.frames_sent - before.frames_sent <= 1 + after.retries - before.retries

    asyncio.run(main())


def test_cancelled_calls_disturb_no_other(start):
    async def churn(cache, number):
        generator, key = random.Random(SEED + number), f"k{number}"
        for turn in range(15):
            size = generator.choice([1, 5000])
            doomed = [asyncio.create_task(call) for call in (cache.set(key, b"old" * size), cache.get("other"))]
            await asyncio.sleep(generator.choice([0, 0, 0.001]))
            for task in doomed:
                task.cancel()
            await asyncio.wait(doomed)
            await cache.set(key, str(turn))
            await asyncio.sleep(0.02)  # a retry of the cancelled write would come now
            assert await cache.get(key) == b"%d" % turn, f"TEST_SEED={SEED}"

    async def main():
        asyncio.get_running_loop().set_exception_handler(lambda _, context: problems.append(context))
        async with Cache("127.0.0.1", start("--loss", 15, "--seed", SEED).port, timeout=30, try_timeout=0.01) as cache:
            await asyncio.gather(*(churn(cache, number) for number in range(10)))

    problems = []
    asyncio.run(main())
    assert problems == []


def test_a_silent_node_times_calls_out_while_the_loop_runs(start):
    async def main():
        async with Cache("127.0.0.1", node.port, timeout=0.5) as cache:
            calls = asyncio.gather(*(cache.get(str(i)) for i in range(1000)), return_exceptions=True)
            turns = 0
            while not calls.done():
                await asyncio.sleep(0)
                turns += 1
            assert {type(error) for error in calls.result()} == {slipring.Timeout} and turns > 20

    node = start()
    node.process.send_signal(signal.SIGSTOP)
    try:
        asyncio.run(main())
    finally:
        node.process.send_signal(signal.SIGCONT)


def test_guarantees_hold_for_their_task_and_its_children(node):
    async def strict(cache, entered, done):
        with cache.durable():
            entered.set()
            await done.wait()
            return await asyncio.gather(cache.set("py:task", "1"), return_exceptions=True)

    async def main():
        async with Cache("127.0.0.1", node.port, timeout=30) as cache:
            entered, done = asyncio.Event(), asyncio.Event()
            task = asyncio.create_task(strict(cache, entered, done))
            await entered.wait()
            await cache.set("py:task", "2")
            done.set()
            assert [type(error) for error in await task] == [slipring.NoDurability]

    asyncio.run(main())


def test_one_cache_serves_many_loops_and_a_child(start):
    def count(_=None):
        return asyncio.run(cache.incr("n", initial=1))

    port = start().port
    gc.collect()
    before = len(os.listdir("/proc/self/fd"))
    cache = Cache("127.0.0.1", port, timeout=30)
    with ThreadPoolExecutor(4) as pool:
        assert sorted(pool.map(count, range(40))) == list(range(1, 41))
    if (child := os.fork()) == 0:
        try:
            os._exit(count() != 41)
        finally:
            os._exit(2)
    assert os.waitpid(child, 0)[1] == 0 and count() == 42
    assert len(os.listdir("/proc/self/fd")) <= before + 4 * 3  # a handle for each thread
    asyncio.run(cache.close())
    assert len(os.listdir("/proc/self/fd")) == before


def test_closing_waits_for_running_calls(node):
    async def main():
        cache = Cache("127.0.0.1", node.port, timeout=30)
        await cache.ping()
        running = asyncio.create_task(cache.set("py:closing", bytes(500_000)))
        await asyncio.sleep(0)
        await cache.close()
        assert await running > 0
        await cache.close()
        with pytest.raises(ValueError, match="closed"):
            await cache.get("py:closing")

    asyncio.run(main())


def test_a_name_that_does_not_resolve_fails_each_call():
    async def main():
        cache = Cache("no-such-host.invalid")
        for _ in range(2):
            errors = await asyncio.gather(cache.get("a"), cache.get("b"), return_exceptions=True)
            assert [type(error) for error in errors] == [slipring.NoHost] * 2

    asyncio.run(main())
