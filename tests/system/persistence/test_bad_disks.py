"""Disks that are small, full or hung, and data directories that are missing, locked or another user's."""
import contextlib
import fcntl
import glob
import os
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import local
from rack import need_root, wait_for
from test_cluster_persistence import ALL, ITEMS, PATIENCE, Cluster
from test_persistence import data, fill, fill_volume, flip_bit, launch, mounted, segments, start, stop

FAILED = "slipring_persistence_failed 1"


@pytest.fixture
def machine():
    with local.machine() as made:
        yield made
        print("\n".join(node.log() for node in made.nodes))


def volume(machine, megabytes, name="disk"):
    return mounted(machine, "-t", "tmpfs", "-o", f"size={megabytes}M", "tmpfs", name=name)


def write_until_refused(client):
    """Returns how many keys were stored."""
    with pytest.raises(redis.ResponseError, match="MISCONF"):
        for stored in range(1000):
            client.set(f"large{stored}", bytes(50000))
    return stored


def await_space(client):
    wait_for(lambda: client.info("persistence").get("aof_last_write_status") != "err", PATIENCE, "free space")


@pytest.mark.parametrize("megabytes", [1, 10])
def test_the_log_is_compacted_before_it_fills_a_small_volume(machine, megabytes):
    with volume(machine, 32) as folder:
        node, client = start(machine, "batch", "--state-dir", folder)
        for i in range(2000):
            client.set(f"key{i % (20 * megabytes)}", bytes(50000))
        assert "ERROR" not in node.log() and "Enlarge the volume" in node.log()


def test_the_check_of_the_machine_warns_of_a_small_volume(machine):
    with volume(machine, 100) as folder:
        for memory, warns in ("64M", True), ("32M", False):
            check = launch(machine, "batch", "--state-dir", f"{folder}/new", "--memory", memory, "--check-machine")
            assert check.process.wait(30) == 0 and ("has room for 105 MB" in check.log()) == warns


def test_a_node_whose_items_fill_its_volume_restarts_and_takes_a_flush(machine):
    with volume(machine, 16) as folder:
        node, client = start(machine, "always", "--state-dir", folder)
        stored = write_until_refused(client)
        for end in stop, local.Node.kill:
            client.close()
            end(node)
            fill_volume(folder)
            node, client = start(machine, "always", "--state-dir", folder)
            assert client.dbsize() == stored and write_until_refused(client) == 0
        assert client.flushall()
        await_space(client)
        assert client.set("again", 1)


@pytest.mark.parametrize("mode", ["snapshot", "batch"])
def test_a_node_starts_on_a_disk_that_another_program_has_filled(machine, mode):
    with volume(machine, 16) as folder:
        node, client = start(machine, mode, "--state-dir", folder)
        fill(client, 100)
        client.close()
        stop(node)
        if mode == "batch":  # as an earlier release leaves it
            os.unlink(f"{folder}/n1.data/reserve")
        fill_volume(folder)
        node, client = start(machine, mode, "--state-dir", folder)
        assert client.dbsize() == 100 and (mode == "snapshot" or write_until_refused(client) == 0)
        os.unlink(f"{folder}/other")
        await_space(client)
        assert client.set("again", 1) and client.save()
        node.kill()
        assert start(machine, mode, "--state-dir", folder)[1].dbsize() == 101


def test_a_cluster_with_full_disks_restarts_is_backed_up_and_takes_a_flush(machine):
    cluster = Cluster(machine)
    with contextlib.ExitStack() as mounts:
        folders = [mounts.enter_context(volume(machine, 16, f"n{n}.data")) for n in ALL]
        cluster.settings["cluster.lease-time"] = "500ms"
        cluster.found()
        cluster.retry(lambda client: fill(client, 30, bytes(100000), "large"))
        cluster.stop()
        for folder in folders:
            fill_volume(folder)
        cluster.start(*ALL)
        cluster.check_items()
        wait_for(lambda: all(FAILED in cluster.cli("metrics", node=n).stdout for n in ALL), PATIENCE, "the alerts")
        cluster.await_error("MISCONF", "SET", "refused", 1)
        assert cluster.cli("backup", f"{machine.dir}/archive").stdout.startswith(f"{len(ITEMS) + 30} items")
        assert cluster.ask("FLUSHALL")
        if cluster.status()["copies"]["slots_short"]:  # a node has withdrawn before the others, and missed the flush
            for folder in folders:
                os.unlink(f"{folder}/other")
        assert cluster.ask("SET", "again", 1) and cluster.losses() == (0, 0)


def test_a_leader_with_a_hung_disk_hands_its_slots_over(machine, tmp_path):
    cluster, hang = Cluster(machine), tmp_path / "hang"
    cluster.start(1, 2)
    cluster.start(3, variables=local.preloading("hung_disk", tmp_path, HANG_DISK=hang))
    cluster.settle()
    hang.touch()
    cluster.retry(lambda client: client.mset(ITEMS))
    cluster.check_items(3)
    wait_for(lambda: FAILED in cluster.cli("metrics", node=3).stdout, PATIENCE, "the alert")
    status = cluster.status(3)
    assert status["copies"]["slots_led"] == 0 and "does not answer" in status["warnings"][0]
    hang.unlink()
    cluster.settle()
    assert cluster.cli("get", "--local", "key7", node=3).stdout == "7" and cluster.losses() == (0, 0)


@pytest.mark.long
def test_a_replica_with_slow_syncs_catches_up_with_durable_writes(machine, tmp_path):
    cluster = Cluster(machine)
    cluster.settings.update({"persistence.mode": "always", "memory": "256M", "tcp.stop-timeout": "0s"})
    cluster.found()
    cluster.retry(lambda client: fill(client, 100_000, bytes(1000), "filler"))
    cluster.terminate(3)
    is_done = threading.Event()

    def write(index):
        count = 0
        while not is_done.is_set():
            count += cluster.ask("SET", f"busy{index}:{count % 50}", count)
        return count

    with ThreadPoolExecutor(4) as pool:
        counts = pool.map(write, range(4))
        try:
            cluster.start(3, variables=local.preloading("slow_syncs", tmp_path))
            cluster.settle()
        finally:
            is_done.set()
        assert all(counts)
    assert cluster.cli("get", "--local", "key7", node=3).stdout == "7" and cluster.losses() == (0, 0)


def test_a_backup_fails_with_the_reason_if_no_disk_answers(machine, tmp_path):
    cluster, hang = Cluster(machine), tmp_path / "hang"
    cluster.settings["cluster.replication-factor"] = 1
    cluster.start(1)
    cluster.start(2, variables=local.preloading("hung_disk", tmp_path, HANG_DISK=hang))
    cluster.settle()
    hang.touch()
    with contextlib.suppress(redis.RedisError):
        redis.Redis(machine.address, socket_timeout=1).mset(ITEMS)
    result = cluster.cli("backup", f"{machine.dir}/archive", "--timeout=800ms")
    assert result.returncode == 3 and "No archive was written" in result.stderr
    assert "cannot write to its disk" in result.stderr or "timed out" in result.stderr


def test_a_cluster_node_sets_a_log_without_an_intact_manifest_aside(machine):
    cluster = Cluster(machine)
    cluster.found()
    cluster.kill()
    os.truncate(f"{machine.dir}/n3.data/manifest", 100)
    cluster.start(*ALL)
    cluster.settle()
    assert cluster.cli("get", "--local", "key7", node=3).stdout == "7" and cluster.losses() == (0, 0)
    cluster.kill()
    for name in "n1.data/manifest", "n2.data/votes", "n3.data/votes":
        os.unlink(f"{machine.dir}/{name}")
    cluster.start(*ALL)
    cluster.settle()
    assert all("until you remove it" in node.log() for node in cluster.nodes.values())
    assert all(glob.glob(f"{machine.dir}/n{n}.data/damaged-*/*.log") for n in ALL), "these are the last copies"


def test_a_cluster_node_creates_its_state_dir(machine):
    key = f"{machine.dir}/key"
    with open(os.open(key, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write(os.urandom(32).hex())
    start(machine, "batch", "--join", machine.address, "--cluster.key-file", key, "--state-dir", f"{machine.dir}/new")
    assert os.path.exists(f"{machine.dir}/new/n1.data/votes")


def test_a_lock_on_the_file_or_on_the_directory_keeps_others_out(machine):
    stop(start(machine, "batch")[0])
    for name in "lock", ".":
        fd = os.open(f"{machine.dir}/n1.data/{name}", os.O_RDONLY)
        fcntl.flock(fd, fcntl.LOCK_EX)
        assert "is in use" in launch(machine, "batch").refused() and "is in use" in data(machine, "verify").stderr
        os.close(fd)


def test_a_repair_keeps_the_owner_of_the_files(machine):
    need_root("another user")
    node, client = start(machine, "batch")
    client.set("middle", 1)
    client.close()
    stop(node)
    flip_bit(segments(machine)[0])
    program = shutil.copy(f"{local.BUILD}/slipring", machine.dir)
    subprocess.run(["chown", "-R", "10001:10001", machine.dir], check=True)
    subprocess.run(["chmod", "-R", "g=u", machine.dir], check=True)
    other = machine.cli("data", "repair", "--yes", f"{machine.dir}/n1.data", user=10002, group=10001,
                        executable=program)
    assert other.returncode == 2 and "belongs to another user" in other.stderr
    assert data(machine, "repair", "--yes").stdout.startswith("Kept")
    assert {os.stat(path).st_uid for path in glob.glob(f"{machine.dir}/n1.data/*")} == {10001}
