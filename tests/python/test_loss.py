"""A link that loses, doubles and reorders datagrams, from a seed that is printed."""
import os
import random

import pytest

import slipring
from slipring import Cache

SEED = int(os.environ["TEST_SEED"])
LINK = ["--loss", 20, "--duplicate", 20, "--reorder", 20, "--workers", 2, "--seed", SEED]


@pytest.fixture
def bad(start):
    print(f"TEST_SEED={SEED}")
    with Cache("127.0.0.1", start(*LINK).port, timeout=30, try_timeout=0.01) as cache:
        yield cache


def test_increments_are_executed_once_each(bad):
    numbers = [bad.incr("n", initial=1) for _ in range(300)]
    assert numbers == list(range(1, 301))
    assert bad.counters().retries > 0


def test_increments_in_flight_are_executed_once_each(bad):
    bad.set("n", b"0")
    replies = bad.run([slipring.Operation(slipring.Op.INCR, "n")] * 1000)
    assert [r.error for r in replies] == [None] * 1000
    assert sorted(r.number for r in replies) == list(range(1, 1001))
    assert bad.get("n") == b"1000"


def test_appends_are_executed_once_each(bad):
    bad.set("a", b"")
    for i in range(100):
        bad.append("a", b"%d," % i)
    assert bad.get("a") == b"".join(b"%d," % i for i in range(100))


def test_large_and_many_values(bad):
    value = random.randbytes(slipring.VALUE_MAX)
    bad.set("large", value)
    assert bad.get("large") == value
    values = {f"many:{i}": random.randbytes(i) for i in range(500)}
    bad.mset(values)
    assert bad.mget(values) == values


def test_an_answer_lost_for_good_is_an_outcome_unknown(start):
    """And every number that came back was counted once: the counter lies between the known and the possible."""
    node = start("--loss", 55, "--seed", SEED)
    known = unknown = 0
    with Cache("127.0.0.1", node.port, timeout=30, try_timeout=0.005) as patient:
        patient.set("n", b"0")
        for _ in range(1000):  # only about one attempt in 25 is answered
            with Cache("127.0.0.1", node.port, timeout=0.03, try_timeout=0.005) as hasty:
                try:
                    hasty.incr("n")
                    known += 1
                except slipring.OutcomeUnknown as error:
                    assert "may or may not have happened" in str(error)
                    unknown += 1
                except slipring.Timeout:
                    pass  # nothing was changed
            if unknown > 3 and known > 3:
                break
        assert known and unknown, f"TEST_SEED={SEED}"
        assert known <= int(patient.get("n")) <= known + unknown


def test_a_node_that_restarts_leaves_no_guess(start):
    """What it executed is gone with it: a read misses, and a handle goes on."""
    node = start()
    with Cache("127.0.0.1", node.port) as cache:
        cache["k"] = b"v"
        node.stop()
        start("--port", node.port)
        assert cache.get("k") is None
        cache["k"] = b"w"
        assert cache["k"] == b"w"
