"""Release 0.2.0 refuses data that it would misread. `make drill-upgrade` builds it, and runs these tests."""
import json
import os
import shutil
import time

import pytest

import local
from test_cluster_persistence import Cluster
from test_collections import run
from test_large_strings import SAMPLES as STRINGS
from test_passwords import secret
from test_patches import SAMPLES as PATCHES
from test_patches import Model, total
from test_persistence import launch, start, stop
from test_sealed import KEY, cache_of, slipring
from test_stream_type import SAMPLES

BEFORE = os.environ.get("SLIPRING_BEFORE")
pytestmark = pytest.mark.skipif(not BEFORE, reason="needs the programs of an earlier release: make drill-upgrade")


def test_a_log_with_streams_is_refused(machine, monkeypatch):
    node, _ = start(machine, "batch")
    run(machine, "import", f"{SAMPLES}/export.jsonl")  # these have no pages yet
    stop(node)
    monkeypatch.setattr(local, "BUILD", BEFORE)
    assert "a later release" in launch(machine, "batch").refused()
    shutil.rmtree(f"{machine.dir}/n1.data")
    shutil.copytree(f"{SAMPLES}/n1.data", f"{machine.dir}/n1.data")
    assert "a later release" in launch(machine, "batch").refused()


def test_an_archive_and_an_export_with_streams_are_refused(machine, monkeypatch):
    monkeypatch.setattr(local, "BUILD", BEFORE)
    _, client = start(machine, "off")
    assert "later release" in machine.cli("restore", f"{SAMPLES}/cache.backup").stderr
    assert '"type" is not one of' in machine.cli("import", f"{SAMPLES}/export.jsonl").stderr
    assert client.dbsize() == 0


def test_a_cluster_with_such_a_member_refuses_streams(machine, monkeypatch):
    cluster = Cluster(machine)
    cluster.start(1, 2)
    with monkeypatch.context() as earlier:
        earlier.setattr(local, "BUILD", BEFORE)
        cluster.start(3)
    cluster.settle()
    cluster.await_error("needs feature level 9", "XADD", "stream", "*", "f", "v")
    with open(f"{SAMPLES}/export.jsonl") as sample:
        line = json.loads(sample.readline())
    results = [cluster.machine.cli("import", "-", input=json.dumps({**line, "key": f"key{i}"})) for i in range(40)]
    assert all(result.returncode == 0 or "cannot store streams" in result.stderr for result in results)
    # The earlier release cannot refuse the keys that it leads. They must not keep it from getting its copies again.
    stored = sum(result.returncode == 0 for result in results)
    cluster.nodes[3].kill()
    shutil.rmtree(f"{machine.dir}/n3.data")
    with monkeypatch.context() as earlier:
        earlier.setattr(local, "BUILD", BEFORE)
        cluster.start(3)
    cluster.settle()
    assert 0 < stored == cluster.ask("DBSIZE") < len(results)


def test_a_log_and_an_archive_with_large_strings_are_refused(machine, monkeypatch):
    monkeypatch.setattr(local, "BUILD", BEFORE)
    node, client = start(machine, "off")
    assert "later release" in machine.cli("restore", f"{STRINGS}/cache.backup").stderr
    assert client.dbsize() == 0
    stop(node)
    shutil.copytree(f"{STRINGS}/n1.data", f"{machine.dir}/n1.data", dirs_exist_ok=True)
    assert "a later release" in launch(machine, "batch").refused()


def test_a_cluster_with_such_a_member_refuses_large_strings(machine, monkeypatch):
    cluster = Cluster(machine)
    cluster.start(1, 2)
    with monkeypatch.context() as earlier:
        earlier.setattr(local, "BUILD", BEFORE)
        cluster.start(3)
    cluster.settle()
    for key in range(10):  # some are led by the earlier release
        cluster.ask("SET", key, b"x" * (1 << 20))
        cluster.await_error("exceeds maximum allowed size", "APPEND", key, "x")
        cluster.await_error("exceeds maximum allowed size", "SETRANGE", key, 1 << 20, "x")
        cluster.await_error("1 MiB", "SETBIT", key, 8 << 20, 1)
        assert cluster.ask("STRLEN", key) == 1 << 20
        cluster.await_error("set cluster.min_feature_level to 9", "SET", key, b"x" * (2 << 20))


def test_its_library_signs_and_todays_command_line_seals_where_it_can(machine, monkeypatch, tmp_path):
    key = secret(tmp_path / "key", KEY.hex())
    cluster = Cluster(machine)
    cluster.start(1, 2, options=(f"--native.shared-key-file={key}", "--auth.open=resp"))
    with monkeypatch.context() as earlier:
        earlier.setattr(local, "BUILD", BEFORE)
        cluster.start(3, options=(f"--native.shared-key-file={key}",))
    cluster.settle()
    items = {f"key{i}": os.urandom(100 * i) for i in range(40)}
    with cache_of(machine.address) as cache:  # the others pass on what is for the earlier node
        cache.mset(items)
        assert cache.mget(items) == items
    with slipring.Cache(machine.address, 7413, key=KEY, timeout=20) as cache:
        with pytest.warns(RuntimeWarning, match="not encrypted"):
            cache.set("signed", "v")
        assert cache.mget(items) == items
    with cache_of(machine.address, port=7413, timeout=0.5) as cache, pytest.raises(slipring.Refused, match="sealed"):
        cache.get("signed")
    done = cluster.cli("-K", key, "set", "k", "v", node=3)
    assert done.returncode == 0 and "not encrypted" in done.stderr
    monkeypatch.setattr(local, "BUILD", BEFORE)
    assert cluster.cli("-K", key, "get", "k").stdout == "v"


def test_a_log_with_patches_is_refused_and_a_directory_of_that_release_gets_none(machine, monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(local, "BUILD", BEFORE)
        stop(launch(machine, "batch").ready())
    node, client = start(machine, "batch")
    model = Model(client).update(300)
    stop(node)
    monkeypatch.setattr(local, "BUILD", BEFORE)
    node, client = start(machine, "batch")
    model.check(client)
    stop(node)
    shutil.rmtree(f"{machine.dir}/n1.data")
    shutil.copytree(f"{PATCHES}/n1.data", f"{machine.dir}/n1.data")
    assert "a later release" in launch(machine, "batch").refused()


@pytest.mark.parametrize("mode", ["off", "batch"])
def test_such_a_member_gets_whole_values_and_can_take_over(machine, monkeypatch, mode):
    cluster = Cluster(machine)
    cluster.settings["persistence.mode"] = mode
    cluster.start(1, 2)
    with monkeypatch.context() as earlier:
        earlier.setattr(local, "BUILD", BEFORE)
        cluster.start(3)
    cluster.settle()
    model = cluster.retry(lambda client: Model(client, tags=12, sizes=(60,)).update(1000))
    time.sleep(0.5)  # the core publishes its counters every 100 ms
    assert (total(cluster, "copies_patches_in", 1, 2) > 0) == (mode == "off")  # a log needs the minimum level
    for node in 1, 2:
        cluster.nodes[node].kill()
        cluster.retry(model.check, node=3)
        cluster.start(node)
        cluster.settle()
