"""`slipring backup` and `slipring restore` with real nodes. A proxy of the control plane times the faults."""
import contextlib
import functools
import http.server
import json
import os
import pty
import random
import resource
import shutil
import signal
import subprocess
import threading
import time

import pytest
import redis

import local
import loopback
from rack import ROOT, wait_for

MIB = 1 << 20
PLAIN = {f"key{i}".encode(): b"%d" % i for i in range(4000)}  # more than one page of keys on each of three nodes
SPECIAL = {b"large": random.Random(1).randbytes(MIB), b"empty": b"", b"\x00\xff\n": b"\xfe\x00",
           b"k" * 251: b"long", b"\xff" * 8192: random.Random(2).randbytes(MIB)}


@contextlib.contextmanager
def three_nodes(copies):
    with local.machine() as machine:
        lab = loopback.Loopback(machine, 3, {})
        lab.settings["cluster.replication_factor"] = copies
        for node in lab.addresses:
            lab.start(node)
        lab.await_settled(loopback.FOUNDING_S)
        yield lab


@pytest.fixture
def one():
    with loopback.nodes() as lab:
        yield lab


@pytest.fixture
def path(tmp_path):
    return tmp_path / "cache.backup"


def connect(lab):
    return redis.Redis(lab.address(), socket_timeout=60)


def fill(lab, items):
    pipeline = connect(lab).pipeline(transaction=False)
    for key, value in items.items():
        pipeline.set(key, value)
    pipeline.execute()


def run(lab, *arguments, status=0, **how):
    done = lab.machine.cli(*arguments, **how)
    assert done.returncode == status, done.stdout + done.stderr
    return done


def dumped(lab, path):
    """{key: value} of an archive."""
    def field(item, name):
        return item[name].encode() if name in item else bytes.fromhex(item[f"{name}_hex"])
    items = map(json.loads, run(lab, "data", "dump", "--json", path).stdout.splitlines())
    return {field(item, "key"): field(item, "value") for item in items}


@contextlib.contextmanager
def proxy(lab, midway=lambda: None, refused=None):
    """Yields the options that select it. It calls midway() before the second page of keys, and knows no `refused`."""
    pages = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def answer(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if self.path.startswith("/v1/cache/keys"):
                pages.append(self.path)
                if len(pages) == 2:
                    midway()
            with contextlib.suppress(OSError):
                path = "/unknown" if self.path == refused else self.path
                status, _, body = lab.http("n1", self.command, path, body, {"Accept": self.headers["Accept"]}, 60)
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        do_GET = do_POST = answer

        def log_message(self, *_):
            pass

    with http.server.HTTPServer((lab.machine.address, 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield "-H", lab.address(), "--control", "http://%s:%d" % server.server_address
        finally:
            server.shutdown()
            thread.join()


@contextlib.contextmanager
def writes(lab):
    """One key changes its value and its expiry together, while other keys come and go."""
    client, done = connect(lab), threading.Event()

    def write():
        for i in range(1, 10_000_000):
            pipeline = client.pipeline(transaction=False).set("hot", i, ex=1000 if i % 2 else None)
            pipeline.set(f"passing{i}", i).delete(f"passing{i - 20}").execute(raise_on_error=False)
            if done.is_set():
                return

    client.set("hot", 0)
    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def test_one_node_into_three_and_back_under_writes_and_a_kill(one, path):
    client, date = connect(one), int(time.time() + 5000) * 1000
    fill(one, {**PLAIN, **SPECIAL})
    client.hset("hash", mapping={"a": 1, "b": 2})
    client.set("expiring", 1, pxat=date)
    run(one, "set", "--flags", 0xfffffffe, "flagged", "hi")
    count = len(PLAIN) + len(SPECIAL) + 3
    assert run(one, "backup", path).stdout.startswith(f"{count} items saved")
    assert os.listdir(path.parent) == [path.name] and path.stat().st_mode & 0o777 == 0o600

    with three_nodes(copies=2) as three:
        assert run(three, "restore", "-H", "n2", "--timeout", "30s", path).stdout == f"{count} stored\n"
        with writes(three):
            run(three, "backup", "-H", "n3", path)
        assert dumped(three, path).items() >= {**PLAIN, **SPECIAL}.items()
        lines = run(three, "data", "dump", "--json", path).stdout.splitlines()
        hot = [json.loads(line) for line in lines if '"hot"' in line]
        assert hot and all(bool(item["expires_ms"]) == bool(int(item["value"]) % 2) for item in hot)

        three.await_settled(loopback.FOUNDING_S)
        with proxy(three, lambda: three.kill("n3")) as options:
            assert json.loads(run(three, "backup", "--json", *options, path).stdout)["passes"] > 1

    client.flushall()
    run(one, "restore", path)
    assert client.mget(*PLAIN, *SPECIAL) == [*PLAIN.values(), *SPECIAL.values()]
    assert client.hgetall("hash") == {b"a": b"1", b"b": b"2"} and client.ttl("key1") == -1
    assert abs(client.pttl("expiring") + time.time() * 1000 - date) < 60_000
    assert json.loads(run(one, "get", "--json", "flagged").stdout)["flags"] == 0xfffffffe


def restart(lab, node):
    lab.kill(node)
    lab.start(node)


def assert_unchanged(path):
    assert os.listdir(path.parent) == [path.name] and path.read_text() == "the last backup"


def test_a_backup_fails_if_the_cluster_loses_keys(path):
    path.write_text("the last backup")
    with three_nodes(copies=1) as lab:
        fill(lab, PLAIN)
        with proxy(lab, lambda: restart(lab, "n3")) as options:
            error = run(lab, "backup", *options, path, status=4).stderr
    assert "n3 has restarted" in error or "has lost the keys" in error
    assert_unchanged(path)


def test_a_backup_fails_if_a_single_node_restarts(path):
    """It has all its keys again, but at other positions, so the listing would miss some."""
    path.write_text("the last backup")
    with loopback.nodes(1, {"persistence.mode": "batch"}) as lab:
        fill(lab, PLAIN)
        with proxy(lab, lambda: restart(lab, "n1")) as options:
            assert "n1 has restarted meanwhile" in run(lab, "backup", *options, path, status=4).stderr
    assert_unchanged(path)


def test_a_backup_that_cannot_finish_keeps_the_last_one(one, path):
    path.write_text("the last backup")
    fill(one, {**PLAIN, b"large": SPECIAL[b"large"]})
    limit = functools.partial(resource.setrlimit, resource.RLIMIT_FSIZE, (9999, 9999))
    assert "File too large. No archive was written" in run(one, "backup", path, status=4, preexec_fn=limit).stderr
    assert_unchanged(path)

    started = []
    with proxy(one, lambda: wait_for(lambda: started, 30, "the process")[0].send_signal(signal.SIGINT)) as options:
        started.append(subprocess.Popen([f"{local.BUILD}/slipring", "backup", *options, path]))
        assert started[0].wait(60) == 130
    assert_unchanged(path)

    for target in ("-", path.parent):
        assert "must be a regular file" in run(one, "backup", target, status=2).stderr
    assert "No such file" in run(one, "backup", path.parent / "missing" / "file", status=2).stderr
    assert "-H HOST" in run(one, "backup", "--control", path.parent / "missing.sock", path, status=2).stderr
    assert_unchanged(path)


def test_progress_is_shown_by_the_node_and_on_a_terminal(one, path):
    fill(one, PLAIN)
    shown = []
    with proxy(one, lambda: shown.append(run(one, "status").stdout)) as options:
        run(one, "backup", *options, path)
    assert "\nbackup  " in shown[0] and one.status("n1")["progress"] == []

    with proxy(one, refused="/v1/progress") as options:  # as a node of an earlier release does
        assert run(one, "backup", *options, path).stderr == ""

    screen, terminal = pty.openpty()
    with open(screen, "rb", buffering=0) as shown_bytes, open(terminal, "wb") as errors:
        subprocess.run([f"{local.BUILD}/slipring", "restore", "--add", "--control", one.socket_path("n1"), path],
                       stderr=errors, env=one.env, check=True, timeout=60)
        assert b"checked" in shown_bytes.read(4096)


def test_a_bad_archive_restores_nothing(one, path):
    fill(one, {f"key{i}": random.Random(i).randbytes(MIB) for i in range(3)})
    run(one, "backup", path)
    assert json.loads(run(one, "data", "inspect", "--json", path).stdout)["items"] == 3
    assert "cannot be repaired" in run(one, "data", "repair", path, status=2).stderr
    connect(one).flushall()
    good, at = path.read_bytes(), 5 * MIB // 2
    for content, message, verdict in (
            (good[:at] + bytes([good[at] ^ 1]) + good[at + 1:], "is damaged: block 3 has a wrong checksum", 1),
            (good[:-1], "is truncated", 1), (good[:at], "is truncated", 1), (good + b"\n", "more data follows", 1),
            (b"", "is not an archive", 2), (b'{"key": "k", "value": "v"}\n', "`slipring import` reads", 2)):
        path.write_bytes(content)
        error = run(one, "restore", path, status=2).stderr
        assert message in error and "Nothing was restored" in error
        assert message in run(one, "data", "verify", path, status=verdict).stderr
    assert connect(one).dbsize() == 0


def test_a_target_with_keys_needs_an_option(one, path):
    client = connect(one)
    client.mset({"both": "archive", "saved": 1})
    run(one, "backup", path)
    client.flushall()
    client.set("both", "target")
    error = run(one, "restore", path, status=4).stderr
    assert "not empty" in error and "--add" in error and "--overwrite" in error and client.dbsize() == 1
    assert run(one, "restore", "--add", path).stdout == "1 stored, 1 already existed\n"
    assert client.get("both") == b"target"
    assert run(one, "restore", "--overwrite", path).stdout == "2 stored\n" and client.get("both") == b"archive"


def test_a_target_that_is_too_small_is_reported(one, path):
    fill(one, {f"key{i}": bytes(20_000) for i in range(1500)})
    run(one, "backup", path)
    with loopback.nodes(1, {"memory": "16M"}) as small:
        done = run(small, "restore", "--json", "--timeout", "30s", path, status=1)
        counts = json.loads(done.stdout)
        assert "has evicted" in done.stderr and counts["stored"] + counts["refused"] == 1500
        assert 0 < connect(small).dbsize() <= counts["stored"] - counts["evictions"]


def test_an_archive_of_format_1_is_restored(one, path):
    shutil.copy(f"{ROOT}/tests/released/archive-1/cache.backup", path)
    assert run(one, "restore", path).stdout == "6 stored, 1 had expired\n"
    client = connect(one)
    assert client.mget(b"\x00\xff", "k" * 8192, "large") == [b"\xfe\x00", b"long key", b"x" * MIB]
    assert client.hgetall("hash") == {b"field": b"value"} and client.ttl("hash") == -1
    assert abs(client.ttl("expiring") + time.time() - 4_000_000_000) < 60
    assert json.loads(run(one, "get", "--json", "flagged").stdout)["flags"] == 77
