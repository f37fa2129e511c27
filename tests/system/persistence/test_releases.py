"""The version that the programs report, and the files that earlier releases wrote."""
import json
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest

import local
from rack import ROOT
from test_cluster_persistence import ALL, Cluster
from test_collections import run
from test_persistence import start, stop

SAMPLES = Path(ROOT, "tests/released")
KEY_COUNTS = {"72ea2e8": 308, "55b20bd": 316, "b9634ef2": 321}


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


def check_sample_keys(machine, client, release):
    assert client.mget("deleted", *(f"key:{i}" for i in range(300))) == [None, b"newer", *[b"value"] * 299]
    assert client.dbsize() == KEY_COUNTS[release]
    if release != "72ea2e8":
        check_collections_and_databases(client)
    if release == "b9634ef2":
        check_types_of_0_3(client)
        check_large_string(client)
    check_export(machine, release)


def check_export(machine, release):
    def items(text):
        return {line["key"]: (line.get("value"), line.get("value_base64"), line.get("flags"), "ttl_ms" in line)
                for line in map(json.loads, text.splitlines()) if line["key"] != "dated"}  # its fields have no order
    written = items((SAMPLES / release / "export.jsonl").read_text())
    keys = Path(machine.dir, "keys")
    keys.write_text("".join(f"{key}\n" for key in written))
    assert items(machine.cli("export", keys).stdout) == written


@pytest.mark.parametrize("release", KEY_COUNTS)
def test_a_single_node_opens_whole(machine, release):
    shutil.copytree(SAMPLES / release / "single", machine.dir, dirs_exist_ok=True)
    for _ in range(2):
        node, client = start(machine, "batch")
        check_sample_keys(machine, client, release)
        stop(node)


@pytest.mark.parametrize("release", KEY_COUNTS)
def test_a_backup_is_restored_whole(machine, release):
    _, client = start(machine, "off")
    run(machine, "restore", shutil.copy(SAMPLES / release / "cache.backup", machine.dir))
    check_sample_keys(machine, client, release)


@pytest.mark.parametrize("release", ["55b20bd", "b9634ef2"])
def test_a_cluster_opens_whole(machine, release):
    shutil.copytree(SAMPLES / release, machine.dir, dirs_exist_ok=True)
    cluster = Cluster(machine)
    cluster.start(*ALL)
    cluster.settle()
    assert cluster.ask("MGET", "deleted", *(f"key:{i}" for i in range(300))) == [None, b"newer", *[b"value"] * 299]
    assert cluster.ask("DBSIZE") == KEY_COUNTS[release]
    cluster.retry(check_collections_and_databases)
    if release == "b9634ef2":
        cluster.retry(check_types_of_0_3)
        cluster.retry(check_large_string)


def test_an_export_of_0_3_is_imported_whole(machine):
    _, client = start(machine, "off")
    run(machine, "import", SAMPLES / "b9634ef2/export.jsonl")
    check_types_of_0_3(client)
    check_export(machine, "b9634ef2")
