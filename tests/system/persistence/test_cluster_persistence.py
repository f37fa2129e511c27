"""Clusters of socket nodes with persistence.mode: stops, crashes, bad disks, and the operator's tools.

A scenario mostly waits for leases and ballots, so two run at a time, each with a cluster of its own.
"""
import contextlib
import glob
import json
import os
import pathlib
import shutil
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from typing import Any

import pytest
import redis

import local
from rack import ROOT, wait_for
from test_persistence import fill_volume, flip_bit, memcached, mounted, numbers, writers

SLOTS, PATIENCE = 16384, 90
ALL = (1, 2, 3)
ITEMS = {f"key{i}": b"%d" % i for i in range(300)}


class Cluster:
    """Nodes n1 to n3 on one address. A node's number selects its ports."""

    def __init__(self, machine: local.Machine) -> None:
        self.machine, self.nodes = machine, dict[int, local.Node]()
        self.seeds: tuple[int, ...] = (1,)
        self.settings: dict[str, Any] = {"persistence.mode": "batch", "cluster.replication-factor": 3}

    def start(self, *which: int, options: tuple[Any, ...] = (), wait: bool = True, **how: Any) -> None:
        for n in which:
            self.nodes[n] = self.machine.start(
                "--port-offset", n - 1, "--node-id", f"n{n}",
                "--join", ",".join(f"{self.machine.address}:{7945 + seed}" for seed in self.seeds),
                *(f"--{name}={value}" for name, value in self.settings.items()), *options, **how)
        for n in which if wait else ():
            self.nodes[n].ready()

    def cli(self, *arguments: Any, node: int = 1) -> Any:
        return self.machine.cli("-H", f"n{node}", *arguments, timeout=2 * PATIENCE)

    def data(self, action: str, node: int, *options: str) -> Any:
        return self.machine.cli("data", action, f"{self.machine.dir}/n{node}.data", *options)

    def status(self, node: int = 1) -> Any:
        return json.loads(self.cli("status", "--json", "--timeout=60s", node=node).stdout)

    def owners(self, key: str) -> list[int]:
        """The leader comes first."""
        return [int(owner["node_id"][1]) for owner in json.loads(self.cli("owners", key, "--json").stdout)["owners"]]

    def await_disks(self, condition: Callable[[Any], Any], what: str) -> None:
        wait_for(lambda: condition(self.status()["persistence"]), PATIENCE, what)

    def settle(self) -> None:
        """Waits until all nodes own slots, serve them, and have all their copies."""
        def epoch_if_settled(n: int) -> int:
            status = self.status(n)
            ring = json.loads(self.cli("ring", "--json", "--timeout=60s", node=n).stdout)
            copies, members = status["copies"], ring["members"]
            settled = (len(members) == len(self.nodes) and all(m["slots_in_sync"] == m["slots"] > 0 for m in members)
                       and (copies["lease_held"] or not ring["copied"]) and ring["epoch"] == status["epoch"]
                       and not copies["slots_taking_over"] and not copies["slots_moving"]
                       and self.cli("status", "--rolling", "--timeout=1ms", node=n).returncode == 0)
            return int(status["epoch"]) if settled else -n
        wait_for(lambda: min(epochs := [epoch_if_settled(n) for n in self.nodes]) == max(epochs) > 0, PATIENCE,
                 "a settled cluster")

    def found(self) -> None:
        self.start(*ALL)
        self.fill()

    def fill(self) -> None:
        self.settle()
        self.ask("MSET", *(word for item in ITEMS.items() for word in item), "deleted", 1)
        self.ask("DEL", "deleted")

    def client(self, node: int = 1) -> redis.Redis:
        return redis.Redis(self.machine.address, 6379 + node - 1, socket_timeout=PATIENCE)

    def retry(self, action: Callable[[redis.Redis], Any], node: int = 1) -> Any:
        """A slow machine may lose a lease at any time, which is an error that clients retry."""
        def attempt() -> Any:
            with contextlib.suppress(redis.ResponseError), self.client(node) as client:
                return [action(client)]
        return wait_for(attempt, PATIENCE, "an answer")[0]

    def ask(self, *command: Any, node: int = 1) -> Any:
        return self.retry(lambda client: client.execute_command(*command), node)

    def await_error(self, text: str, *command: Any, node: int = 1) -> None:
        """No attempt may succeed."""
        def fails_so() -> bool:
            with pytest.raises(redis.ResponseError) as error, self.client(node) as client:
                client.execute_command(*command)
            return text in str(error.value)
        wait_for(fails_so, PATIENCE, f"{text} for {command[0]}")

    def check_items(self, node: int = 1) -> None:
        assert self.ask("MGET", "deleted", *ITEMS, node=node) == [None, *ITEMS.values()]

    def losses(self) -> tuple[int, int]:
        status = self.status()
        return status["persistence"]["slots_rolled_back"], status["copies"]["slots_emptied"]

    def stop(self) -> None:
        """A node that a slow machine has made miss the order is stopped as the operator would."""
        self.settle()
        result = wait_for(lambda: (r := self.cli("cluster", "stop")).returncode != 4 and r, PATIENCE, "the order")
        assert result.returncode == 0 and "The cluster has stopped" in result.stdout, result
        wait_for(lambda: 2 * sum(node.process.poll() == 0 for node in self.nodes.values()) > len(self.nodes), PATIENCE,
                 "the exit of a majority")
        for n, node in self.nodes.items():
            with contextlib.suppress(subprocess.TimeoutExpired):
                node.process.wait(15)
            self.terminate(n)

    def terminate(self, n: int) -> None:
        self.nodes[n].process.terminate()
        assert self.nodes[n].process.wait(PATIENCE) == 0, self.nodes[n].log()

    def kill(self) -> None:
        for node in self.nodes.values():
            node.process.kill()
        for node in self.nodes.values():
            node.process.wait()

    def replace_disk(self, n: int) -> None:
        pathlib.Path(f"{self.machine.dir}/n{n}.epoch").unlink(missing_ok=True)
        shutil.rmtree(f"{self.machine.dir}/n{n}.data", ignore_errors=True)

    def cut_power(self) -> None:
        """Without its tail file a node cannot know that its log is whole."""
        self.settle()
        self.kill()
        for n in self.nodes:
            os.unlink(f"{self.machine.dir}/n{n}.tail")


def a_stopped_cluster_starts_warm_in_each_mode(cluster: Cluster, factor: int) -> None:
    cluster.settings.update({"persistence.mode": "snapshot", "cluster.replication-factor": factor})
    cluster.found()
    for mode, next_mode in ("snapshot", "batch"), ("batch", "always"), ("always", "snapshot"):
        cluster.ask("SET", "mode", mode)
        cluster.stop()
        facts = json.loads(cluster.data("inspect", 2, "--json").stdout)
        assert (facts["format"], facts["state"], facts["slots_prefix"], len(facts["members"])) == (2, "stopped", 0, 3)
        cluster.settings["persistence.mode"] = next_mode
        cluster.start(*ALL)
        cluster.settle()
        cluster.check_items(2)
        assert cluster.ask("GET", "mode") == mode.encode() and cluster.losses() == (0, 0)
        assert "only 0 of the nodes" not in cluster.nodes[1].log()
        assert "did not stop cleanly" not in cluster.nodes[1].log()


def killing_all_nodes_under_load_loses_nothing(cluster: Cluster, mode: str) -> None:
    cluster.settings.update({"persistence.mode": mode, "persistence.checkpoint-size": "1M"})
    cluster.found()
    with writers(cluster.machine) as acknowledged:
        with contextlib.suppress(AssertionError):  # a writer ends at its first error, which a slow machine may cause
            wait_for(lambda: sum(acknowledged) > 300, 20)
        cluster.kill()
    assert any(acknowledged)
    cluster.start(*ALL)
    cluster.settle()
    assert all(0 <= found - told <= 1 for found, told in zip(cluster.retry(numbers, 3), acknowledged))
    cluster.check_items()
    assert cluster.losses() == (0, 0)
    assert all("did not stop cleanly; its data is that of 20" in node.log() for node in cluster.nodes.values())


def a_power_loss_is_a_rollback_that_may_empty_the_slots(cluster: Cluster) -> None:
    cluster.found()
    assert cluster.ask("WAITAOF", 1, 0, 0, node=2) == [1, 2]
    owners = json.loads(cluster.cli("owners", "durable", "--json").stdout)["owners"]
    follower = int(owners[1]["node_id"][1])
    put = ["curl", "-sf", "-XPUT", "-d1", "--unix-socket", f"{cluster.machine.dir}/n{follower}.sock",
           "-HSlipring-Durable: true", "http://localhost/v1/cache/durable"]
    wait_for(lambda: subprocess.run(put, capture_output=True).returncode == 0, PATIENCE, "a durable write")
    cluster.cut_power()
    cluster.start(*ALL)
    cluster.settle()
    cluster.check_items()
    assert cluster.ask("GET", "durable") == b"1" and cluster.losses() == (SLOTS, 0)
    assert "slots were rolled back" in cluster.nodes[1].log()
    assert f"slipring_cluster_slots_rolled_back_total {SLOTS}\n" in cluster.cli("metrics").stdout

    cluster.cut_power()
    cluster.settings["persistence.on-rollback"] = "empty"
    cluster.start(*ALL)
    cluster.settle()
    assert cluster.ask("DBSIZE") == 0 and cluster.losses() == (SLOTS, SLOTS)
    assert "slots were rolled back" not in cluster.nodes[1].log()


def slots_wait_for_a_missing_disk_until_the_loss_is_accepted(cluster: Cluster) -> None:
    cluster.settings["persistence.recovery-wait"] = "1h"
    cluster.found()
    wait_for(lambda: cluster.cli("recover").stdout == "No slot is dormant.\n", PATIENCE, "no node to be suspected")
    cluster.ask("WAITAOF", 1, 0, 0)
    cluster.cut_power()
    cluster.start(1, 2)
    cluster.await_disks(lambda disks: disks["waiting_for"] == [{"node_id": "n3", "slots": SLOTS}], "dormant slots")
    result = wait_for(lambda: "a recent copy wake in" in (r := cluster.cli("recover")).stdout and r, PATIENCE)
    assert result.returncode == 1 and "0-16383" in result.stdout and "n3, which may have" in result.stdout
    assert f"slipring_cluster_dormant_slots {SLOTS}\n" in cluster.cli("metrics").stdout
    for command in ("GET", "key1"), ("SET", "key1", 0), ("DBSIZE",), ("KEYS", "*"), ("SCAN", 0):
        cluster.await_error("CLUSTERDOWN the slot is dormant", *command)
    cluster.await_error("slots are dormant", "WAITAOF", 1, 0, 0)
    assert memcached(cluster.machine, b"get key1\r\n").startswith(b"SERVER_ERROR")
    assert "slots are dormant" in cluster.cli("backup", "-t60s", f"{cluster.machine.dir}/backup").stderr
    wait_for(lambda: "wait for the disk of n3" in cluster.nodes[2].log(), PATIENCE, "the warning")
    assert "are refused" not in cluster.nodes[2].log()

    result = wait_for(lambda: "no_topology" not in (r := cluster.cli("recover", "--accept-loss")).stderr and r,
                      PATIENCE)
    assert f"{SLOTS} were rolled back, and 0 were emptied" in result.stdout, result
    cluster.check_items()


def recover_names_a_node_that_is_down_before_its_slots_are_dormant(cluster: Cluster) -> None:
    cluster.settings.update({"cluster.replication-factor": 1, "cluster.dead-delay": "1h"})
    cluster.found()
    cluster.nodes[3].process.kill()
    report = wait_for(lambda: "But n3 does not answer" in (text := cluster.cli("recover").stdout) and text, PATIENCE)
    assert report.startswith("No slot is dormant")


def a_damaged_log_is_kept_until_its_node_is_resynced(cluster: Cluster) -> None:
    cluster.found()
    cluster.ask("SET", "middle", 1)
    cluster.stop()
    for path in glob.glob(f"{cluster.machine.dir}/n2.data/*.log"):
        with contextlib.suppress(ValueError):
            flip_bit(path)
    verdict, repair = cluster.data("verify", 2), cluster.data("repair", 2, "--yes")
    assert verdict.returncode == 1 and "is resynced" in verdict.stderr
    assert repair.returncode == 2 and "cannot be repaired" in repair.stderr
    cluster.start(*ALL)
    cluster.settle()
    assert "is damaged" in cluster.nodes[2].log() and cluster.losses() == (0, 0)
    assert cluster.cli("get", "--local", "middle", node=2).stdout == "1"
    cluster.check_items(2)
    wait_for(lambda: "has removed its damaged log" in cluster.nodes[2].log(), PATIENCE, "the removal")
    assert not glob.glob(f"{cluster.machine.dir}/n2.data/damaged-*")


def the_only_log_is_written_again_if_removed_and_kept_if_damaged(cluster: Cluster) -> None:
    directory = f"{cluster.machine.dir}/n1.data"
    cluster.settings["cluster.replication-factor"] = 1
    cluster.start(1)
    cluster.ask("SET", "first", 1)
    for path in glob.glob(f"{directory}/*"):
        os.unlink(path)
    wait_for(lambda: "a new log has been written" in cluster.nodes[1].log(), PATIENCE, "a new log")
    cluster.terminate(1)
    cluster.start(1)
    assert cluster.ask("GET", "first") == b"1" and cluster.ask("SET", "middle", 1)
    cluster.terminate(1)
    flip_bit(max(glob.glob(f"{directory}/*.log")))
    cluster.start(1)
    wait_for(lambda: "only `slipring recover --accept-loss`" in cluster.nodes[1].log(), PATIENCE, "the advice")
    cluster.await_error("CLUSTERDOWN the slot is dormant", "GET", "first")
    assert cluster.cli("recover", "--accept-loss").returncode == 0
    wait_for(lambda: "the damaged log stays" in cluster.nodes[1].log(), PATIENCE, "the warning")
    folder, = glob.glob(f"{directory}/damaged-*")
    assert "\tset\tfirst\t" in cluster.machine.cli("data", "dump", folder).stdout and cluster.losses() == (0, SLOTS)


def a_node_with_a_full_disk_leaves_its_slots_to_the_others(cluster: Cluster) -> None:
    with mounted(cluster.machine, "-t", "tmpfs", "-o", "size=16M", "tmpfs") as folder:
        cluster.start(1, 2)
        shutil.copy(f"{cluster.machine.dir}/cluster.key", folder)
        cluster.start(3, options=("--state-dir", folder))
        cluster.settle()
        fill_volume(folder)
        for i in range(20):
            cluster.ask("SET", f"key{i}", bytes(50000))
        wait_for(lambda: "No space left on device" in cluster.nodes[3].log(), PATIENCE, "the message")
        assert "slipring_persistence_failed 1" in cluster.cli("metrics", node=3).stdout
        os.unlink(f"{folder}/other")
        cluster.settle()
        assert cluster.cli("get", "--local", "key19", node=3).stdout == "\0" * 50000
        assert cluster.ask("DBSIZE") == 20 and cluster.losses() == (0, 0)


def a_node_that_cannot_save_keeps_the_cluster_running(cluster: Cluster) -> None:
    cluster.settings.update({"persistence.mode": "snapshot", "cluster.replication-factor": 1})
    with mounted(cluster.machine, "-t", "tmpfs", "-o", "size=40M", "tmpfs") as folder:
        options = ("--state-dir", folder, "--cluster.key-file", f"{cluster.machine.dir}/cluster.key")
        cluster.start(1, 2)
        cluster.start(3, options=options)
        cluster.settle()
        for i in range(150):
            cluster.ask("SET", f"large{i}", bytes(200_000))
        fill_volume(folder)
        result = cluster.cli("cluster", "stop")
        assert result.returncode == 4 and "n3 cannot save" in result.stderr, result
        cluster.ask("MSET", *(word for item in ITEMS.items() for word in item))
        os.unlink(f"{folder}/other")
        cluster.stop()
        cluster.start(1, 2)
        cluster.start(3, options=options)
        cluster.check_items()
        assert cluster.ask("DBSIZE") == len(ITEMS) + 150 and cluster.losses() == (0, 0)


def an_old_snapshot_serves_only_if_no_copy_is_newer(cluster: Cluster) -> None:
    cluster.settings["persistence.mode"] = "snapshot"
    cluster.found()
    cluster.ask("SET", "value", "old")
    cluster.stop()
    cluster.start(*ALL)
    cluster.settle()
    cluster.ask("SET", "value", "new")
    cluster.nodes[1].kill()
    cluster.start(1)
    cluster.settle()
    assert cluster.cli("get", "--local", "value").stdout == "new" and cluster.losses() == (0, 0)
    cluster.ask("SAVE", node=2)
    cluster.kill()
    cluster.start(*ALL)
    cluster.settle()
    cluster.check_items()
    assert [cluster.cli("get", "--local", "value", node=n).stdout for n in ALL] == ["new"] * 3


def a_rolling_restart_turns_persistence_on(cluster: Cluster) -> None:
    cluster.settings["persistence.mode"] = "off"
    cluster.found()
    cluster.settings["persistence.mode"] = "batch"
    for n in ALL:
        result = cluster.cli("cluster", "stop")
        assert result.returncode == 4 and "no_persistence" in result.stderr
        cluster.terminate(n)
        cluster.start(n)
        cluster.settle()
        if n == 1:
            wait_for(lambda: "not in effect, as n" in cluster.cli("status").stdout, PATIENCE, "the advice")
            wait_for(lambda: "WARN n1 persistence: not in effect" in cluster.nodes[1].log(), PATIENCE, "the warning")
    cluster.await_disks(lambda disks: disks["in_effect"], "persistence")
    cluster.settle()
    cluster.kill()
    cluster.start(*ALL)
    cluster.settle()
    cluster.check_items()


def the_directory_of_a_single_node_is_refused(cluster: Cluster) -> None:
    machine = cluster.machine
    shutil.copytree(f"{ROOT}/tests/released/log-1/n1.data", f"{machine.dir}/n1.data")
    node = machine.start("--persistence.mode", "batch", "--join", f"{machine.address}:7946")
    assert "a single node, which cannot join a cluster" in node.refused()


def the_files_of_format_2_are_shown_and_loaded(cluster: Cluster) -> None:
    shutil.copytree(f"{ROOT}/tests/released/log-2/n1.data", f"{cluster.machine.dir}/n1.data")
    facts = json.loads(cluster.data("inspect", 1, "--json").stdout)
    assert (facts["format"], facts["slots_complete"], facts["table"]) == (2, SLOTS, "stopped")
    records = [json.loads(line) for line in cluster.data("dump", 1, "--json").stdout.splitlines()]
    assert {record["kind"] for record in records} == {"clear", "state", "set", "delete", "flush"}
    assert [record["key"] for record in records if record["kind"] == "delete"] == ["deleted"]
    assert "cluster.enabled is off" in cluster.machine.start("--persistence.mode", "batch").refused()
    cluster.settings["cluster.replication-factor"] = 1
    cluster.start(1)
    assert sorted(cluster.ask("KEYS", "*")) == [b"hash", b"logged"] and cluster.losses() == (0, 0)
    assert cluster.ask("HGET", "hash", "field") == b"value" and cluster.ask("GET", "logged") == b"\x00\xff"


SCENARIOS: dict[str, Callable[[Cluster], None]] = {
    "stop-without-replicas": partial(a_stopped_cluster_starts_warm_in_each_mode, factor=1),
    "stop-with-replicas": partial(a_stopped_cluster_starts_warm_in_each_mode, factor=3),
    "stop-with-full-disk": a_node_that_cannot_save_keeps_the_cluster_running,
    "old-snapshot": an_old_snapshot_serves_only_if_no_copy_is_newer,
    "rolling-restart": a_rolling_restart_turns_persistence_on,
    "power-loss": a_power_loss_is_a_rollback_that_may_empty_the_slots,
    "missing-disk": slots_wait_for_a_missing_disk_until_the_loss_is_accepted,
    "kill-in-batch": partial(killing_all_nodes_under_load_loses_nothing, mode="batch"),
    "kill-in-always": partial(killing_all_nodes_under_load_loses_nothing, mode="always"),
    "damaged-log": a_damaged_log_is_kept_until_its_node_is_resynced,
    "only-log": the_only_log_is_written_again_if_removed_and_kept_if_damaged,
    "full-disk": a_node_with_a_full_disk_leaves_its_slots_to_the_others,
    "single-node": the_directory_of_a_single_node_is_refused,
    "node-down": recover_names_a_node_that_is_down_before_its_slots_are_dormant,
    "format-2": the_files_of_format_2_are_shown_and_loaded,
}
LONG = {"stop-without-replicas", "stop-with-full-disk", "rolling-restart", "missing-disk"}


def run_scenario(name: str, logs: dict[str, str]) -> None:
    with local.machine() as machine:
        try:
            SCENARIOS[name](Cluster(machine))
        finally:
            logs[name] = "\n".join(node.log() for node in machine.nodes)


@pytest.fixture(scope="module")
def runs(request: pytest.FixtureRequest) -> Iterator[tuple[dict[str, Future[None]], dict[str, str]]]:
    """Starts the selected scenarios."""
    selected, logs = {item.name for item in request.session.items}, dict[str, str]()
    pool = ThreadPoolExecutor(2)
    yield {name: pool.submit(run_scenario, name, logs) for name in SCENARIOS if f"test_disks[{name}]" in selected}, logs
    pool.shutdown(cancel_futures=True)


@pytest.mark.parametrize("name", [pytest.param(name, marks=[pytest.mark.long] * (name in LONG)) for name in SCENARIOS])
def test_disks(runs: tuple[dict[str, Future[None]], dict[str, str]], name: str) -> None:
    futures, logs = runs
    try:
        futures[name].result()
    finally:
        print(logs.get(name))
