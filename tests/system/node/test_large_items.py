"""Values of more than 1 MiB for memcached clients (memcached.max_item_size), on real nodes."""
import os
import re
import socket
import struct
import subprocess
import time

import pytest

from large_strings import MIB, MOST, brief, noise
from rack import ROOT, wait_for
from test_cluster_persistence import ALL, PATIENCE
from test_collections import TWO, run
from test_large_collections import await_no_pages
from test_large_strings import VALUE, found_cluster, link_to, resident_mib
from test_persistence import data, start

LARGE, LIMIT = VALUE[:3 * MIB], "--memcached.max-item-size=8M"
TOO_LARGE, NO_MEMORY = b"SERVER_ERROR object too large for cache", b"SERVER_ERROR out of memory storing object"
GET, SET, ADD, GETQ, NOOP, GETK, APPEND, PREPEND, GAT = 0, 1, 2, 9, 10, 12, 14, 15, 29
FLAGS = struct.pack(">II", 7, 0)


class Memcached:
    def __init__(self, machine, node=1, plain=None):
        self.socket = plain or machine.connect(11210 + node)
        self.socket.settimeout(PATIENCE)
        self.file = self.socket.makefile("rb")

    def ask(self, *commands):
        """Returns the lines and values of all replies. A command is a line, or a line with %d and its value."""
        self.socket.sendall(b"".join(
            b"%s\r\n" % it.encode() if isinstance(it, str) else b"%s\r\n%s\r\n" % (it[0].encode() % len(it[1]), it[1])
            for it in (*commands, "mn")))
        replies = []
        while (line := self.file.readline()) != b"MN\r\n":
            assert line, brief(replies)
            replies.append(line.rstrip())
            if found := re.match(rb"(?:VALUE \S+ \d+|VA) (\d+)", line):
                replies.append(self.file.read(int(found[1])))
                assert self.file.read(2) == b"\r\n"
        return replies

    def ask_binary(self, *packets):
        """Takes (opcode, key, extras, value), and returns (opcode, status, opaque, body)."""
        self.socket.sendall(b"".join(
            struct.pack(">BBHBxHIIQ", 128, op, len(key), len(extras), 0, len(key + extras + value), i + 1, 0) +
            extras + key + value for i, (op, key, extras, value) in enumerate([*packets, (NOOP, b"", b"", b"")])))
        replies = []
        while not replies or replies[-1][0] != NOOP:
            op, status, length, opaque = struct.unpack(">xB4xHII8x", self.file.read(24))
            replies.append((op, status, opaque, self.file.read(length)))
        return replies


def hit(key, flags, value):
    return [b"VALUE %s %d %d" % (key, flags, len(value)), value, b"END"]


def text_replies(client):
    """The requests of each step fit into socket buffers, or else its replies do."""
    steps = [[("set a 7 0 %d", LARGE), ("set b 0 0 %d noreply", LARGE[1:]), ("set s 1 0 %d", b"short")],
             ["get s a no b a s", "get " + "s " * 70 + "a " + "no " * 70 + "b", "gat 100 a s", "touch b 100", "get b"],
             [("add a 1 0 %d", LARGE), ("replace no 1 0 %d", LARGE), ("append no 0 0 %d", LARGE),
              ("cas a 1 0 %d 1234567", LARGE), ("cas no 1 0 %d 1", LARGE), "incr a 1"],
             [("append a 0 0 %d", b"end"), ("prepend a 0 0 %d", b"begin"), ("prepend s 0 0 %d", LARGE),
              ("append b 0 0 %d", LARGE), ("append b 0 0 %d", LARGE)],
             ["get a b s", "mg a s f k", "mg a v s f t Oab", "mg no v", "mg YQ== b v T200 t"],
             [("ms m %d F4294967295 T100 Ox k", LARGE), ("ms m %d MA", b"x"), ("ms bQ== %d b MP q", LARGE),
              ("ms m %d ME", LARGE), "md m I"],
             ["mg m v f"], [("set a 0 0 %d", bytes(8 * MIB + 1)), "get a", "delete b", "get b"]]
    replies = [client.ask(*step) for step in steps]
    version = client.ask("gets s")[0].split()[4].decode()
    replies += [client.ask(*[(f"cas s 9 0 %d {version}", LARGE)] * 2, "get s"), client.ask("flush_all")]
    return [[re.sub(rb" t(99|199)\b", lambda found: b" t%d" % (int(found[1]) + 1), it) if len(it) < 99 else brief(it)
             for it in step] for step in replies]


def binary_replies(client):
    steps = [[(SET, b"a", FLAGS, LARGE), (ADD, b"a", FLAGS, LARGE), (APPEND, b"a", b"", LARGE),
              (PREPEND, b"a", b"", b"begin"), (SET, b"s", FLAGS, b"short"), (SET, b"b", FLAGS, bytes(8 * MIB + 1))],
             [(op, key, b"", b"") for op in (GET, GETQ, GETK) for key in (b"s", b"a", b"b")],
             [(GAT, b"a", bytes(4), b"")]]
    return [brief(client.ask_binary(*step)) for step in steps]


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    """What memcached itself answers."""
    path = str(tmp_path_factory.mktemp("memcached") / "socket")

    def connect():
        plain = socket.socket(socket.AF_UNIX)
        plain.connect(path)
        return Memcached(None, plain=plain)

    with subprocess.Popen(["memcached", "-s", path, "-I", "8m", "-m", "256", "-u", "root"]) as server:
        try:
            wait_for(lambda: os.path.exists(path), PATIENCE, "memcached")
            return text_replies(connect()), binary_replies(connect())
        finally:
            server.kill()


@pytest.mark.parametrize("options", [(), (*TWO, "--writers=all")], ids=["one", "workers"])
def test_the_replies_are_those_of_memcached(machine, original, options):
    _, redis = start(machine, "off", "-I", "8m", *options)
    assert text_replies(Memcached(machine)) == original[0]
    assert binary_replies(Memcached(machine)) == original[1]
    assert b"STAT item_size_max 8388608" in Memcached(machine).ask("stats settings")
    redis.flushall()
    await_no_pages(machine)


@pytest.mark.long
def test_every_node_of_a_cluster_has_them_also_after_a_failover(machine, original):
    cluster = found_cluster(machine, **{"memcached.max-item-size": "8M"})
    assert all(text_replies(Memcached(machine, node)) == original[0] for node in ALL)
    assert binary_replies(Memcached(machine, 2)) == original[1]
    assert Memcached(machine).ask(*[(f"set k{i} {i} 0 %d", LARGE) for i in range(8)]) == [b"STORED"] * 8
    cluster.nodes[1].kill()
    for i in range(8):
        wait_for(lambda i=i: Memcached(machine, 3).ask(f"get k{i}") == hit(b"k%d" % i, i, LARGE), PATIENCE, "the value")


def test_the_default_stays_at_1_mib_and_the_log_names_the_setting(machine):
    node, redis = start(machine, "off")
    redis.set("redis", LARGE)
    assert Memcached(machine).ask(("set a 0 0 %d", LARGE), "get redis") == [TOO_LARGE] * 2
    wait_for(lambda: "memcached.max_item_size" in node.log(), PATIENCE, "the refusal")


@pytest.mark.long
def test_flags_survive_redis_commands_a_kill_and_a_backup(machine):
    options, value = ("--memcached.max-item-size=64M", "--memory=1G", *TWO, "--writers=all"), noise(MOST)
    node, redis = start(machine, "always", *options)
    stored = Memcached(machine).ask(("set most 7 0 %d", value), ("append most 0 0 %d", b"x"),
                                    ("set piece 8 0 %d", b"+piece\r\n" + LARGE), ("set grown 9 0 %d", b"a"))
    assert stored == [b"STORED", b"NOT_STORED", b"STORED", b"STORED"]
    assert redis.append("grown", LARGE) and redis.copy("grown", "{grown}")
    assert redis.rename("{grown}", "copy") and redis.rename("piece", "renamed")
    assert redis.get("most") == value
    node.kill()
    assert data(machine, "verify").returncode == 0
    _, redis = start(machine, "batch", *options)
    expected = hit(b"most", 7, value) + hit(b"renamed", 8, b"+piece\r\n" + LARGE) + hit(b"copy", 9, b"a" + LARGE)
    assert brief(Memcached(machine).ask("get most", "get renamed", "get copy")) == brief(expected)
    run(machine, "backup", f"{machine.dir}/saved")
    redis.flushall()
    run(machine, "restore", f"{machine.dir}/saved")
    assert brief(Memcached(machine).ask("get most", "get renamed", "get copy")) == brief(expected)


def test_a_stored_sample_opens(machine):
    start(machine, "off", LIMIT)
    run(machine, "restore", f"{ROOT}/tests/released/overflow-1/flags.backup")
    assert brief(Memcached(machine).ask("get item")) == brief(hit(b"item", 7, VALUE[:300] + bytes(2 * MIB)))


def test_a_value_without_room_leaves_no_stale_one(machine):
    start(machine, "off", "--memcached.max-item-size=64M", "--memory=64M")
    client = Memcached(machine)
    for size in 30 * MIB, MOST:
        assert client.ask(("set a 0 0 %d", b"old"), ("add a 0 0 %d", bytes(size)), "get a")[2:] == hit(b"a", 0, b"old")
        assert client.ask(("set a 0 0 %d", bytes(size)), "get a") == [NO_MEMORY, b"END"]


def test_an_announced_value_takes_no_memory_and_a_wrong_end_stores_nothing(machine):
    node, _ = start(machine, "off", "--memcached.max-item-size=64M")
    before, stalled = resident_mib(node), [machine.connect(11211) for _ in range(20)]
    for connection in stalled:
        connection.sendall(b"set a 0 0 %d\r\nbeginning" % MOST)
    time.sleep(0.2)
    assert resident_mib(node) < before + 10
    client = Memcached(machine)
    client.socket.sendall(b"set a 0 0 %d\r\n%sxx" % (len(LARGE), LARGE))
    assert client.ask("get a", ("set a 0 0 %d", LARGE)) == [b"CLIENT_ERROR bad data chunk", b"END", b"STORED"]
    client.socket.sendall(b"get a\r\nquit\r\n")
    assert client.file.read() == b"\r\n".join(hit(b"a", 0, LARGE)) + b"\r\n"


def test_a_user_with_few_rights_reads_them(machine):
    with open(f"{machine.dir}/users", "w") as file:
        file.write("user default on nopass ~a* +get +set\n")
    os.chmod(file.name, 0o600)
    start(machine, "off", LIMIT, f"--auth.users-file={file.name}")
    replies = Memcached(machine).ask(("set a 1 0 %d", LARGE), ("set b 1 0 %d", LARGE), "get a")
    assert replies[0] == b"STORED" and b"denied" in replies[1] and brief(replies[2:]) == brief(hit(b"a", 1, LARGE))


def test_level_10_keeps_the_old_limit(machine):
    start(machine, "off", LIMIT, "--cluster.min-feature-level=10")
    assert Memcached(machine).ask(("set a 1 0 %d", LARGE)) == [TOO_LARGE]
    assert "feature level 11" in link_to(machine).ask_all([["SET", "a", 1], ["SLIPRING.FLAGS", "a", 1]])[1]
