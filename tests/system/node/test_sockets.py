"""A node on the kernel's sockets: every protocol, several workers, limits, and shutdown."""
import os
import random
import resource
import signal
import socket
import struct
import threading

import pytest
import redis

import local
import native
from rack import cpu_seconds, wait_for
from resp_wire import encode

MIB = 1 << 20


def read(sock, count):
    return sock.makefile("rb").read(count)


def is_ended(sock):
    try:
        while sock.recv(MIB):
            pass
    except ConnectionResetError:
        pass
    return True


def pings(sock):
    try:
        sock.sendall(b"PING\r\n")
        return sock.recv(7) == b"+PONG\r\n"
    except (ConnectionResetError, BrokenPipeError):
        return False


def unix(path):
    sock = socket.socket(socket.AF_UNIX)
    sock.settimeout(20)
    sock.connect(path)
    return sock


def test_all_protocols_and_workers_share_the_keys(machine):
    machine.start("--workers", 3, "--memcached.udp", "--memcached.allow", "127.0.0.0/8", "--echo.port", 7007,
                  "--resp.socket", f"{machine.dir}/resp", "--memcached.socket", f"{machine.dir}/memcached").ready()
    values = {b"key%d" % i: random.randbytes(size) for i, size in enumerate((0, 1, 1400, 5000, 70000, MIB))}
    for key, value in values.items():
        redis.Redis(machine.address).set(key, value)
    for key, value in values.items():
        assert redis.Redis(unix_socket_path=f"{machine.dir}/resp").get(key) == value
        assert all(machine.client(native.PORT + worker).get(key) == value for worker in range(3))
        for sock in (machine.connect(11211), unix(f"{machine.dir}/memcached")):
            sock.sendall(b"get %s\r\nquit\r\n" % key)
            assert read(sock, -1) == b"VALUE %s 0 %d\r\n%s\r\nEND\r\n" % (key, len(value), value)
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.settimeout(20)
    header = struct.pack(">HHHH", 1, 0, 1, 0)
    udp.sendto(header + b"set long 0 0 4000\r\n" + b"x" * 4000 + b"\r\n", (machine.address, 11211))
    assert udp.recv(2000) == header + b"STORED\r\n"
    udp.sendto(header + b"get long\r\n", (machine.address, 11211))
    assert b"".join(udp.recv(2000)[8:] for _ in range(3)) == b"VALUE long 0 4000\r\n" + b"x" * 4000 + b"\r\nEND\r\n"
    udp.sendto(b"x" * 2000, (machine.address, 7007))
    udp.sendto(b"echo", (machine.address, 7007))
    assert udp.recv(4000) == b"echo" and machine.counters()["drop_udp_large"] == 1
    assert os.stat(f"{machine.dir}/resp").st_mode & 0o777 == 0o660


def test_connections_go_to_the_worker_that_has_fewest(machine):
    machine.start("--workers", 3).ready()
    clients = [redis.Redis(machine.address, single_connection_client=True) for _ in range(9)]
    assert sorted(client.client_id() % 3 for client in clients) == [0, 0, 0, 1, 1, 1, 2, 2, 2]
    assert len(clients[0].client_list()) == 9


def test_transactions_of_a_pipeline_share_a_write_but_no_reply_waits_for_a_later_one(machine):
    machine.start("--workers", 1).ready()
    sock, transaction = machine.connect(), encode("MULTI") + encode("SADD", "s", 1) + encode("EXEC")
    replies = b"+OK\r\n+QUEUED\r\n*1\r\n:0\r\n"
    sock.sendall(encode("SADD", "s", 1))
    assert read(sock, 4) == b":1\r\n"
    before = machine.counters()["socket_writes"]
    sock.sendall(transaction * 30)
    assert read(sock, 30 * len(replies)) == replies * 30
    assert machine.counters()["socket_writes"] - before < 15  # these count the answers about counters too
    for rest in (encode("BLPOP", "none", 0), b"*2\r\n$3\r\nGET"):
        sock = machine.connect()
        sock.sendall(transaction * 2 + rest)
        assert read(sock, 2 * len(replies)) == replies * 2


def test_a_client_may_write_its_whole_pipeline_before_it_reads(machine):
    machine.start("--workers", 2).ready()
    sock, value, count = machine.connect(), b"v" * 100, 400000
    sock.sendall(encode("SET", "k", value) + encode("GET", "k") * count)
    expected = b"+OK\r\n" + b"$100\r\n%s\r\n" % value * count
    assert read(sock, len(expected)) == expected


@pytest.mark.parametrize("kind", ("tcp", "unix"))
def test_requests_of_a_client_that_closes_at_once_are_executed(machine, kind):
    machine.start("--workers", 2, "--memcached.socket", f"{machine.dir}/memcached").ready()
    with machine.connect(11211) if kind == "tcp" else unix(f"{machine.dir}/memcached") as sock:
        sock.sendall(b"".join(b"set k%d 0 0 1 noreply\r\nx\r\n" % i for i in range(20000)))
    wait_for(lambda: redis.Redis(machine.address).dbsize() == 20000, 20, "all keys")


@pytest.mark.parametrize("kind", ("tcp", "unix"))
def test_a_pipeline_is_executed_although_its_replies_cannot_be_sent(machine, kind):
    """RENAME takes several rounds between two workers, and must not stop between them."""
    node = machine.start("--workers", 2, "--resp.socket", f"{machine.dir}/resp").ready()
    client = redis.Redis(machine.address)
    client.set("k0", "v")
    with machine.connect() if kind == "tcp" else unix(f"{machine.dir}/resp") as sock:
        assert pings(sock)
        node.process.send_signal(signal.SIGSTOP)
        sock.sendall(b"".join(b"RENAME k%d k%d\r\n" % (i, i + 1) for i in range(300)))
    node.process.send_signal(signal.SIGCONT)
    wait_for(lambda: len(client.client_list()) == 1, 20, "the end of the connection")
    assert client.keys() == [b"k300"]


def test_keys_lists_each_key_once_while_the_table_grows(machine):
    machine.start("--memory", "256M").ready()
    client, old = redis.Redis(machine.address), sorted(b"old%d" % i for i in range(20000))
    client.mset(dict.fromkeys(old, "v"))
    with machine.connect(11211) as sock:
        writes = b"".join(b"set new%d 0 0 1 noreply\r\nx\r\n" % i for i in range(400000))
        writer = threading.Thread(target=sock.sendall, args=(writes,))
        writer.start()

        def has_all_keys():
            assert sorted(client.keys("old*")) == old
            return client.dbsize() == 420000
        wait_for(has_all_keys, 60, "all keys")
        writer.join()


def test_waiting_connections_cost_no_cpu(machine):
    node = machine.start().ready()
    redis.Redis(machine.address).set("big", b"x" * MIB)
    full, half, ended = machine.connect(), machine.connect(), machine.connect()
    full.sendall(encode("GET", "big") * 50)
    half.sendall(b"*2\r\n$3\r\nGET")
    ended.sendall(encode("GET", "big") * 50)
    ended.shutdown(socket.SHUT_WR)

    def sleeps():
        before = cpu_seconds(node.pid), machine.counters()["polls"]
        threading.Event().wait(0.5)
        return cpu_seconds(node.pid) - before[0] < 0.1 and machine.counters()["polls"] - before[1] < 2000

    wait_for(sleeps, 20, "an idle worker")
    assert len(read(ended, -1)) == 50 * (MIB + 12)


def test_timeouts_end_only_the_connections_that_they_are_for(machine):
    machine.start("--tcp.partial", "1s", "--tcp.zero-window", "1s").ready()
    redis.Redis(machine.address).set("big", b"x" * MIB)
    quiet, half, full = machine.connect(), machine.connect(), machine.connect()
    half.sendall(b"*2\r\n$3\r\nGET")
    full.sendall(encode("GET", "big") * 100)
    wait_for(lambda: machine.counters()["tcp_limit"] == 2, 30, "both timeouts")
    assert is_ended(half) and is_ended(full) and pings(quiet)
    wait_for(lambda: (c := machine.counters())["tcp_memory_taken"] == c["tcp_memory_given"], 10, "free memory")


def test_an_idle_connection_is_closed(machine):
    machine.start("--tcp.idle-timeout", "1s").ready()
    assert is_ended(machine.connect()) and machine.counters()["tcp_idle"] == 1


def test_clients_that_hoard_buffers_are_closed_when_memory_is_low(machine):
    node = machine.start("--tcp.memory", "4M").ready()
    hoarders = [machine.connect() for _ in range(100)]
    for sock in hoarders:
        try:
            sock.sendall(b"*100000\r\n" + b"$1\r\nk\r\n" * 8000)
        except (ConnectionResetError, BrokenPipeError):
            pass
    wait_for(lambda: machine.counters()["tcp_no_memory"] > 0, 20, "a connection closed for lack of memory")
    wait_for(lambda: pings(machine.connect()), 20, "room for a new client")
    assert "the setting tcp.memory raises this limit" in node.log()


@pytest.mark.parametrize("setting, drop", (("--tcp.connections", "drop_tcp_connections"),
                                           ("--tcp.per-source", "drop_tcp_source_limit")))
def test_connections_beyond_a_limit_are_reset(machine, setting, drop):
    machine.start(setting, 3).ready()
    held = [machine.connect() for _ in range(3)]
    assert all(map(pings, held))

    def one_more():
        try:
            return pings(machine.connect())
        except ConnectionResetError:
            return False

    assert not one_more() and machine.counters()[drop] == 1
    held.pop().close()
    wait_for(one_more, 10, "a free connection")


def test_clients_cannot_take_the_descriptors_of_the_control_plane(machine):
    node = machine.start(preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (100, 400))).ready()
    assert "leaves room for only" in node.log()
    held = []
    for _ in range(400):
        try:
            held.append(machine.connect())
        except ConnectionResetError:
            pass
    assert 200 < sum(map(pings, held)) < 300
    assert machine.cli("status").returncode == 0


def test_a_stop_refuses_new_clients_and_serves_open_ones(machine):
    node = machine.start("--workers", 2, "--tcp.stop-timeout", "60s", "--resp.socket", f"{machine.dir}/resp").ready()
    early, late = machine.connect(), machine.connect()
    assert pings(early) and pings(late)
    node.process.terminate()
    wait_for(lambda: "2 TCP connections still open" in node.log(), 20, "the stop")
    with pytest.raises(ConnectionRefusedError):
        machine.connect()
    assert pings(early) and pings(late)
    early.close()
    threading.Event().wait(1.1)  # signals within a second count as one
    node.process.send_signal(signal.SIGTERM)
    assert late.recv(10) == b"" and node.process.wait(20) == 0
    assert not os.path.exists(f"{machine.dir}/resp")


def test_a_killed_node_starts_again_at_once(machine):
    arguments = ("--resp.socket", f"{machine.dir}/resp")
    first = machine.start(*arguments).ready()
    sock = machine.connect()
    assert pings(sock)
    first.kill()
    machine.start(*arguments).ready()
    assert is_ended(sock) and pings(machine.connect()) and pings(unix(f"{machine.dir}/resp"))


def test_a_second_node_on_the_same_ports_is_refused(machine):
    machine.start().ready()
    assert "--port-offset 1" in machine.start().refused()
    assert f"resp.port: another program listens on TCP {machine.address}:6379" in \
        machine.start("--node-id", "other").refused()
    assert "another program listens" in machine.start("--node-id", "other", "--check-machine").refused()


def test_a_cluster_on_one_address_keeps_its_keys_when_a_node_is_killed(machine):
    nodes = [machine.start("--port-offset", i, "--join", machine.address, "--cluster.replication-factor", 3,
                           "--workers", 2).ready() for i in range(3)]
    for name in ("n1", "n2", "n3"):
        assert machine.cli("-H", name, "status", "--wait").returncode == 0
    assert os.stat(f"{machine.dir}/cluster.key").st_mode & 0o777 == 0o600
    values = {b"key%d" % i: random.randbytes(MIB if i < 3 else 100) for i in range(200)}

    def eventually(port, *words):
        def attempt():
            try:
                return [redis.Redis(machine.address, port).execute_command(*words)]
            except redis.ResponseError:  # a loaded machine can cost a node its lease
                return None
        return wait_for(attempt, 30, words[0])[0]

    for key, value in values.items():
        eventually(6380, "SET", key, value)
    nodes[0].kill()
    assert {key: eventually(6381, "GET", key) for key in values} == values


def test_a_seed_may_be_any_address_that_the_node_binds(machine):
    second = local.own_address()
    machine.start("--join", second, bind=f"{machine.address},{second}").ready()
    assert machine.cli("status", "--wait", "--timeout", "30s").returncode == 0
    assert f"{second}:7946" in machine.cli("members").stdout


def test_the_command_line_reaches_a_local_node_by_its_id(machine, monkeypatch):
    monkeypatch.setenv("RES_OPTIONS", "attempts:0")  # no name server is asked
    nodes = [machine.start("--port-offset", i, "--node-id", f"node{i}.invalid").ready() for i in range(2)]
    for i in range(2):
        assert machine.cli("-H", f"node{i}.invalid", "set", "key", i).returncode == 0
    assert [redis.Redis(machine.address, 6379 + i).get("key") for i in range(2)] == [b"0", b"1"]
    nodes[1].kill()
    assert "the node has stopped" in machine.cli("-H", "node1.invalid", "status").stderr
