"""A single node with persistence.mode, as real processes: restarts, crashes, bad disks, and `slipring data`."""
import contextlib
import fcntl
import glob
import json
import os
import random
import shutil
import socket
import struct
import subprocess
import threading
import time

import pytest
import redis

from rack import ROOT, need_root, wait_for

MIB = 1 << 20
EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2


def launch(machine, mode, *arguments):
    return machine.start("--persistence.mode", mode, *arguments)


def start(machine, mode, *arguments):
    return launch(machine, mode, *arguments).ready(), connect(machine)


def connect(machine):
    return redis.Redis(machine.address, socket_timeout=60)


def stop(node, status=0):
    node.process.terminate()
    assert node.process.wait(60) == status, node.log()


def fill(client, count, value=b"v", prefix="key"):
    for first in range(0, count, 500):
        client.mset({f"{prefix}{i}": value for i in range(first, min(first + 500, count))})


def data(machine, action, *options):
    return machine.cli("data", action, f"{machine.dir}/n1.data", *options)


def segments(machine):
    return sorted(glob.glob(f"{machine.dir}/n1.data/*.log"))


def memcached(machine, line, lines=1):
    with machine.connect(11211) as sock, sock.makefile("rb") as replies:
        sock.sendall(line)
        return b"".join(replies.readline() for _ in range(lines))


@pytest.mark.parametrize("mode", ["snapshot", "batch", "always"])
def test_a_restart_with_other_workers_keeps_every_kind_of_item(machine, mode):
    node, client = start(machine, mode, "--workers", 2, "--float-lcores")
    large = random.randbytes(MIB)
    client.set("flushed", 1)
    client.flushall()
    fill(client, 3000)
    client.set("large", large)
    client.set("k" * 2000, "long key")
    client.set("expiring", 1, ex=1000)
    client.hset("hash", mapping={"a": 1, "b": 2})
    client.delete("key7")
    assert memcached(machine, b"set flagged 77 0 2\r\nhi\r\n") == b"STORED\r\n"
    item = memcached(machine, b"gets flagged\r\n", 3)
    client.close()
    stop(node)
    assert json.loads(data(machine, "verify", "--json").stdout)["state"] == "stopped"

    node, client = start(machine, mode, "--workers", 3, "--float-lcores")
    assert client.dbsize() == len(client.keys()) == 3000 - 1 + 5
    assert client.mget("flushed", "key7", "key8", "large", "k" * 2000) == [None, None, b"v", large, b"long key"]
    assert client.hgetall("hash") == {b"a": b"1", b"b": b"2"} and 900 < client.ttl("expiring") <= 1000
    assert memcached(machine, b"gets flagged\r\n", 3) == item
    assert "did not stop cleanly" not in node.log()


@pytest.mark.parametrize("mode", [pytest.param("snapshot", marks=pytest.mark.long), "batch"])
def test_a_checkpoint_after_native_writes_can_be_loaded(machine, mode):
    """The node remembers the result of each, and a resync would carry those along with the items."""
    node, client = start(machine, mode)
    for i in range(60):
        assert machine.cli("-H", machine.address, "set", f"key{i}", i).returncode == 0
    client.save()
    client.close()
    stop(node)
    _, client = start(machine, mode)
    assert client.dbsize() == 60 and client.get("key59") == b"59"


@contextlib.contextmanager
def writers(machine, count=4):
    """Each writes two keys of one slot in a transaction, counting up. Yields the last acknowledged numbers."""
    acknowledged = [0] * count

    def write(index):
        client = connect(machine)
        with contextlib.suppress(redis.RedisError):
            for number in range(int(client.get(f"{{{index}}}a") or 0) + 1, 10**7):
                client.pipeline().set(f"{{{index}}}a", number).set(f"{{{index}}}b", f"{number:<5000}").execute()
                acknowledged[index] = number

    threads = [threading.Thread(target=write, args=(i,), daemon=True) for i in range(count)]
    for thread in threads:
        thread.start()
    yield acknowledged
    for thread in threads:
        thread.join(60)


def numbers(client, count=4):
    pairs = [client.mget(f"{{{i}}}a", f"{{{i}}}b") for i in range(count)]
    assert all(int(a or 0) == int(b or 0) for a, b in pairs), "half a transaction"
    return [int(a or 0) for a, _ in pairs]


@pytest.mark.parametrize("mode", ["batch", "always"])
def test_kill_under_load_and_checkpoints_loses_no_acknowledged_write(machine, mode):
    settings = ("--workers", 2, "--float-lcores", "--persistence.checkpoint-size", "1M")
    node, client = start(machine, mode, *settings)
    fill(client, 2000)
    for _ in range(3):
        with writers(machine) as acknowledged:
            wait_for(lambda: client.info("persistence")["rdb_saves"] >= 1 and all(acknowledged), 120, "a checkpoint")
            node.kill()
        node, client = start(machine, mode, *settings)
        assert all(0 <= found - told <= 1 for found, told in zip(numbers(client), acknowledged))
        assert client.dbsize() == 2008 and "did not stop cleanly" in node.log()


@pytest.mark.long
def test_a_full_cache_is_loaded_into_less_memory_without_an_old_value(machine):
    node, client = start(machine, "batch")
    for generation in (b"1", b"2"):
        fill(client, 20000, generation * 4000)
    node.kill()
    node, client = start(machine, "batch", "--memory", "32M")
    assert "items of the log did not fit" in node.log()
    values = [value for first in range(0, 20000, 1000)
              for value in client.mget(f"key{i}" for i in range(first, first + 1000))]
    assert set(values) == {None, b"2" * 4000} and values.count(None) < 17000
    assert client.set("more", b"3" * 4000)


@pytest.mark.parametrize("mode, count, size", [("snapshot", 200000, 100), ("batch", 12000, 4000)],
                         ids=["the table grows late", "the log has evicted items"])
def test_a_full_cache_is_loaded_into_the_same_memory_without_loss(machine, mode, count, size):
    node, client = start(machine, mode, "--memory", "32M")
    fill(client, count, bytes(size), "longer-key")
    before = None
    while before != (before := client.dbsize()):  # the node goes on evicting until it has its reserve again
        time.sleep(0.5)
    client.close()
    stop(node)
    _, client = start(machine, mode, "--memory", "32M")
    assert before < count and client.dbsize() >= 0.995 * before


def test_snapshots_on_request_and_by_interval(machine):
    node, client = start(machine, "snapshot")
    client.set("saved", 1)
    assert client.info("persistence")["aof_enabled"] == 0 and client.save()
    client.set("later", 1)
    with pytest.raises(redis.ResponseError, match="appendonly is disabled"):
        client.execute_command("WAITAOF", 1, 0, 0)
    saved_at = client.lastsave()
    node.kill()

    node, client = start(machine, "snapshot", "--persistence.snapshot-interval", "100ms")
    assert client.keys() == [b"saved"] and client.lastsave() == saved_at
    client.set("by interval", 1)
    wait_for(lambda: client.info("persistence")["rdb_saves"] == 1, 60, "a snapshot")
    node.kill()
    _, client = start(machine, "snapshot")
    assert client.dbsize() == 2 and client.bgsave()
    wait_for(lambda: client.info("persistence")["rdb_saves"] == 1, 60, "BGSAVE")


def test_mode_off_refuses_to_save_and_outdates_earlier_data(machine):
    node, client = start(machine, "batch")
    client.set("old", 1)
    client.close()
    stop(node)
    with socket.create_server((machine.address, 6379)):
        launch(machine, "off").refused()
    assert "state: stopped" in data(machine, "verify").stdout, "a start that fails has served nobody"
    node, client = start(machine, "off")
    with pytest.raises(redis.ResponseError, match="set persistence.mode"):
        client.save()
    assert "is outdated" in node.log()
    node.kill()
    assert "\tset\told\t" in data(machine, "dump").stdout
    node, client = start(machine, "batch")
    assert client.dbsize() == 0 and "starts empty" in node.log()
    node.kill()
    os.unlink(f"{machine.dir}/n1.data/manifest")
    assert "manifest is missing" in launch(machine, "batch").refused()
    start(machine, "off")


def test_a_data_directory_is_not_taken_for_a_folder_that_was_set_aside(machine):
    for mode in "batch", "off":
        stop(launch(machine, mode, "--node-id", "outdated-1").ready())
    directory = f"{machine.dir}/outdated-1.data"
    assert machine.cli("data", "repair", "--yes", directory).returncode == 0
    assert "state: stopped" in machine.cli("data", "verify", directory).stdout


def test_outdated_data_is_set_aside_and_comes_back_on_request(machine):
    def run(mode, key):
        node, client = start(machine, mode)
        keys = sorted(client.keys())
        client.set(key, 1)
        client.close()
        stop(node)
        return keys, node.log()

    run("batch", "a")
    run("off", "lost")
    assert data(machine, "repair", "--yes").returncode == 0 and run("batch", "b")[0] == [b"a"]
    run("off", "lost")
    keys, messages = run("batch", "later")
    folder, = glob.glob(f"{machine.dir}/n1.data/outdated-*")
    assert keys == [] and f"slipring data repair {folder}" in messages
    assert "Add --yes" in machine.cli("data", "repair", folder).stdout
    node, _ = start(machine, "batch")
    assert folder in node.log() and "in use" in machine.cli("data", "repair", "--yes", folder).stderr
    node.kill()
    displaced = json.loads(machine.cli("data", "repair", "--yes", "--json", f"{folder}/").stdout)["set_aside"]
    assert run("batch", "c")[0] == [b"a", b"b"] and not os.path.exists(folder)
    assert "\tset\tlater\t" in machine.cli("data", "dump", displaced).stdout


def test_a_node_with_another_id_names_the_data_that_it_does_not_load(machine):
    stop(start(machine, "batch")[0])
    node, _ = start(machine, "batch", "--node-id", "cache")
    assert f"does not load {machine.dir}/n1.data" in node.log()


REMOVALS = {
    "oldest segment": lambda machine: os.unlink(segments(machine)[0]),
    "newest segment": lambda machine: os.unlink(segments(machine)[-1]),
    "end of a segment": lambda machine: os.truncate(segments(machine)[0], 10),
    "manifest": lambda machine: os.unlink(f"{machine.dir}/n1.data/manifest"),
    "directory": lambda machine: shutil.rmtree(f"{machine.dir}/n1.data", ignore_errors=True),
}


@pytest.mark.parametrize("mode, what, stops", [*(("always", what, True) for what in REMOVALS),
                                               ("batch", "oldest segment", False), ("snapshot", "directory", False)])
def test_files_that_are_removed_under_a_node_are_written_again(machine, mode, what, stops):
    node, client = start(machine, mode)
    fill(client, 100)
    client.save()
    node.kill()
    node, client = start(machine, mode, *["--persistence.snapshot-interval=1h"] * (mode == "snapshot"))
    REMOVALS[what](machine)
    if stops:
        stop(node)
    else:
        wait_for(lambda: client.info("persistence")["rdb_saves"] == 1, 60, "a new log")
        node.kill()
    assert "removed or truncated" in node.log()
    assert start(machine, mode)[1].dbsize() == 100


@pytest.mark.parametrize("mode", ["snapshot", "batch"])
def test_old_files_go_as_fast_as_new_ones_come(machine, mode):
    node, client = start(machine, mode, "--persistence.checkpoint-size", "1M")
    fill(client, 20, bytes(100000))
    for _ in range(12):
        client.save()
        assert len(segments(machine)) <= 12
    client.close()
    stop(node)
    assert sum(map(os.path.getsize, segments(machine))) < 3 * MIB


def test_what_cannot_work_is_refused(machine):
    assert "mode: snapshot" in launch(machine, "batch", "--persistence.snapshot-interval=1s").refused()
    assert "is no data directory" in machine.cli("data", "inspect", machine.dir).stderr
    start(machine, "batch")
    result = data(machine, "repair", "--yes")
    assert result.returncode == 2 and "in use by a running node" in result.stderr


# --- damage ---

def flip_bit(path):
    with open(path, "r+b") as file:
        content = file.read()
        file.seek(content.index(b"middle"))
        file.write(b"Middle")


def truncate(path):
    os.truncate(path, os.path.getsize(path) - 1)


@pytest.mark.parametrize("damage, word, option, keys", [
    (flip_bit, "is damaged", [], [b"last"]), (flip_bit, "is damaged", ["--rollback"], [b"first"]),
    (truncate, "is damaged", ["--rollback"], [b"first", b"middle"]), (os.unlink, "is missing", [], [])],
    ids=["flipped bit", "flipped bit, rollback", "truncated, rollback", "missing"])
def test_a_damaged_log_stops_the_start_until_it_is_repaired(machine, damage, word, option, keys):
    node, client = start(machine, "batch")
    for key in ("first", "middle", "last"):
        client.set(key, 1)
    client.close()
    stop(node)
    path, = segments(machine)
    if damage is truncate:  # an idle node may have added empty blocks
        with open(path, "rb") as file:
            os.truncate(path, file.read().index(b"last") + 5)
    damage(path)
    message = launch(machine, "batch").refused()
    assert f"{path} {word}" in message and "slipring data repair" in message
    assert data(machine, "verify").returncode == 1
    assert "--yes" in data(machine, "repair", *option).stdout and data(machine, "verify").returncode == 1
    assert data(machine, "repair", "--yes", *option).returncode == 0 and data(machine, "verify").returncode == 0
    _, client = start(machine, "batch")
    assert sorted(client.keys()) == keys


def test_the_files_of_format_1_are_loaded(machine):
    shutil.copytree(f"{ROOT}/tests/released/log-1/n1.data", f"{machine.dir}/n1.data")
    _, client = start(machine, "batch")
    assert sorted(client.keys()) == [b"checkpointed", b"flagged", b"hash", b"logged"]
    assert client.hgetall("hash") == {b"field": b"value"} and client.get("logged") == b"\x00\xff"
    assert memcached(machine, b"gets flagged\r\n", 3) == b"VALUE flagged 77 2 12345\r\nhi\r\nEND\r\n"


# --- real file systems ---

@contextlib.contextmanager
def mounted(machine, *arguments, name="disk"):
    need_root("a file system of its own")
    folder = f"{machine.dir}/{name}"
    os.makedirs(folder, exist_ok=True)
    result = subprocess.run(["mount", *arguments, folder], capture_output=True, text=True)
    if result.returncode:
        pytest.skip(f"cannot mount a file system: {result.stderr.strip()}")
    try:
        yield folder
    finally:
        for node in machine.nodes:
            node.kill()
        subprocess.run(["umount", "--lazy", folder], check=True)


@contextlib.contextmanager
def mounted_image(machine, image):
    """Afterwards the image is a copy of itself. A lab that started meanwhile still has the original mounted, and
    mounting that again would only give the same file system, in the state in which a test has left it."""
    with mounted(machine, "-o", "loop", image) as folder:
        yield folder
    subprocess.run(["cp", "--sparse=always", image, f"{image}.copy"], check=True)
    os.replace(f"{image}.copy", image)


def fill_volume(folder):
    with pytest.raises(OSError), open(f"{folder}/other", "ab", buffering=0) as other:
        for _ in range(1000):
            other.write(bytes(MIB))


def test_a_full_disk_refuses_writes_serves_reads_and_recovers(machine):
    with mounted(machine, "-t", "tmpfs", "-o", "size=12M", "tmpfs") as folder:
        with open(f"{folder}/other", "wb") as other:
            other.write(bytes(10 * MIB))
        node, client = start(machine, "batch", "--state-dir", folder)
        stored = 0
        with pytest.raises(redis.ResponseError):
            for stored in range(100):
                client.set(f"key{stored}", bytes(100000))
        with pytest.raises(redis.ResponseError, match="MISCONF"):
            client.set("refused", 1)
        assert memcached(machine, b"delete key0\r\n").startswith(b"SERVER_ERROR disk_failed")
        assert "cannot write its log" in machine.cli("-H", machine.address, "set", "refused", 1).stderr
        assert client.get("key0") == bytes(100000)
        wait_for(lambda: "No space left on device" in node.log(), 10, "the message")
        assert "slipring_persistence_failed 1" in machine.cli("metrics").stdout
        assert "writes are refused" in machine.cli("status").stdout

        os.unlink(f"{folder}/other")
        wait_for(lambda: client.info("persistence")["aof_last_write_status"] == "ok", 90, "the recovery")
        client.set("again", 1)
        node.kill()
        _, client = start(machine, "batch", "--state-dir", folder)
        assert client.exists("again", *(f"key{i}" for i in range(stored))) == stored + 1 and not client.get("refused")


def test_a_checkpoint_without_space_leaves_the_log_alone(machine):
    with mounted(machine, "-t", "tmpfs", "-o", "size=4M", "tmpfs") as folder:
        node, client = start(machine, "batch", "--state-dir", folder)
        fill(client, 25, bytes(100000))
        with pytest.raises(redis.ResponseError, match="could not be written"):
            client.save()
        wait_for(lambda: "a checkpoint needs" in node.log(), 10, "the message")
        assert client.delete(*(f"key{i}" for i in range(20))) == 20 and client.save()


def test_a_stop_that_cannot_save_says_so(machine):
    with mounted(machine, "-t", "tmpfs", "-o", "size=1M", "tmpfs") as folder:
        node, client = start(machine, "snapshot", "--state-dir", folder)
        fill(client, 1000, bytes(2000))
        with pytest.raises(redis.ResponseError, match="could not be written"):
            client.save()
        assert client.set("still", "accepted")
        client.close()
        for _ in range(2):
            result = machine.cli("stop")
            assert result.returncode == 4 and "n1 cannot save" in result.stderr and client.dbsize() == 1001
        result = machine.cli("stop", "--force")
        assert result.returncode == 4 and "stopped without saving" in result.stderr and node.process.wait(60) == 6
        assert "without having saved" in node.log()


@pytest.mark.parametrize("options", [(), ("--workers=2", "--float-lcores", "--writers=all")], ids=" ".join)
def test_a_prepared_stop_adds_the_latest_writes_and_needs_no_room_for_a_second_snapshot(machine, options):
    def state():
        command = ["curl", "-sXPOST", "--unix-socket", f"{machine.dir}/n1.sock", "http://localhost/v1/prepare-stop"]
        return json.loads(subprocess.check_output(command))["nodes"][0]["state"]

    with mounted(machine, "-t", "tmpfs", "-o", "size=24M", "tmpfs") as folder:
        node, client = start(machine, "snapshot", "--state-dir", folder, *options)
        fill(client, 7000, bytes(2000))
        wait_for(lambda: state() == "ready", 60, "the save")
        assert client.set("later", 1) and client.delete("key7") and client.rpush("list", 1, 2)
        assert machine.cli("stop").returncode == 0 and node.process.poll() == 0
        node, client = start(machine, "snapshot", "--state-dir", folder, *options)
        assert client.dbsize() == 7001 and client.mget("later", "key7") == [b"1", None] and client.llen("list") == 2
        assert "did not stop cleanly" not in node.log()


def test_a_snapshot_stays_until_a_newer_one_is_whole(machine):
    node, client = start(machine, "snapshot")
    fill(client, 100)
    assert client.save()
    stop(node)
    for _ in range(2):
        node, client = start(machine, "snapshot")
        assert client.dbsize() == 100 and client.set("unsaved", 1)
        node.kill()


@pytest.mark.parametrize("mode", ["batch", "always"])
def test_a_file_system_that_drops_unsynced_writes_keeps_the_promised_ones(machine, mode):
    """EXT4_IOC_SHUTDOWN cuts a file system off from its disk, as a power loss does."""
    if not shutil.which("mkfs.ext4"):
        pytest.skip("needs mkfs.ext4")
    image = f"{machine.dir}/image"
    subprocess.run(["mkfs.ext4", "-q", image, "64M"], check=True, capture_output=True)
    with mounted_image(machine, image) as folder:
        node, client = start(machine, mode, "--state-dir", folder)
        with writers(machine) as acknowledged:
            wait_for(lambda: min(acknowledged) > 20, 120, "writes")
            promised = list(acknowledged)
            assert client.execute_command("WAITAOF", 1, 0, 0) == [1, 0]
            with open(f"{folder}/unsynced", "wb", buffering=0) as unsynced:
                unsynced.write(b"lost")
                # Unlike a power loss, the shutdown may let a sync that is under way succeed without its data.
                promised = list(acknowledged) if mode == "always" else promised
                fcntl.ioctl(unsynced, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
            wait_for(lambda: "writes are refused" in node.log(), 60, "the error")
            node.kill()
    with mounted_image(machine, image) as folder:
        assert not os.path.exists(f"{folder}/unsynced") or os.path.getsize(f"{folder}/unsynced") == 0
        _, client = start(machine, mode, "--state-dir", folder)
        assert all(found >= told for found, told in zip(numbers(client), promised))


def test_writes_after_a_failed_sync_and_a_restart_survive_a_remount(machine):
    """The file system lies in a sparse file that cannot grow for a while, so only the sync notices."""
    if not shutil.which("mkfs.ext4"):
        pytest.skip("needs mkfs.ext4")
    with mounted(machine, "-t", "tmpfs", "-o", "size=24M", "tmpfs", name="backing") as backing:
        image = f"{backing}/image"
        subprocess.run(["mkfs.ext4", "-q", "-b4096", "-O^has_journal", image, "64M"], check=True, capture_output=True)
        subprocess.run(["fallocate", "-l", "12M", image], check=True)
        with mounted(machine, "-o", "loop,errors=continue", image) as folder:
            node, client = start(machine, "always", "--state-dir", folder)
            stored = 0
            with pytest.raises(redis.ResponseError):
                for stored in range(200):
                    client.set(f"key{stored}", bytes(200000))
            wait_for(lambda: "cannot sync" in node.log(), 10, "the message")
            node.kill()
            subprocess.run(["mount", "-o", "remount,size=80M", backing], check=True)
            start(machine, "always", "--state-dir", folder)[1].set("later", 1)
        with mounted(machine, "-o", "loop", image) as folder:
            _, client = start(machine, "always", "--state-dir", folder)
            assert client.exists("later", *(f"key{i}" for i in range(stored))) == stored + 1
