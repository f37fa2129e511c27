"""`slipring import` and `export --rdb` exit with 0 only if they have done their whole job."""
import json
import os
import pathlib
import subprocess

import pytest
import redis

import local
from rack import wait_for
from redis_peers import Peer, run_all

KEYS = [f"key{i}" for i in range(600)]


def start(machine, *options):
    machine.start(*options).ready()
    return redis.Redis(machine.address)


def write_lines(machine, keys=KEYS, value="old", **more):
    path = pathlib.Path(machine.dir, "keys.jsonl")
    path.write_text("".join(json.dumps({"key": key, "value": value, **more}) + "\n" for key in keys))
    return path


def write_rdb(machine, keys=KEYS, value="old"):
    source = Peer(machine, "valkey")
    run_all(source.link, [["SET", key, value] for key in keys])
    return source.save()


@pytest.mark.parametrize("write, database", [(write_lines, 0), (write_rdb, 0),
                                             (lambda machine: write_lines(machine, database=3), 3)])
def test_live_keys_stay_and_fail_the_import_unless_an_option_says_otherwise(machine, write, database):
    start(machine)
    path, client = write(machine), redis.Redis(machine.address, db=database)
    client.mset(dict.fromkeys(KEYS[::3], "live"))
    result = machine.cli("import", path)
    assert (result.returncode, result.stdout) == (1, "400 stored, 200 already existed\n"), result
    assert "200 keys exist already" in result.stderr and client.mget(KEYS) == [b"live", b"old", b"old"] * 200
    assert machine.cli("import", "--add", path).returncode == 0 and client.get("key0") == b"live"
    assert machine.cli("import", "--add", "--overwrite", path).returncode == 2
    assert machine.cli("import", "--overwrite", path).returncode == 0 and client.mget(KEYS) == [b"old"] * 600


def test_a_live_collection_is_not_replaced_by_that_of_an_rdb_file(machine):
    client, source = start(machine), Peer(machine, "valkey")
    run_all(source.link, [["RPUSH", "small", "old"], ["RPUSH", "large", *[os.urandom(1000) for _ in range(3000)]]])
    assert client.rpush("small", "live") and client.rpush("large", "live")
    result = machine.cli("import", source.save())
    assert result.returncode == 1 and "2 keys exist already" in result.stderr, result
    assert client.lrange("small", 0, -1) == client.lrange("large", 0, -1) == [b"live"]


@pytest.mark.parametrize("database", [0, 3])
def test_an_import_resumes_over_the_lines_that_it_has_stored_but_not_over_live_keys(machine, database):
    start(machine)
    path, client = write_lines(machine, database=database), redis.Redis(machine.address, db=database)
    client.mset(dict.fromkeys(KEYS[:400], "old"))
    result = machine.cli("import", "--from", 301, path)
    assert (result.returncode, result.stdout) == (0, "300 stored\n") and client.mget(KEYS) == [b"old"] * 600, result
    client.set(KEYS[-1], "live")
    assert machine.cli("import", "--from", 301, path).returncode == 1 and client.get(KEYS[-1]) == b"live"


@pytest.mark.parametrize("write", [write_lines, write_rdb])
def test_evictions_fail_the_import(machine, write):
    client = start(machine, "--memory=16M")
    result = machine.cli("import", write(machine, [f"key{i}" for i in range(30_000)], "x" * 1000))
    assert result.returncode != 0 and client.dbsize() < 30_000, result
    assert int(result.stderr.split("evicted ")[1].split()[0].rstrip(".")) > 10_000


def test_evictions_at_a_node_that_was_not_asked_fail_the_import(machine):
    flags = ("--join", machine.address, "--resp.cluster=off")
    client = start(machine, *flags, "--memory=256M")
    start(machine, *flags, "--port-offset=1", "--memory=24M")
    wait_for(lambda: machine.cli("-H", "n2", "status", "--wait").returncode == 0 and all(
        member["slots_in_sync"] > 0
        for member in json.loads(machine.cli("-H", "n2", "ring", "--json").stdout)["members"]
    ) and client.info("peers"), 60, "both nodes")
    result = machine.cli("-H", "n1", "import", write_rdb(machine, [f"key{i}" for i in range(60_000)], "x" * 1000))
    assert result.returncode == 4 and "has evicted" in result.stderr and client.info()["evicted_keys"] == 0, result


@pytest.mark.parametrize("write", [write_lines, write_rdb])
def test_a_restart_of_the_node_fails_the_import(machine, write):
    keys = [f"key{i}" for i in range(40_000)]
    data, client = pathlib.Path(write(machine, keys, "x" * 15)).read_bytes(), start(machine)
    with subprocess.Popen([f"{local.BUILD}/slipring", "import", "-"], stdin=subprocess.PIPE, stderr=subprocess.PIPE,
                          env={**os.environ, "SLIPRING_RUN_DIR": machine.dir}) as process:
        process.stdin.write(data[:-100])
        process.stdin.flush()
        wait_for(lambda: client.dbsize() > 30_000, 30, "the first keys")
        machine.nodes[-1].kill()
        client = start(machine)
        said = process.communicate(data[-100:], timeout=90)[1].decode()
    assert process.returncode != 0 and client.dbsize() < len(keys), said


def test_a_restricted_user_exports_a_part_only_by_asking_for_it(machine):
    users = pathlib.Path(machine.dir, "users")
    users.touch(0o600)
    users.write_text("user admin on >a ~* &* +@all\nuser shop on >b ~shop:* +@all\n")
    machine.start("--auth.users-file", users).ready()
    redis.Redis(machine.address, username="admin", password="a").mset({"shop:cart": 1, "other": 2})
    path = pathlib.Path(machine.dir, "out.rdb")

    def export(login, *options):
        return machine.cli("export", "--rdb", "--node", f"redis://{login}@{machine.address}", *options, path)

    result = export("shop:b")
    assert result.returncode == 4 and "--own-keys" in result.stderr and not path.exists(), result
    assert export("shop:b", "--own-keys").stdout.startswith("1 exported")
    assert export("admin:a").stdout.startswith("2 exported")


def test_output_that_cannot_be_written_fails_the_command(machine):
    start(machine).mset({f"{i:0200}": 1 for i in range(1000)})
    with open("/dev/full", "w") as full:
        result = subprocess.run([f"{local.BUILD}/slipring", "keys"], stdout=full, stderr=subprocess.PIPE, timeout=60,
                                env={**os.environ, "SLIPRING_RUN_DIR": machine.dir})
    assert result.returncode == 4 and b"cannot write the output" in result.stderr
