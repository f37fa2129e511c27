"""Lists and blocking pops on real nodes: restarts, backups, stops, failovers, and software that needs them."""
import shutil
import socket
import subprocess

import pytest
import redis

import clients
from rack import ROOT, wait_for
from test_cluster_persistence import PATIENCE
from test_collections import TWO, found_cluster, run
from test_persistence import start, stop
from test_pubsub import Connection

SAMPLES = f"{ROOT}/tests/released/lists-1"
# What the samples contain. It never changes.
LIST = [b"first", b"", b"7", b"7", "größe".encode(), b"\x00\xff\r\n", b"x" * 300]


def check_sample(client):
    assert (client.type("list"), client.lrange("list", 0, -1)) == (b"list", LIST) and client.ttl("list") > 1_000_000_000
    assert (client.lpush("list", "new"), client.lpop("list")) == (len(LIST) + 1, b"new")


def block(address, *command):
    waiter = Connection(address)
    waiter.send_command(*command)
    return waiter


def await_blocked(client, count):
    wait_for(lambda: client.info("clients")["blocked_clients"] == count, PATIENCE, f"{count} blocked clients")


def run_client(machine, program, port):
    done = subprocess.run([*clients.runner(program), machine.address, str(port)], text=True, capture_output=True,
                          timeout=PATIENCE)
    assert done.returncode == 0 and "ok " in done.stdout, done.stdout + done.stderr


def test_the_samples_of_format_1_are_read_and_survive_a_kill(machine):
    shutil.copytree(f"{SAMPLES}/n1.data", f"{machine.dir}/n1.data")
    node, client = start(machine, "always")
    check_sample(client)
    for refill in (("restore", f"{SAMPLES}/cache.backup"), ("import", f"{SAMPLES}/export.jsonl")):
        client.flushall()
        run(machine, *refill)
        check_sample(client)
    node.kill()
    check_sample(start(machine, "batch", *TWO, "--writers=all")[1])


def test_waiters_outlast_the_timeouts_and_end_with_the_node(machine):
    node, client = start(machine, "off", *TWO, "--tcp.idle-timeout=1s")
    waiters = [block((machine.address, 6379), "BLPOP", f"queue{i}", 0) for i in range(2)]
    waiters[0].send_command("PING")
    assert Connection((machine.address, 6379)).ask("BLPOP", "none", 2.5) is None
    client.connection_pool.disconnect()
    assert client.rpush("queue0", "job") and waiters[0].read_response() == [b"queue0", b"job"]
    assert waiters[0].read_response() == b"PONG"
    stop(node)
    assert waiters[1].plain.recv(9) == b""


def test_replies_before_a_held_one_are_sent_although_its_client_then_waits(machine):
    """The output of a pipeline is corked while a push waits for the key's waiter."""
    _, client = start(machine, "off", *TWO)
    waiters = [block((machine.address, 6379), "BLPOP", "jobs", 0) for _ in range(3)]
    await_blocked(client, 3)
    pusher = Connection((machine.address, 6379))
    pusher.send_packed_command(pusher.pack_commands([("RPUSH", "jobs", 1), ("RPUSH", "jobs", 2),
                                                     ("BLMOVE", "none", "jobs", "LEFT", "LEFT", 0), ("PING",)]))
    assert [pusher.read_response() for _ in range(2)] == [1, 1]
    client.rpush("none", 3)
    assert sorted(waiter.read_response()[1] for waiter in waiters) == [b"1", b"2", b"3"]


def test_waiters_that_close_take_nothing(node_end):
    def connect():
        return Connection((node_end.host, node_end.port["resp"]), node_end.lab.socket(kind=socket.SOCK_STREAM))

    pusher, *waiters = (connect() for _ in range(9))
    for waiter in waiters:
        waiter.send_packed_command(waiter.pack_commands([("BLPOP", "closing", 0), ("PING",)]))
    wait_for(lambda: b"blocked_clients:8" in pusher.ask("INFO", "clients"), PATIENCE, "8 waiters")
    for waiter in waiters[:4]:
        waiter.plain.shutdown(socket.SHUT_WR)
        assert waiter.plain.recv(9) == b""
    pusher.ask("RPUSH", "closing", *range(6))
    assert sorted(waiter.read_response()[1] for waiter in waiters[4:]) == [b"0", b"1", b"2", b"3"]
    assert pusher.ask("LPOP", "closing", 9) == [b"4", b"5"]


@pytest.mark.parametrize("allowed, keys_max", (("plain", 256), ("none", 1)))
def test_a_pop_waits_for_keys_of_several_slots_within_limits(machine, allowed, keys_max):
    _, client = start(machine, "off", *TWO, "--writers=all", f"--resp.non-atomic={allowed}")
    keys = [f"queue{i}" for i in range(keys_max)]
    client.rpush(keys[-1], "job")
    for refused in ([*keys, "more"], [keys[0], "more", "k" * 8193]):
        with pytest.raises(redis.ResponseError, match="same slot"):
            client.blpop(refused)
    assert client.blpop(keys) == (keys[-1].encode(), b"job")


@pytest.mark.parametrize("policy", ("volatile", "none"))
def test_symfony_invalidates_by_tag(machine, policy):
    clients.have("php", "/usr/share/php/Symfony/Component/Cache")
    start(machine, "off", *TWO, f"--eviction={policy}")
    run_client(machine, "symfony_tags.php", 6379)


@pytest.mark.long
def test_waiters_in_a_cluster_outlast_a_node(machine):
    cluster = found_cluster(machine)
    keys = [f"queue{i}" for i in range(12)]
    waiters = [block((machine.address, 6380), "BLPOP", f"empty-{key}", key, 0) for key in keys]
    await_blocked(cluster.client(2), len(keys))
    cluster.ask("DEL", *keys, node=2)  # behind their first tries
    cluster.nodes[1].kill()
    for key, waiter in zip(keys, waiters):
        cluster.ask("RPUSH", key, "job", node=3)
        assert waiter.read_response() == [key.encode(), b"job"]
