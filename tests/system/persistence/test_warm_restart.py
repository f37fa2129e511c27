"""A restart keeps the keys that a node had, and refuses clients until they are loaded."""
import contextlib
import signal
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

import cluster
import local
import native
import rack
from rack import wait_for
from test_cluster_persistence import ALL, Cluster
from test_persistence import data, fill, launch, start, stop
from test_progress import reason

HOT = [f"hot{i}" for i in range(2000)]
VALUE = bytes(1000)


def read_hot_and_write_cold(client, turn):
    client.mget(HOT)
    fill(client, 2000, VALUE, f"cold{turn}:")


@pytest.mark.parametrize("how, options", [(signal.SIGTERM, ()), (signal.SIGKILL, ("--workers=2", "--float-lcores"))])
def test_a_full_cache_keeps_its_hot_keys_and_knows_them(machine, how, options):
    node, client = start(machine, "batch", "--memory=32M", *options)
    fill(client, len(HOT), VALUE, "hot")
    for turn in range(20):
        read_hot_and_write_cold(client, turn)
    before, hot = set(client.keys()), len(client.keys("hot*"))
    assert len(before) < 30000 and hot > 0.9 * len(HOT)
    client.close()
    node.process.send_signal(how)
    node.process.wait(60)
    assert "\tdelete\tcold0:0\tevicted\n" in data(machine, "dump").stdout
    _, client = start(machine, "batch", "--memory=32M", *options)
    assert len(before - set(client.keys())) <= len(before) // 100
    fill(client, 10000, VALUE, "before any read")
    assert client.exists(*HOT) >= 0.99 * hot


@pytest.mark.long
def test_a_full_cluster_keeps_its_hot_keys(machine):
    nodes = Cluster(machine)
    nodes.settings.update({"memory": "32M", "cluster.lease-time": "500ms"})
    nodes.found()
    nodes.retry(lambda client: fill(client, len(HOT), VALUE, "hot"))
    for turn in range(20):
        nodes.retry(lambda client: read_hot_and_write_cold(client, turn), node=2)
    nodes.settle()
    hot = nodes.ask("EXISTS", *HOT)
    assert nodes.ask("DBSIZE") < 30000 and hot > len(HOT) / 2
    nodes.kill()
    nodes.start(*ALL)
    nodes.settle()
    assert nodes.ask("EXISTS", *HOT) >= 0.99 * hot


def test_a_load_defragments_instead_of_evicting(machine):
    """The first node has so much memory that it needs neither."""
    node, client = start(machine, "batch")
    fill(client, 70000, bytes(200), "small")
    for first in range(0, 70000, 1000):
        client.delete(*(f"small{i}" for i in range(first, first + 1000) if i % 5))
    fill(client, 17000, VALUE, "large")
    node.kill()
    node, client = start(machine, "batch", "--memory=32M")
    assert client.dbsize() == 14000 + 17000 and "did not fit" not in node.log()


def test_a_start_with_too_little_memory_leaves_the_log_whole(machine):
    node, client = start(machine, "batch")
    fill(client, 40000, VALUE)
    node.kill()
    node = launch(machine, "batch", "--memory=32M").ready()
    stop(node)
    assert "did not fit" in node.log() and start(machine, "batch")[1].dbsize() == 40000


def check_refusals(make_socket, address):
    for kind, port in [(socket.SOCK_STREAM, 6379), (socket.SOCK_STREAM, 11211), (socket.SOCK_DGRAM, 11211),
                       (socket.SOCK_DGRAM, native.PORT), (socket.SOCK_DGRAM, native.PORT + 1)]:
        with make_socket(socket.AF_INET, kind) as sock, pytest.raises(ConnectionRefusedError):
            sock.settimeout(20)
            sock.connect((address, port))
            sock.send(b"\0\1\0\0\0\1\0\0delete kept\r\n")
            sock.recv(100)


def test_sockets_refuse_clients_while_the_node_loads(machine, tmp_path):
    hold, path = tmp_path / "hold", f"{machine.dir}/redis"
    node, client = start(machine, "batch")
    client.mset({"kept": 1, "large": bytes(100000)})
    node.kill()
    hold.touch()
    node = machine.start("--persistence.mode=batch", "--workers=2", "--float-lcores", "--memcached.udp=true",
                         "--memcached.allow=127.0.0.0/8", f"--resp.socket={path}",
                         variables=local.preloading("slow_loading", tmp_path, HOLD_LOADING=hold))
    wait_for(lambda: "loading" in machine.cli("status").stdout, 30, "the loading")
    check_refusals(socket.socket, machine.address)
    with socket.socket(socket.AF_UNIX) as sock:
        pytest.raises(ConnectionRefusedError, sock.connect, path)
        hold.unlink()
        node.ready()
        sock.connect(path)
    assert machine.cli("-H", machine.address, "get", "kept").stdout == "1" and client.get("kept") == b"1"


def test_a_card_refuses_clients_while_the_node_loads(tmp_path):
    hold = tmp_path / "hold"
    with rack.lab("load", workers=2, no_huge=True, settings={"persistence.mode": "batch"}) as lab, \
            ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as undo:
        lab.cli("set", "kept", "1")
        lab.cli("set", "large", "x" * 100000)
        lab.kill("n1")
        hold.touch()
        undo.callback(hold.unlink)
        lab.env.update(local.preloading("slow_loading", tmp_path, HOLD_LOADING=hold))
        started = pool.submit(lab.start, "n1")
        wait_for(lambda: "MB" in reason(cluster.Cluster(lab.name)), 30, "the loading")
        check_refusals(lab.socket, lab.address())
        undo.close()
        started.result()
        assert lab.cli("get", "kept").stdout == "1"
        assert lab.exec("redis-cli", "-h", lab.address(), "get", "kept").stdout == "1\n"
