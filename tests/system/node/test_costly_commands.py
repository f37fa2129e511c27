"""Pipelines that rewrite a large hash, through every node of a replicated cluster."""
import socket
from concurrent.futures import ThreadPoolExecutor

import cluster
from rack import wait_for
from test_tracking import Client

CLIENTS, DEPTH, FIELDS, OTHERS = 9, 60, 5000, 300


def connect(lab, node):
    connection = lab.socket(kind=socket.SOCK_STREAM)
    connection.settimeout(60)
    connection.connect((lab.address(node), 6379))
    return connection


def count(connection, field):
    connection.sendall(b"HINCRBY views %b 1\r\n" % field.encode() * DEPTH)
    with connection, connection.makefile("rb") as replies:
        return [replies.readline() for _ in range(DEPTH)]


def test_a_hot_hash_evicts_nothing_and_every_replica_has_its_counts():
    """All versions together are 60 MB, nearly four times a shard."""
    settings = {"memory": "32M"}
    with cluster.cluster("costly", nodes=3, settings=settings, arguments=["--rf=3", "--workers=2"]) as lab:
        def complete():
            return lab.settled() and all(lab.status(node)["copies"]["slots_short"] == 0 for node in lab.nodes())
        wait_for(complete, 60, "three copies")
        client = Client(lab, "n1")
        for i in range(OTHERS):
            assert client.ask("SET", f"other-{i}", "v" * 1000) == "OK"
        assert client.ask("HSET", "views", *[word for i in range(FIELDS) for word in (f"article:{i}", "0")])
        connections = [connect(lab, f"n{i % 3 + 1}") for i in range(CLIENTS)]
        fields = [f"article:{500 * i}" for i in range(CLIENTS)]
        with ThreadPoolExecutor(CLIENTS) as pool:
            for replies in pool.map(count, connections, fields):
                assert replies == [b":%d\r\n" % (i + 1) for i in range(DEPTH)]
        assert client.ask("EXISTS", *[f"other-{i}" for i in range(OTHERS)]) == str(OTHERS)
        wait_for(complete, 60, "three copies")
        for node in lab.nodes():
            reader = Client(lab, node)
            assert reader.ask("READONLY") == "OK"
            assert reader.ask("HMGET", "views", *fields) == [str(DEPTH)] * CLIENTS
