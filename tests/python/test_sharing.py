"""One Cache in many threads, and in the children of fork()."""
import ctypes
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import slipring
from rack import wait_for
from slipring import Cache


def descriptors():
    return len(os.listdir("/proc/self/fd"))


def test_threads_get_their_own_answers(start):
    def work(number):
        values = {f"t{number}:{i}": f"{number}:{i}".encode() * (i * 20 + 1) for i in range(20)}
        for _ in range(10):
            cache.mset(values)
            assert cache.mget(values) == values and cache[f"t{number}:19"] == values[f"t{number}:19"]
            cache.incr("sum", initial=1)
            assert cache.counters().operations > 0

    with Cache("127.0.0.1", start("--workers", 2, "--loss", 2).port, timeout=30, try_timeout=0.01) as cache:
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(work, range(8)))
        assert cache["sum"] == b"80" and cache.counters().operations >= 80 * 42


def test_a_call_that_waits_holds_up_no_other_and_outlives_close(nodes):
    before = descriptors()
    cache = Cache("127.0.0.1", nodes.ports[0], timeout=60)
    stuck, free = (next(key for key in map(str, range(99)) if cache.owner(key).port == port)
                   for port in nodes.ports[1::-1])
    nodes.order("pause 2")
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(cache.get, stuck, "answered")
        wait_for(lambda: not cache._pool._idle, 30)
        assert cache.get(free) is None and not waiting.done()
        cache.close()
        nodes.order("wake 2")
        assert waiting.result() == "answered"
    assert descriptors() == before


def test_a_child_starts_from_the_nodes_that_its_parent_has_met(nodes):
    with Cache("127.0.0.1", nodes.ports[0], timeout=30) as cache:
        key = next(key for key in map(str, range(99)) if cache.owner(key).port == nodes.ports[1])
        cache.set(key, "value")
        nodes.order("kill 1")
        if (child := os.fork()) == 0:
            try:
                os._exit(cache.get(key) != b"value")
            finally:
                os._exit(2)
        assert os.waitpid(child, 0)[1] == 0


def plain_fork():
    """As uWSGI does, without telling Python."""
    return ctypes.PyDLL(None).fork()


@pytest.mark.parametrize("fork", [os.fork, plain_fork])
def test_children_and_their_parent_count_every_write(start, fork):
    def count():
        for _ in range(50):
            cache.incr("forks")
        return cache.mget(["forks"])

    with Cache("127.0.0.1", start().port, timeout=30) as cache:
        cache.set("forks", "0")
        children = []
        for _ in range(3):
            if (child := fork()) == 0:
                try:
                    os._exit(not count())
                finally:
                    os._exit(2)
            children.append(child)
        count()
        assert [os.waitpid(child, 0)[1] for child in children] == [0, 0, 0]
        assert cache["forks"] == b"200"


def test_a_fork_while_another_thread_is_in_a_call(start):
    node = start()
    with Cache("127.0.0.1", node.port, timeout=60) as cache, ThreadPoolExecutor(1) as pool:
        cache.set("n", "0")
        node.process.send_signal(signal.SIGSTOP)
        waiting = pool.submit(cache.incr, "n")
        wait_for(lambda: not cache._pool._idle, 30)
        if (child := os.fork()) == 0:
            try:
                os._exit(cache.incr("n", 10) < 10)
            finally:
                os._exit(2)
        node.process.send_signal(signal.SIGCONT)
        assert waiting.result() in (1, 11) and os.waitpid(child, 0)[1] == 0 and cache["n"] == b"11"


@pytest.mark.parametrize("block,error", [(lambda cache: cache.durable(), slipring.NoDurability),
                                         (lambda cache: cache.at("all"), slipring.NotAllInSync)])
def test_guarantees_hold_only_for_their_thread_and_their_cache(nodes, block, error):
    """These nodes keep neither logs nor copies, and so refuse exactly the writes that have the guarantee."""
    def elsewhere():
        results.append(cache.set("scope", "thread"))

    nodes.order("replication 2")
    nodes.order("topology 2")
    results = []
    with Cache("127.0.0.1", nodes.ports[0], timeout=30) as cache, Cache("127.0.0.1", nodes.ports[0]) as other:
        with block(cache):
            thread = threading.Thread(target=elsewhere)
            thread.start()
            thread.join()
            assert results and other.set("scope", "other")
            with pytest.raises(error):
                cache.set("scope", "refused")
            with pytest.raises(slipring.SomeFailed, match="600 of 600"):  # more than the windows of one node hold
                cache.mset({f"{{scope}}{i}": "refused" for i in range(600)})
        assert cache.set("scope", "after")
