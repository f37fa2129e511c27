"""The version that the programs report, and the files that earlier releases wrote."""
import json
import re
import shutil
import subprocess
import tarfile
import time
from pathlib import Path

import pytest

import local
from rack import ROOT, wait_for
from test_cluster_persistence import PATIENCE, Cluster
from test_collections import run
from test_one_leader import OneLeader
from test_persistence import start, stop

SAMPLES = Path(ROOT, "tests/released")
KEY_COUNTS = {"72ea2e8": 308, "55b20bd": 316, "b9634ef2": 321, "d9c2079c": 325}
WITH_TYPES_OF_0_3 = "b9634ef2", "d9c2079c"


@pytest.fixture(scope="module")
def samples(tmp_path_factory):
    """The folder of each release. The logs of 0.4.0 take 44 MB, so its files are packed."""
    unpacked = tmp_path_factory.mktemp("d9c2079c")
    with tarfile.open(SAMPLES / "d9c2079c.tar.xz") as archive:
        archive.extractall(unpacked)
    return {release: SAMPLES / release for release in KEY_COUNTS} | {"d9c2079c": unpacked}


def version_of(program):
    said = subprocess.run([f"{local.BUILD}/{program}", "--version"], text=True, capture_output=True, check=True).stdout
    return re.fullmatch(rf"{program} (\d+\.\d+\.\d+) \(([0-9a-f]{{8,}}(?:-modified)?|unknown)\)\n", said).groups()


def test_the_version_and_the_commit_are_shown(machine):
    version, commit = version_of("slipringd")
    node, _ = start(machine, "off")
    assert f"slipringd {version} ({commit}) starting" in node.log()
    assert f"\nversion            {version} ({commit})\n" in machine.cli("status").stdout
    status = json.loads(machine.cli("status", "--json").stdout)
    assert (status["version"], status["commit"]) == (version, commit)
    if Path(ROOT, ".git").exists() and commit != "unknown":
        subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit.removesuffix("-modified")], check=True)


def test_all_parts_have_the_same_version():
    version = version_of("slipring")[0]
    major, minor, _ = version.split(".")
    for path, text in {"lib/client/slipring.h": f"_MAJOR {major}\n#define SLIPRING_VERSION_MINOR {minor}\n",
                       "lib/client/python/slipring/_library.py": f"VERSION_MINOR = {major}, {minor}\n",
                       "scripts/container/chart/Chart.yaml": f"\nversion: {version}\nappVersion: {version}\n"}.items():
        assert text in Path(ROOT, path).read_text(), path


def check_collections_and_databases(client):
    for size, count in ("small", 5), ("large", 1500):
        assert client.hgetall(f"hash:{size}") == {b"field%d" % i: b"%d" % i for i in range(count)}
        assert client.smembers(f"set:{size}") == {b"member%d" % i for i in range(count)}
        assert client.zrange(f"zset:{size}", 0, -1, withscores=True) == [(b"member%d" % i, i / 2) for i in range(count)]
        assert client.lrange(f"list:{size}", 0, -1) == [b"element%d" % i for i in range(count)]
    assert time.gmtime(client.execute_command("EXPIRETIME", "hash:large")).tm_year == 2100
    assert client.pipeline(transaction=False).select(3).get("key:0").dbsize().select(0).execute()[1:3] == [b"third", 1]


def check_types_of_0_3(client):
    assert [entry[0] for entry in client.xrange("stream")] == [b"%d-1" % i for i in range(1, 201)]
    assert [entry["message_id"] for entry in client.xpending_range("stream", "group", "-", "+", 99)] == \
        [b"%d-1" % i for i in range(2, 11)]
    assert time.gmtime(client.execute_command("HEXPIRETIME", "dated", "FIELDS", 1, "goes")[0]).tm_year == 2100
    assert client.hgetall("dated") == {b"stays": b"1", b"goes": b"2"}
    assert client.pfcount("counted") == 20 and client.hget("patched", "field7") == b"50"


def check_large_string(client):
    assert client.get("string:large") == b"start".ljust(2_000_000, b"\0") + b"end"


def check_types_of_0_4(client):
    large = [client.lrange("job:large", 0, -1), client.hvals("element:large"), client.zrange("member:large", 0, -1)]
    assert [max(map(len, elements)) for elements in large] == [1_200_000] * 3 and client.exists("")


def check_keys(client, release):
    assert client.mget("deleted", *(f"key:{i}" for i in range(300))) == [None, b"newer", *[b"value"] * 299]
    assert client.dbsize() == KEY_COUNTS[release]
    if release != "72ea2e8":
        check_collections_and_databases(client)
    if release in WITH_TYPES_OF_0_3:
        check_types_of_0_3(client)
        check_large_string(client)
    if release == "d9c2079c":
        check_types_of_0_4(client)


def check_export(machine, folder):
    def items(text):
        return {line["key"]: (line.get("value"), line.get("value_base64"), line.get("flags"), "ttl_ms" in line)
                for line in map(json.loads, text.splitlines()) if line["key"] != "dated"}  # its fields have no order
    written = items((folder / "export.jsonl").read_text())
    keys = Path(machine.dir, "keys")
    keys.write_text("".join(f"{key}\n" for key in written))
    assert items(machine.cli("export", keys).stdout) == written


@pytest.mark.parametrize("release", KEY_COUNTS)
def test_a_single_node_opens_whole(machine, samples, release):
    shutil.copytree(samples[release] / "single", machine.dir, dirs_exist_ok=True)
    for _ in range(2):
        node, client = start(machine, "batch")
        check_keys(client, release)
        check_export(machine, samples[release])
        stop(node)


@pytest.mark.parametrize("release", KEY_COUNTS)
def test_a_backup_is_restored_whole(machine, samples, release):
    _, client = start(machine, "off")
    run(machine, "restore", shutil.copy(samples[release] / "cache.backup", machine.dir))
    check_keys(client, release)
    check_export(machine, samples[release])


@pytest.mark.parametrize("is_one_missing", [False, True])
@pytest.mark.parametrize("release, kind",
                         [*((release, "cluster") for release in KEY_COUNTS), ("d9c2079c", "one-leader")])
def test_a_cluster_opens_whole(machine, samples, release, kind, is_one_missing):
    for folder in (samples[release] / kind).glob("n?") if release == "d9c2079c" else [samples[release]]:
        shutil.copytree(folder, machine.dir, dirs_exist_ok=True)
    cluster = OneLeader(machine) if kind == "one-leader" else Cluster(machine)
    if is_one_missing:
        cluster.settings["persistence.recovery-wait"] = "1s"
    cluster.start(1, 3)
    if is_one_missing:
        cluster.retry(lambda client: check_keys(client, release))
    cluster.start(2)
    cluster.settle()
    cluster.retry(lambda client: check_keys(client, release), node=2)
    assert cluster.ask("XADD", "new", "1-1", "f", "v") and cluster.ask("COPY", "key:0", "key:0", "DB", 1)
    wait_for(lambda: cluster.status()["min_feature_level"] == cluster.status()["node_feature_level"], PATIENCE,
             "the minimum level")


@pytest.mark.parametrize("release", WITH_TYPES_OF_0_3)
def test_an_export_is_imported_whole(machine, samples, release):
    _, client = start(machine, "off")
    run(machine, "import", samples[release] / "export.jsonl")
    check_types_of_0_3(client)
    check_export(machine, samples[release])
