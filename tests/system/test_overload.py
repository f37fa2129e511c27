"""More data than the budget, more frames than the queue: bounded memory, explicit answers."""
import os
import time

import native
from rack import wait_for

BUDGET = 16 << 20


def set_in_the_end(client, key, value):
    """Refusals before it was stored: a machine that keeps the thread of grace periods waiting
    cannot free what was evicted, and the node says OUT_OF_MEMORY rather than exceed its budget."""
    for refused in range(100):
        status = client.call(native.SET, key, value, native.set_extras()).status
        if status == native.OK:
            return refused
        assert status == native.OUT_OF_MEMORY, f"status {status}"
        time.sleep(0.01)
    raise AssertionError("refused 100 times")


def test_twice_the_budget(fresh):
    """16 MiB of budget take 32 MiB of values: old ones go, new ones are there, memory stays bounded."""
    lab = fresh(settings={"memory": "16M"})
    client, value = lab.client(), os.urandom(1024)
    count = 2 * BUDGET // len(value)
    refused = sum(set_in_the_end(client, b"over:%d" % n, value) for n in range(count))
    assert refused < count // 100, f"{refused} of {count} refused at first"
    for n in range(count - 100, count):
        assert client.get(b"over:%d" % n) == value
    alive = sum(client.get(b"over:%d" % n) is not None for n in range(0, count, 37)) * 37
    # About 0.65 on an idle machine; while the grace thread starves, what was evicted still takes its memory.
    assert 0.2 * BUDGET < alive * len(value) < BUDGET, f"{alive} items of 1 KiB alive in 16 MiB"
    counters = lab.counters()
    assert counters["evictions"] > 0, counters


def test_a_value_over_the_limit(lab):
    """1 MiB fits; one byte more is refused by name."""
    import struct
    client = lab.client()
    begin = client.call(native.UPLOAD_BEGIN, b"huge", extras=struct.pack("<IQI", 0, 0, (1 << 20) + 1))
    assert begin.status == native.TOO_LARGE
    assert client.call(native.UPLOAD_BEGIN, b"huge", extras=struct.pack("<IQI", 0, 0, 1 << 20)).status == native.OK


def test_a_burst_beyond_the_queue(lab):
    """20,000 requests without waiting: what is answered is right, and the node is there afterwards."""
    client = lab.client()
    client.set(b"burst", b"yes")
    frame = client.frame(native.operation(native.GET, b"burst"), client=0)
    for _ in range(20_000):
        client.sock.send(frame)
    answers = 0
    client.sock.settimeout(0.2)
    while (answer := client.receive()) is not None:
        assert answer.results[0].value == b"yes"
        answers += 1
    assert answers > 0
    assert lab.client().get(b"burst") == b"yes"


def test_memory_returns_after_deleting_everything(fresh):
    """8 MiB in, all of it deleted: after the grace period no item and no retired memory is left, and the
    arenas hold no more than the odd page."""
    lab = fresh(settings={"memory": "32M"})
    client = lab.client()
    empty = lab.counters()
    for n in range(8192):
        client.set(b"gone:%d" % n, b"x" * 1024)
    full = lab.counters()
    assert full["active_bytes"] - empty["active_bytes"] > 8 << 20
    for n in range(8192):
        assert client.call(native.DELETE, b"gone:%d" % n).status == native.OK
    wait_for(lambda: lab.counters()["retired"] == 0, 5, "grace period")
    after = lab.counters()
    assert after["items"] == 0 and after["item_bytes"] == 0
    assert after["active_bytes"] - empty["active_bytes"] < 512 << 10, (empty["active_bytes"], after["active_bytes"])


def test_expired_items_give_their_memory_back(fresh):
    """Nobody asks for them again: the background sweep takes them."""
    lab = fresh(settings={"memory": "32M"})
    client = lab.client()
    for n in range(4096):
        client.set(b"soon:%d" % n, b"x" * 1000, ttl_ms=500)
    wait_for(lambda: lab.counters()["items"] == 0, 20, "sweep of expired items")
    # The first items may expire before the last one is stored, so they are counted afterwards.
    assert lab.counters()["expired_reclaimed"] == 4096
