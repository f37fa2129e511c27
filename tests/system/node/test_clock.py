"""A node's wall clock jumps, as when NTP corrects it after the start. TTLs must not be affected."""
import json
import os
import shutil
import socket
import struct
import subprocess
import time

import pytest

import local
import native
from rack import wait_for
from wall import Wall

HOURS = 7200  # size of a clock step, in seconds


@pytest.fixture
def wall(tmp_path, monkeypatch):
    if not shutil.which("cc"):
        pytest.skip("cc is not installed: scripts/deps")
    clock = Wall(tmp_path)
    for name, value in clock.environment().items():
        monkeypatch.setenv(name, value)
    return clock


@pytest.fixture
def lab(wall, fresh):
    made = fresh()
    del made.env["LD_PRELOAD"]  # only the node needs the preloaded library
    return made


class Node:
    """A client for all protocols of one node."""

    def __init__(self, lab):
        self.lab, self.native = lab, lab.client()

    def stream(self, port, request):
        with self.lab.socket(socket.AF_INET, socket.SOCK_STREAM) as s:
            s.settimeout(5)
            s.connect((self.lab.address(), port))
            s.sendall(request)
            s.shutdown(socket.SHUT_WR)
            return b"".join(iter(lambda: s.recv(65536), b""))

    def text(self, line):
        return self.stream(11211, line.encode() + b"\r\n").decode().split("\r\n")[:-1]

    def binary(self, opcode, key, extras=b"", value=b""):
        """Sends a request in memcached's binary protocol. Returns the status and the value."""
        head = struct.pack("!BBHBBHIIQ", 0x80, opcode, len(key), len(extras), 0, 0, len(extras + key + value), 0, 0)
        answer = self.stream(11211, head + extras + key + value)
        return struct.unpack_from("!H", answer, 6)[0], answer[24 + answer[4]:]

    def resp(self, line):
        answer = self.stream(6379, line.encode() + b"\r\n").decode().split("\r\n")
        return int(answer[0][1:]) if answer[0][0] == ":" else answer

    def http(self, path, *arguments):
        done = subprocess.run(["curl", "-sS", "-m", "10", "--unix-socket", f"/run/slipring-lab/{self.lab.name}/n1.sock",
                               "-H", "Accept: application/json", *arguments, f"http://n1{path}"],
                              check=True, text=True, capture_output=True)
        return json.loads(done.stdout)

    def native_ttl(self, key):
        """Returns an item's remaining TTL in milliseconds, or None if it is gone."""
        result = self.native.call(native.META, key)
        return struct.unpack_from("<Q", result.extras, 8)[0] if result.status == native.OK else None

    def store(self, name, seconds):
        """Stores one key through each protocol."""
        assert self.text(f"set text-{name} 0 {seconds} 1\r\nx") == ["STORED"]
        assert self.binary(1, f"binary-{name}".encode(), struct.pack("!II", 0, seconds), b"x")[0] == 0
        assert self.resp(f"SET resp-{name} x EX {seconds}") == ["+OK", ""]
        self.native.set(f"native-{name}".encode(), b"x", ttl_ms=seconds * 1000)
        self.http(f"/v1/cache/http-{name}", "-X", "PUT", "-H", f"Slipring-TTL-Ms: {seconds * 1000}", "-d", "x")

    def left(self, name):
        """Returns each key's remaining TTL in seconds, read through the protocol that stored it if possible."""
        meta = self.text(f"mg text-{name} t")[0]
        return {"text": float(meta[4:]) if meta.startswith("HD t") else None,
                "binary": 0 if self.binary(0, f"binary-{name}".encode())[0]
                else self.resp(f"PTTL binary-{name}") / 1000,
                "resp": self.resp(f"PTTL resp-{name}") / 1000,
                "native": self.native_ttl(f"native-{name}".encode()) / 1000,
                "http": self.http(f"/v1/cache/http-{name}")["ttl_ms"] / 1000}


def near(what, expected, within=20):
    assert all(expected - within <= value <= expected + 1 for value in what.values()), (what, expected)


@pytest.mark.parametrize("step", (HOURS, -HOURS))
def test_lifetimes_outlive_a_step_of_the_wall_clock(wall, lab, step):
    node = Node(lab)
    node.store("session", 3600)
    node.store("lock", 60)
    up = int(dict(line.split()[1:3] for line in node.text("stats")[:-1])["uptime"])
    for ahead in (step, 0):
        wall.set(ahead)
        near(node.left("session"), 3600)
        near(node.left("lock"), 60)
        stats = dict(line.split()[1:3] for line in node.text("stats")[:-1])
        assert abs(int(stats["time"]) - wall.date()) < 5 and up <= int(stats["uptime"]) < up + 60
        assert up <= node.http("/stats")["uptime_seconds"] < up + 60
        node.store("after", 3600)
        near(node.left("after"), 3600)


@pytest.mark.parametrize("step", (HOURS, -HOURS))
def test_dates_are_those_of_the_wall_clock(wall, lab, step):
    """An absolute expiry time is interpreted by the wall clock at the moment when the command arrives."""
    node = Node(lab)
    for ahead in (0, step):
        wall.set(ahead)
        date = int(wall.date()) + 3600
        assert node.resp("SET a x") == ["+OK", ""] and node.resp(f"EXPIREAT a {date}") == 1
        assert node.resp("EXPIRETIME a") == date
        assert node.resp(f"PEXPIREAT a {date}123") == 1 and node.resp("PEXPIRETIME a") == date * 1000 + 123
        assert node.resp(f"SET b x PXAT {date}007") == ["+OK", ""] and node.resp("PEXPIRETIME b") == date * 1000 + 7
        assert node.text(f"set c 0 {date} 1\r\nx") == ["STORED"]
        assert node.binary(1, b"d", struct.pack("!II", 0, date), b"x")[0] == 0
        near({key: node.resp(f"TTL {key}") for key in "abcd"}, 3600)
        assert node.text(f"set c 0 {int(wall.date()) - 5} 1\r\nx") == ["STORED"] and node.text("get c") == ["END"]
        assert abs(int(node.resp("TIME")[2]) - wall.date()) < 5
        assert node.text("set e 0 0 1\r\nx") == ["STORED"]
        assert node.text(f"flush_all {int(wall.date()) + 3}") == ["OK"] and node.text("get e")[0] == "VALUE e 0 1"
        time.sleep(3.5)
        assert node.text("get e") == ["END"]


def test_the_clock_is_on_disk_before_the_first_answer():
    with local.machine() as machine:
        machine.start("--cluster.enabled").ready().kill()
        assert os.path.getsize(f"{machine.dir}/n1.clock") > 0


def test_versions_grow_over_a_restart_with_an_earlier_clock(wall, fresh):
    lab = fresh(cluster=True)
    before = lab.client().set(b"a", b"1")
    lab("kill", "n1", "-9")
    wall.set(-HOURS)
    lab("start", "n1")
    wait_for(lambda: lab.client().call(native.GET, b"a").status in (native.OK, native.NOT_FOUND),
             what="the end of the former process's lease")
    assert lab.client().set(b"a", b"2") > before
    lab.env.pop("LD_PRELOAD")
    node = Node(lab)
    assert abs(int(node.resp("TIME")[2]) - wall.date()) < 5
    node.store("session", 3600)
    near(node.left("session"), 3600)
