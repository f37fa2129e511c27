"""SIGTERM while clients are connected.

Every answer arrives complete, connections end with a FIN, and a client that finishes in time sees no error.
"""
import os
import random
import signal
import socket
import subprocess
import time

import pytest

from clients import have
from nodes import signal_once
from rack import wait_for
from test_cluster import agreed

RESP, MEMCACHED = 6379, 11211
LEN = 1 << 20
STOP_TIMEOUT = 2


def bytes_of(seed):
    return random.Random(seed).randbytes(LEN)


def connect(lab, port, node="n1"):
    sock = lab.socket(socket.AF_INET, socket.SOCK_STREAM)
    # The answer does not fit into this buffer, so the node still holds part of it when it stops.
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
    sock.settimeout(20)
    sock.connect((lab.address(node), port))
    return sock


def read_until_end(sock):
    parts = []
    while part := sock.recv(1 << 16):
        parts.append(part)
    return b"".join(parts)


def stop(lab, node="n1"):
    os.kill(lab.pid(node), signal.SIGTERM)


def ended(lab, seconds, node="n1"):
    wait_for(lambda: lab.pid(node) is None, seconds, "the end")


def status(lab, path):
    return lab("in", "n1", "curl", "-s", "--unix-socket", f"/run/slipring-lab/{lab.name}/n1.sock",
               f"http://n1{path}").stdout


@pytest.fixture
def lab(fresh):
    return fresh(settings={"memory": "64M", "tcp.stop_timeout": f"{STOP_TIMEOUT}s"})


def test_an_answer_in_flight_is_completed(lab):
    """A Redis and a memcached client pause in the middle of a large value, until tcp.stop_timeout has passed."""
    value = bytes_of(1)
    with connect(lab, MEMCACHED) as sock:
        sock.sendall(b"set k 0 0 %d\r\n%s\r\n" % (len(value), value))
        assert sock.recv(100) == b"STORED\r\n"
    redis, memcached = connect(lab, RESP), connect(lab, MEMCACHED)
    redis.sendall(b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n" * 8)
    memcached.sendall(b"get k\r\n" * 8)
    redis_text, memcached_text = redis.recv(1000, socket.MSG_WAITALL), memcached.recv(1000, socket.MSG_WAITALL)
    stop(lab)
    time.sleep(STOP_TIMEOUT + 0.5)
    redis_text += read_until_end(redis)
    memcached_text += read_until_end(memcached)
    ended(lab, 5)
    assert redis_text == b"$%d\r\n%s\r\n" % (len(value), value) * 8
    assert memcached_text == b"VALUE k 0 %d\r\n%s\r\nEND\r\n" % (len(value), value) * 8
    assert "closing 2 TCP connections after the last answer" in lab.log() and \
        "all TCP connections have ended" in lab.log()


def test_open_connections_are_served_and_new_ones_refused(lab):
    """The node exits as soon as its last client disconnects. /readyz reports what it is waiting for."""
    with connect(lab, RESP) as sock:
        wait_for(lambda: lab.counters()["tcp_accepted"] == 1, 5, "the end of the handshake")
        stop(lab)
        wait_for(lambda: "1 TCP connection still open" in lab.log(), 2, "the log")
        with pytest.raises(ConnectionRefusedError):
            connect(lab, RESP)
        sock.sendall(b"PING\r\n")
        assert sock.recv(100) == b"+PONG\r\n"
        assert "stopping, TCP connections left: 1" in status(lab, "/readyz")
    begin = time.monotonic()
    ended(lab, 2)
    assert time.monotonic() - begin < STOP_TIMEOUT / 2


def test_a_client_that_does_not_read_is_eventually_reset(lab):
    """A second signal shortens the wait for the client."""
    value = bytes_of(2)
    sock = connect(lab, MEMCACHED)
    sock.sendall(b"set k 0 0 %d\r\n%s\r\n" % (len(value), value))
    assert sock.recv(100) == b"STORED\r\n"
    sock.sendall(b"get k\r\n" * 8)
    assert sock.recv(7, socket.MSG_WAITALL) == b"VALUE k"
    os.kill(signal_once(lab, "n1"), signal.SIGTERM)
    ended(lab, 3)
    assert "resetting 1 TCP connection" in lab.log()
    with pytest.raises(ConnectionResetError):
        read_until_end(sock)


def benchmark(lab, node, requests):
    """Returns the process as soon as all its clients are connected. One more connection reads the settings."""
    command = ["redis-benchmark", "-h", lab.address(node), "-t", "get", "-n", str(requests), "-c", "20", "-r", "1000",
               "--csv"]
    before = lab.counters(node)["tcp_accepted"]
    run = subprocess.Popen([*lab.in_client, *command], text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    wait_for(lambda: lab.counters(node)["tcp_accepted"] > before + 20, 20, "the benchmark's connections")
    return run


@pytest.mark.parametrize("copies", [1, 3])
def test_a_benchmark_outlives_the_stop_of_its_node(fresh, copies):
    """A stopping cluster node hands its keys over, and forwards its clients' requests until they finish."""
    have("redis-benchmark")
    nodes = ("n1", "n2", "n3")
    lab = fresh(nodes=3, cluster=True, settings={"cluster.replication_factor": copies})
    wait_for(lambda: agreed(lab, nodes), 20, "agreement")
    for node in nodes:
        run = benchmark(lab, node, 30000)
        assert run.poll() is None, "the benchmark was over before the node stopped"
        stop(lab, node)
        output = run.communicate(timeout=30)[0]
        assert run.returncode == 0 and "rror" not in output and "GET" in output, output
        ended(lab, 20, node)
        assert "closing" not in lab.log(node)
        if copies > 1:  # otherwise the benchmark may finish before the node has handed its keys over
            assert "all TCP connections have ended" in lab.log(node)
        lab("start", node)
        wait_for(lambda: agreed(lab, nodes), 20, "agreement")
