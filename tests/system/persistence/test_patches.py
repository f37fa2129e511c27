"""Updates of collections that are replicated and logged as patches, on real nodes."""
import collections
import json
import random
import shutil
import time

import pytest

from rack import ROOT, wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_large_collections import TYPES, contents
from test_persistence import data, fill, flip_bit, launch, segments, start, stop
from test_pubsub import metrics_of

SAMPLES = f"{ROOT}/tests/released/patches-1"
TWO = ("--workers", 2, "--float-lcores")


class Model:
    """A collection of each type and size under each hash tag, flat and in pages. Members have unequal lengths.

    The sample files hold what it writes, so its commands must not change."""

    def __init__(self, client, tags=1, sizes=(100, 3000)):
        self.client, self.chance = client, random.Random(1)
        self.keys = {f"{{{tag}}}{kind}{size}": (kind, size) for tag in range(tags) for kind in TYPES for size in sizes}
        self.values = {key: {"set": set(), "list": []}.get(kind, {}) for key, (kind, _) in self.keys.items()}
        self.run([["DEL", key] for key in self.keys] +
                 [self.add(key, number) for key, (_, size) in self.keys.items() for number in range(size)])

    def run(self, commands, is_atomic=False):
        pipeline = self.client.pipeline(transaction=is_atomic)
        for command in commands:
            pipeline.execute_command(*command)
        pipeline.execute()

    def add(self, key, number):
        kind, value, name = self.keys[key][0], self.values[key], b"member:%d" % (number * 7919)
        if kind == "set":
            value.add(name)
            return ["SADD", key, name]
        if kind == "list":
            value.insert(0, name)
            return ["LPUSH", key, name]
        value[name] = self.chance.randrange(10**6)
        return ["HSET", key, name, value[name]] if kind == "hash" else ["ZADD", key, value[name], name]

    def change(self, key):
        (kind, size), value = self.keys[key], self.values[key]
        number = self.chance.randrange(size)
        if kind == "list" and len(value) > size:
            value.pop()
            return ["RPOP", key]
        if kind == "set" and (name := b"member:%d" % (number * 7919)) in value:
            value.remove(name)
            return ["SREM", key, name]
        return self.add(key, number)

    def update(self, count, keys=None, is_atomic=False):
        for _ in range(count // 10):
            self.run([self.change(self.chance.choice(list(keys or self.keys))) for _ in range(10)], is_atomic)
        return self

    def expected(self, key):
        kind, value = self.keys[key][0], self.values[key]
        if kind == "zset":
            return sorted(value.items(), key=lambda pair: pair[::-1])
        return {name: b"%d" % number for name, number in value.items()} if kind == "hash" else value

    def check(self, client):
        assert not [key for key, (kind, _) in self.keys.items() if contents(client, kind, key) != self.expected(key)]


def total(cluster, name, *nodes):
    return sum(metrics_of(cluster.cli("metrics", node=n).stdout)[f"{name}_total"] for n in nodes or ALL)


def kinds(machine):
    return collections.Counter(json.loads(line)["kind"] for line in data(machine, "dump", "--json").stdout.splitlines())


def found(machine, **settings):
    cluster = Cluster(machine)
    cluster.settings.update({"workers": 2, "cluster.lease-time": "500ms", "cluster.gossip-interval": "300ms",
                             **settings})
    cluster.start(*ALL)
    cluster.settle()
    return cluster


@pytest.mark.long
def test_a_replica_and_its_log_get_only_the_change(machine):
    def costs(key):
        """Bytes for each update and node, received and logged. A busy machine adds retransmissions."""
        names = {"copies_bytes_in": 2, "persistence_written_bytes": 3}
        before = [total(cluster, name) for name in names]
        cluster.retry(lambda _: model.run([model.change(key) for _ in range(500)]))
        time.sleep(0.3)  # the core publishes its counters from time to time
        return [(total(cluster, name) - count) / names[name] / 500 for name, count in zip(names, before)]

    cluster = found(machine)
    model = cluster.retry(Model)
    for key in model.keys:
        assert any(all(10 < cost < (1200 if "zset" in key else 500) for cost in costs(key)) for _ in range(10)), key


@pytest.mark.long
@pytest.mark.parametrize("eviction", ["none", "all", "volatile"])
def test_patched_values_survive_failovers_a_paused_resync_and_a_kill_of_all(machine, eviction):
    def write(client):
        model = Model(client, tags=3, sizes=(100, 1000)).update(1000)
        for key in list(model.keys)[::3]:
            client.expire(key, 100000)
        return model.update(300, list(model.keys)[:8], is_atomic=True).update(500)

    cluster = found(machine, eviction=eviction, **{"persistence.checkpoint-size": "1M"})
    for node in 1, 2:
        model = cluster.retry(write, node=3)
        cluster.nodes[node].kill()
        cluster.retry(model.check, node=3)
        assert cluster.cli("pause", node=3).returncode == 0
        cluster.start(node)
        model = cluster.retry(write, node=3)
        assert cluster.cli("resume", node=3).returncode == 0
        cluster.settle()
        cluster.retry(model.check, node=node)
    model = cluster.retry(write, node=2)
    assert total(cluster, "copies_patches_in") > 1000
    assert total(cluster, "copies_patches_missed") == total(cluster, "copies_differences") == 0
    cluster.kill()
    cluster.start(*ALL)
    cluster.retry(model.check)


@pytest.mark.long
def test_a_replica_that_has_evicted_a_key_gets_it_again(machine):
    def update():
        """Returns how many patches the small node has got, and how many of them it has missed."""
        names = ("copies_patches_in", "copies_patches_missed")
        before = [total(cluster, name, 3) for name in names]
        for key in kept:
            cluster.ask("HSET", key, "field0", random.random())
        time.sleep(0.5)
        return [total(cluster, name, 3) - count for name, count in zip(names, before)]

    cluster = Cluster(machine)
    cluster.settings.update({"persistence.mode": "off", "cluster.lease-time": "500ms",
                             "cluster.gossip-interval": "500ms", "eviction": "all"})
    cluster.start(1, 2, options=("--memory", "256M"))
    cluster.start(3, options=("--memory", "32M"))
    cluster.settle()
    for key in range(40):
        cluster.ask("HSET", key, *(word for i in range(60) for word in (f"field{i}", i)))
    cluster.retry(lambda client: fill(client, 8000, bytes(8000)))
    kept = [key for key in range(40) if cluster.ask("EXISTS", key)]  # the large nodes lead these
    wait_for(lambda: update()[1] > 0, PATIENCE, "a miss")
    wait_for(lambda: (counts := update())[0] > 0 and counts[1] == 0, PATIENCE, "patches that all fit")
    assert total(cluster, "copies_patches_resent", 1, 2) > 0 and all(cluster.ask("HLEN", key) == 60 for key in kept)


@pytest.mark.parametrize("mode", ["batch", "snapshot"])
def test_an_earlier_directory_gets_patches(machine, mode):
    shutil.copytree(f"{ROOT}/tests/released/log-1/n1.data", f"{machine.dir}/n1.data")
    node, client = start(machine, mode, *TWO, "--eviction", "none")
    model = Model(client).update(500)
    client.bgsave()
    model.update(2000)
    node.kill() if mode == "batch" else stop(node)
    node, client = start(machine, mode, "--eviction", "none")
    model.check(client)
    stop(node)
    assert mode == "snapshot" or kinds(machine)["patch"] > 100
    assert data(machine, "verify").returncode == 0


def test_an_update_does_not_depend_on_a_value_that_expires_or_is_flushed(machine):
    node, client = start(machine, "batch", "--eviction", "none")
    fields = {b"field%d" % i: b"value" for i in range(50)}
    client.hset("flushed", mapping=fields)
    client.flushall()
    for key in "flushed", "persisted":
        client.hset(key, mapping=fields)
    assert client.pipeline().pexpire("persisted", 2000).hset("persisted", "a", 1).execute()
    client.pipeline().persist("persisted").hset("persisted", "a", 2).hset("flushed", "a", 2).execute()
    node.kill()
    time.sleep(2)
    _, client = start(machine, "batch", "--eviction", "none")
    assert client.hgetall("flushed") == client.hgetall("persisted") == {**fields, b"a": b"2"}


def test_a_repair_drops_the_keys_whose_bases_it_cuts_off(machine):
    options = ("--eviction", "none")
    node, client = start(machine, "batch", *options)
    model = Model(client, sizes=(100,))
    client.set("middle", 1)
    model.update(100)
    client.set("last", 1)
    stop(node)
    flip_bit(segments(machine)[0])
    assert data(machine, "repair", "--yes").returncode == 0
    with open(f"{machine.dir}/n1.data/manifest", "rb") as file:
        repaired = file.read()
    for _ in range(2):  # a start keeps the manifest's flag
        node, client = start(machine, "batch", *options)
        kept = [key for key in model.keys if client.exists(key)]  # an update that saves little is logged whole
        assert len(kept) < len(model.keys) and client.exists("last") and not client.exists("middle")
        assert all(contents(client, model.keys[key][0], key) == model.expected(key) for key in kept)
        stop(node)
    node, client = start(machine, "batch", *options)
    client.save()
    stop(node)
    with open(f"{machine.dir}/n1.data/manifest", "rb") as file:
        assert (repaired[14], file.read()[14]) == (4, 1)


def test_a_log_that_lacks_a_base_is_refused_while_the_key_is_protected(machine):
    shutil.copytree(f"{SAMPLES}/without-base.data", f"{machine.dir}/n1.data")
    verified = data(machine, "verify")
    assert verified.returncode == 1 and "previous value is not in the log" in verified.stderr
    message = launch(machine, "batch", "--eviction", "none").refused()
    assert "the log is damaged" in message and "eviction: all" in message
    node, client = start(machine, "batch", "--eviction", "all")
    assert client.keys() == [b"last"] and client.save()
    stop(node)
    assert data(machine, "verify").returncode == 0
    start(machine, "batch", "--eviction", "none")


class Recording:
    """Takes the commands of a model that only computes its values."""

    def pipeline(self, transaction):
        return self

    def execute_command(self, *command):
        pass

    def execute(self):
        pass


def test_the_files_with_patches_are_loaded(machine):
    shutil.copytree(f"{SAMPLES}/n1.data", f"{machine.dir}/n1.data")
    assert kinds(machine)["patch"] > 100
    _, client = start(machine, "batch", "--eviction", "none")
    Model(Recording(), sizes=(20, 300)).update(100).check(client)
