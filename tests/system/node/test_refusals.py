"""Every refusal for a limit is counted once and logged, by the node that the client talks to, in every protocol."""
import contextlib
import json
import re
import resource
import socket
import struct
import time
from types import SimpleNamespace

import pytest
import redis

import native
from rack import wait_for
from test_api import Http
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_persistence import memcached, start

MIB = 1 << 20
NO_SETTING = "no setting raises"
UDP = ("--memcached.udp", "--memcached.allow", "127.0.0.0/8")
TAGS = ["{a}", "{b}", "{c}", "{d}", "{e}", "{f}"]


@contextlib.contextmanager
def refused(node, *parts, times=1):
    """The block is refused so many times, and a line of the log has these parts."""
    def count():
        return node.machine.counters()["limit_refusals"]
    before = count()
    yield
    wait_for(lambda: count() >= before + times, PATIENCE, f"the refusal {parts}")
    assert count() == before + times and (not parts or lines(node, *parts)), node.log()
    assert "secret" not in node.log().replace("needs no secret", "")


def lines(node, *parts):
    return re.findall("WARN n. refused " + ".*".join(parts), node.log())


def fails(client, *command):
    with pytest.raises(redis.ResponseError):
        client.execute_command(*command)


def binary(opcode, key, value=b"", extras=b""):
    body = extras + key + value
    return struct.pack(">BBHBxxxI12x", 0x80, opcode, len(key), len(extras), len(body)) + body


def send_datagram(machine, text, total=1):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.sendto(struct.pack(">4H", 1, 0, total, 0) + text, (machine.address, 11211))


def send(machine, text):
    with machine.connect(11211) as sock, contextlib.suppress(ConnectionResetError):
        sock.sendall(text)
        sock.recv(100)


def test_a_frequent_refusal_is_logged_once_a_second_and_hides_no_other(machine):
    node, client = start(machine, "off", "--resp.work-limit=20ms")
    began = time.monotonic()
    with refused(node, r"subscribe of client 127\.[\d.]+:\d+: .ERR ", NO_SETTING, times=200):
        for _ in range(200):
            fails(client, "SUBSCRIBE", "c" * 9000)
    assert len(lines(node, "subscribe")) <= 1 + time.monotonic() - began
    with refused(node, "setbit of client", NO_SETTING):
        fails(client, "SETBIT", "secret", 512 * MIB, 1)
    with refused(node, "eval of client", "the setting resp.work_limit"):
        fails(client, "EVAL", "while true do end", 1, "secret")


def test_errors_within_a_step_are_reported_also_if_the_client_never_sees_them(machine):
    nodes = Cluster(machine)
    nodes.settings.update({"persistence.mode": "off", "workers": 2})
    nodes.start(*ALL, options=("--float-lcores",))
    nodes.settle()
    node, client = nodes.nodes[1], nodes.client()
    for tag in TAGS:
        nodes.ask("SET", tag, bytes(MIB))
        with refused(node, "eval of client", "bit offset"):
            assert nodes.ask("EVAL", "redis.pcall('setbit', KEYS[1], 9e8, 1) return 1", 1, tag) == 1
        with refused(node, "exec of client", "key is longer"):  # in a later part of a long reply
            step = client.pipeline().get(tag).get(tag).get(tag + "secret" * 2000).get(tag)
            assert [type(reply) for reply in step.execute(False)] == [bytes, bytes, redis.ResponseError, bytes]
        with refused(node, times=0):
            error = "ERR key is longer than 8192 bytes"
            fails(client, "EVAL", f"return redis.error_reply('{error}')", 1, tag)
        with refused(node, "append of client", "1 MiB", times=2):
            assert machine.client(timeout=PATIENCE).call(native.APPEND, tag.encode(), b"x").status == native.TOO_LARGE
            send(machine, b"append %s 0 0 1\r\nx\r\n" % tag.encode())
        with refused(node, "setrange of client", "maximum allowed size"):
            fails(client, "SETRANGE", tag, 64 * MIB, "x")
    with refused(node, "blpop of client", "256 keys"):
        assert client.blpop(list(range(256)), 0.01) is None
        fails(client, "BLPOP", *range(257), 0.01)
    assert [machine.counters(7409 + 2 * n)["limit_refusals"] for n in ALL[1:]] == [0, 0]


def test_limits_of_memcached_and_native_clients(machine):
    node, client = start(machine, "off", "--workers", 2, "--float-lcores", *UDP)
    key = b"secret" * 50
    with refused(node, "add of client", "at most memcached.max_item_size", times=3):
        send(machine, b"add secret 0 0 2000000\r\n" + bytes(2000000) + b"\r\n")
        send(machine, binary(1, b"secret", bytes(2000000), bytes(8)))
        send_datagram(machine, b"add secret 0 0 2000000\r\n")
    commands = [b"delete %s noreply\r\nmn\r\n", b"get a b %s\r\n", b"set %s 0 0 1\r\nx\r\n", b"mg %s v\r\n"]
    with refused(node, "delete of client", "250 bytes", times=10):
        for text in [command % key for command in commands] + [binary(0, key)]:
            send(machine, text)
            send_datagram(machine, text)
    with refused(node, times=0):
        assert b"bad command line" in memcached(machine, b"set secret x 0 1\r\nx\r\n")
    with refused(node, "a command of client", "2048 bytes"):
        send(machine, b"set " + b"secret " * 300)
    with refused(node, "a datagram of client", "64 operations", times=2):
        send_datagram(machine, b"".join(b"delete %d\r\n" % i for i in range(65)))
        send_datagram(machine, binary(0, b"secret") * 65)
    with refused(node, "a request of client", "one datagram"):
        send_datagram(machine, b"set secret 0 0 2000\r\n", total=2)
    client.set("large", bytes(MIB))
    with refused(node, "a datagram of client", "reply is too long"):
        send_datagram(machine, b"get large large large\r\n")
    library = machine.client(timeout=PATIENCE)
    with refused(node, "get of client", "over 250 bytes"):
        assert library.call(native.GET, key).status == native.BAD_KEY
    with refused(node, "upload_begin of client", "1 MiB"):
        extras = native.set_extras() + struct.pack("<I", MIB + 1)
        assert library.call(native.UPLOAD_BEGIN, b"secret", extras=extras, client=7).status == native.TOO_LARGE


def test_a_full_cache_names_the_setting_in_every_protocol(machine):
    node, client = start(machine, "off", "--eviction=none", *UDP)
    for key in ("large", "long" * 100):
        for sign in (1, -1):
            client.hset(key, mapping={sign * i: bytes(1000) for i in range(1000)})
    with refused(node, times=0):
        assert machine.cli("backup", f"{machine.dir}/backup").returncode == 0
    http = Http(SimpleNamespace(run_dir=machine.dir, node="n1"))
    assert b"\nslipring_http_limit_refusals_total 0\n" in http("GET", "/metrics")[2]
    for size in (100000, 1000):
        with refused(node, "set of client", "the setting memory"), pytest.raises(redis.ResponseError):
            for i in range(100000):
                client.set(f"{size}:{i}", bytes(size))
    text = b"set secret 0 0 %d noreply\r\n%s\r\nmn\r\n"
    with refused(node, "set of client", "memory and eviction", "the setting memory", times=5):
        send(machine, text % (1000, bytes(1000)))
        send(machine, text % (500000, bytes(500000)))
        send(machine, binary(1, b"secret", bytes(1000), bytes(8)))
        send_datagram(machine, text % (1000, bytes(1000)))
        reply = machine.client(timeout=PATIENCE).call(native.SET, b"secret", bytes(1000), native.set_extras())
        assert reply.status == native.OUT_OF_MEMORY

    with refused(node, times=0):
        batch = json.dumps({"items": [{"key": "secret", "value": "x" * 5000}]})
        assert b"out_of_memory" in http("POST", "/v1/cache/batch/put", batch)[2]
        statuses = [http("PUT", f"/v1/cache/{key}", bytes(size))[0]
                    for key, size in (("secret", 5000), ("secret", MIB + 1), ("secret" * 50, 1))]
        assert statuses == [507, 413, 400]
    assert lines(node, "POST /v1/cache/batch/put of client on the control socket", "the setting memory")
    assert lines(node, "PUT /v1/cache/", "too long") and lines(node, "PUT /v1/cache/", "250 bytes")
    assert b"\nslipring_http_limit_refusals_total 4\n" in http("GET", "/metrics")[2]


def test_clients_that_do_not_read(machine):
    node, client = start(machine, "off", "--resp.subscriber-memory=1M")

    def listen(*commands):
        sock = machine.connect()
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        sock.sendall(b"\r\n".join(commands) + b"\r\nPING ready\r\n")
        wait_for(lambda: b"ready" in sock.recv(1000), PATIENCE, "the answers")
        return sock

    with listen(b"SUBSCRIBE news"), refused(node, "the subscriptions of client", "resp.subscriber_memory"):
        while client.publish("news", bytes(500000)):
            pass
    with listen(b"HELLO 3", b"CLIENT TRACKING ON BCAST"), refused(node, "the tracking of client", "subscriber_mem"):
        wait_for(lambda: client.mset({f"{i:8000}": 1 for i in range(100)}) and lines(node, "the tracking"), PATIENCE,
                 "the end of the connection")


@pytest.mark.parametrize("option, files, remedy", [("--tcp.connections=20", 1000, "tcp.connections"),
                                                   ("--tcp.per-source=20", 1000, "tcp.per_source"),
                                                   ("--tcp.connections=1000", 200, "ulimit -n")])
def test_one_connection_too_many(machine, option, files, remedy):
    node = machine.start(option, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))).ready()
    with contextlib.ExitStack() as stack, refused(node, "the connection of client", remedy):
        with pytest.raises((ConnectionResetError, BrokenPipeError)):
            for _ in range(200):
                sock = stack.enter_context(machine.connect())
                sock.sendall(b"PING\r\n")
                assert sock.recv(7) == b"+PONG\r\n"
