"""Large steps and values in a full node, and in a start with less memory (doc/internals/STORE.md, Full memory)."""
import random

import pytest

from large_writes import KINDS, LargeWrite
from rack import wait_for
from test_eviction import MIB, TWO, count_present, fill_up, refused, store
from test_persistence import launch, start, stop

QUICK = "--tcp.stop-timeout=0s"


def is_whole(client, write):
    return client.execute_command(*write.measure()) == write.count


def fill_with_old(client, count, size):
    keys = [f"old{i}" for i in range(count)]
    for first in range(0, count, MIB // size):
        store(client, keys[first:first + MIB // size], bytes(size), ex=9999)
    return keys


@pytest.mark.parametrize("policy, mode", [("all", "off"), ("volatile", "batch")])
def test_a_long_transaction_keeps_its_keys_and_most_others(machine, policy, mode):
    _, client = start(machine, mode, f"--eviction={policy}")
    old, new = fill_with_old(client, 7000, 10_000), [f"new{i}" for i in range(80_000)]
    before, transaction = count_present(client, old), client.pipeline()
    for first in range(0, len(new), 20):
        transaction.mset(dict.fromkeys(new[first:first + 20], 1))
    assert before < len(old) and all(transaction.execute())
    assert count_present(client, new) == len(new) and count_present(client, old) > 0.85 * before


@pytest.mark.parametrize("options", [("--eviction=all", "--table=rte_hash", "--expected-item-size=100"),
                                     ("--eviction=volatile", *TWO, "--writers=one")])
def test_a_large_write_of_any_type_outlasts_older_keys_that_were_read(machine, options):
    _, client = start(machine, "off", *options)
    for kind in KINDS:
        client.flushall()
        old, write = fill_with_old(client, 700, 100_000), LargeWrite(kind, "{new}", 8 * MIB)
        before = client.touch(*old)
        client.execute_command(*write.store())
        store(client, [f"later{i}" for i in range(10)], bytes(100_000), ex=9999)
        assert is_whole(client, write) and before < len(old), kind
        assert count_present(client, old) > before - 1.5 * write.size / 100_000, kind


def test_a_long_step_moves_scattered_items_instead_of_evicting_them(machine):
    _, client = start(machine, "off")
    old = fill_with_old(client, 65_000, 1000)
    client.touch(*random.Random(1).sample(old, len(old) // 2))  # each slab has keys that stay
    before, write = client.dbsize(), LargeWrite("fat keys", "{new}", 8 * MIB)
    client.execute_command(*write.store())
    assert is_whole(client, write) and client.dbsize() > 0.7 * before


def test_a_step_is_refused_if_the_table_has_no_room_to_grow_for_it(machine):
    _, client = start(machine, "off", "--eviction=none")
    keys = fill_up(client, bytes(10_000))
    write = LargeWrite("tiny keys", "{new}", 8 * MIB, 0)  # its items alone take 3.2 MiB
    client.delete(*keys[:400])
    with refused():
        client.execute_command(*write.store())
    assert client.dbsize() == len(keys) - 400 and client.delete(*keys[400:700]) == 300
    client.execute_command(*write.store())
    assert is_whole(client, write)


def test_a_write_that_cannot_fit_evicts_no_large_value(machine):
    _, client = start(machine, "off", "--eviction=volatile")
    keys = fill_up(client, bytes(10_000))
    client.delete(*keys[:500])
    assert client.set("small", bytes(2 * MIB), ex=999)
    with refused():
        client.set("large", bytes(15 * MIB), ex=999)
    assert client.exists("small", "large") == 1


@pytest.mark.parametrize("policy", ["all", pytest.param("volatile", marks=pytest.mark.long)])
def test_a_start_with_half_the_memory_keeps_the_large_values_that_fit(machine, policy):
    node, client = start(machine, "batch", QUICK, "--memory=128M", f"--eviction={policy}")
    writes = [LargeWrite(kind, f"{{{i}}}", 2 * MIB) for i, kind in enumerate(["string", "list", "hash"] * 15)]
    for write in writes:
        client.execute_command(*write.store())
    fill_with_old(client, 1500, 10_000)
    assert client.save() and all(client.persist(write.key) for write in writes[:6])
    # 21 values fit. Under `volatile` the load keeps all 45, so evictions leave scattered blocks. The shard tolerates a
    # sixteenth of those, a hurried defragmentation evicts some more (defrag.h), and the write needs twice its size.
    least = 20 if policy == "all" else 16
    for _ in range(2):
        stop(node)
        node, client = start(machine, "batch", QUICK, f"--eviction={policy}")
        assert client.set("new", bytes(2 * MIB), ex=999)
        wait_for(lambda: client.info()["used_memory"] <= 64 * MIB, 30, "a node within its budget")
        counts = [client.execute_command(*write.measure()) / write.count for write in writes]
        assert set(counts) == {0, 1} and sum(counts) >= least and (policy == "all" or all(counts[:6]))


def test_a_running_node_shrinks_below_its_large_values_with_an_expiry(machine):
    _, client = start(machine, "off", "--eviction=volatile")
    assert all(client.set(i, bytes(2 * MIB), ex=999 if i else None) for i in range(24))
    assert client.config_set("maxmemory", 32 * MIB)
    wait_for(lambda: client.info()["used_memory"] <= 32 * MIB, 30, "a node within its budget")
    assert client.dbsize() >= 10 and client.exists(0) and client.set("new", bytes(2 * MIB))


def test_a_start_that_the_kernel_would_end_says_why(machine, limited):
    node, client = start(machine, "batch", QUICK, "--memory=160M", "--eviction=none")
    for i in range(12):
        client.set(i, bytes(10 * MIB))
    assert client.save()
    stop(node)
    options = ("--persistence.mode=batch", "--eviction=none")
    assert "machine or container" in machine.start(*options, wrap=limited(90)).refused()
    assert "raise `memory`" in launch(machine, "batch", "--eviction=none").refused()
