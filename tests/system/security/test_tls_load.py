"""TLS with many clients, a full cache and a lossy link, and in a cluster of nodes with cards."""
import os
import selectors
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import clients
import cluster as lab_cluster
from authority import PATIENCE, Authority, bulk, command
from rack import wait_for
from test_pubsub import MIB
from test_tls import MEMCACHED, RESP, reload, tls_node


@pytest.fixture(scope="module", params=clients.TRANSPORTS)
def node(request, tmp_path_factory):
    with tls_node(request.param, tmp_path_factory.mktemp("tls"), workers=2, memory="64M") as it:
        yield it


def benchmark(node, *arguments):
    done = node.tls_end.run("redis-benchmark", "-h", "H", "-p", "R", "--tls", "--cacert", "ca.pem", "--cert",
                            "client.pem", "--key", "client.key", "-q", *arguments, cwd=node.authority.folder,
                            timeout=90)
    assert "requests per second" in done.stdout and "Error" not in done.stdout + done.stderr


def test_900_clients_fill_the_cache_while_it_is_reloaded(node):
    with ThreadPoolExecutor(1) as pool:
        load = pool.submit(benchmark, node, "-c", 900, "-n", 50_000, "-r", 1_000_000, "-d", 2000, "-t", "set,get")
        while not load.done():
            reload(node.end.lab)
            time.sleep(0.1)
        load.result()
    metrics = node.metrics()
    assert metrics["tls_handshakes_total"] >= 1800 and metrics["store_evictions_total"] > 0
    assert metrics["tls_handshakes_failed_total"] == metrics["tls_broken_total"] == 0


@pytest.mark.parametrize("pause_s", (0, 2.5))
def test_200_clients_read_more_than_tcp_memory_at_once(node, pause_s):
    value, waiting = os.urandom(MIB), selectors.DefaultSelector()
    assert node.connect().ask("SET", "large", value)
    with node.sockets, waiting:
        readers = [node.client().shake().ping() for _ in range(200)]
        for reader in readers:
            reader.send(command("GET", "large"))
            waiting.register(reader.plain, selectors.EVENT_READ, reader)
        time.sleep(pause_s)
        while waiting.get_map():
            ready = waiting.select(PATIENCE)
            assert ready
            for key, _ in ready:
                key.data.receive()
                if key.data.incoming.pending > MIB:
                    waiting.unregister(key.fileobj)
        assert all(reader.read(len(bulk(value))) == bulk(value) for reader in readers)
    wait_for(lambda: node.connection_memory() == 0, PATIENCE, "free memory")


def test_clear_text_clients_may_pause_in_more_than_tcp_memory(node):
    value = os.urandom(MIB)
    assert node.connect().ask("SET", "large", value)
    with node.sockets:
        readers = [node.socket(node.end.port["resp"], receive_buffer=65536) for _ in range(100)]
        for reader in readers:
            reader.sendall(command("GET", "large") * 6)
        time.sleep(2.5)

        def read(reader):
            with reader.makefile("rb") as stream:
                return all(stream.read(len(bulk(value))) == bulk(value) for _ in range(6))

        with ThreadPoolExecutor(len(readers)) as pool:
            assert all(pool.map(read, readers))
    wait_for(lambda: node.connection_memory() == 0, PATIENCE, "free memory")


def test_large_values_over_a_lossy_link(tmp_path):
    with tls_node("card", tmp_path) as node, node.sockets:
        node.end.lab("loss", "n1", "2%")
        for _ in range(5):
            value = os.urandom(MIB)
            node.client().shake().expect(command("SET", "lossy", value) + command("GET", "lossy") * 3,
                                         b"+OK\r\n" + bulk(value) * 3)


def test_clients_of_a_cluster_with_cards_and_only_tls(tmp_path):
    clients.have("py:redis", "npm:ioredis", "py:pymemcache")
    authority = Authority(tmp_path)
    authority.issue("server", "placeholder")
    authority.issue("client")
    settings = authority.settings(**{"tls.client_ca": authority.pem, "tls.only": "true", "memcached.udp": "false"})
    with lab_cluster.cluster("tls", nodes=3, settings=settings) as lab:
        authority.issue("server", *map(lab.address, lab.nodes()))
        for name in lab.nodes():
            reload(lab, name)
        lab.await_settled()
        end = clients.End(lab, "node", lab.address("n2"), RESP, MEMCACHED)
        end.program("redis_py_cluster.py", "resp", f"tls={tmp_path}")
        end.program("cluster_clients.js", "resp", "ioredis", f"tls={tmp_path}")
        end.program("pymemcache_client.py", "memcached", f"tls={tmp_path}", timeout=120)
        assert end.run("redis-cli", "-h", "H", "ping", check=False).returncode == 1
