"""The Python package in real web servers, while three replicated nodes on cards restart in turn and lose frames.

The servers know only a name with the addresses of all nodes, and its name server falls silent after their first calls.
"""
import contextlib
import importlib.util
import os
import socket
import subprocess
import sys
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest

import rack
from local import preloading
from nodes import BUILD
from rack import wait_for
from test_passwords import secret

NODES = ("n1", "n2", "n3")
GUNICORN = ["-m", "gunicorn", "--workers=2", "--bind=unix:{socket}", "--timeout=120"]
REPLACED = ["--preload", "--max-requests=30"]  # new workers are forked during the outage
# Each has a counter of its name, and is encrypted or not.
SERVERS = {"forks": ([*GUNICORN, *REPLACED, "web_django"], False),
           "threads": ([*GUNICORN, "--preload", "--threads=4", "web_django"], True),
           "gevent": ([*GUNICORN, "--worker-class=gevent", "web_django"], True),
           "asyncio": (["-m", "web_asyncio", "{socket}"], True)}
VISITORS = 3  # of each server

pytestmark = pytest.mark.skipif(not all(map(importlib.util.find_spec, ("gunicorn", "gevent", "aiohttp", "django"))),
                                reason="needs gunicorn, gevent, aiohttp and Django: scripts/deps test")


@contextlib.contextmanager
def serving(lab, name, key, folder, resolver):
    words, is_encrypted = SERVERS[name]
    environment = {**os.environ, "PYTHONPATH": f"{rack.ROOT}/lib/client/python:{rack.ROOT}/tests/clients",
                   "SLIPRING_LIBRARY": f"{BUILD}/libslipring.so.0", "HOSTS": "cache.test",
                   "KEY": key if is_encrypted else "", "COUNTER": name, "STARTED": f"{folder}/{name}"}
    command = [*lab.in_client, "env", *map("=".join, resolver.items()), sys.executable, "-B",
               *(word.format(socket=folder / name) for word in words)]
    with subprocess.Popen(command, env=environment) as server:
        try:
            wait_for(lambda: (folder / name).exists() or server.poll() is not None, 60, f"the start of {name}")
            yield
        finally:
            server.terminate()


def visit(folder, name):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(100)
        wait_for(lambda: connection.connect_ex(str(folder / name)) == 0, 30, f"a connection to {name}")
        connection.sendall(f"GET /{name}/{uuid.uuid4().hex} HTTP/1.0\r\nHost: test\r\n\r\n".encode())
        head, _, body = connection.makefile(newline="").read().partition("\r\n\r\n")
    assert " 200 " in head, f"{name}: {head}"
    return int(body)


def test_no_request_fails_and_each_is_counted_once(tmp_path):
    def keep_visiting(name):
        while not done.is_set():
            numbers[name].append(visit(tmp_path, name))
            time.sleep(0.01)

    def await_visits():
        before = {name: len(numbers[name]) for name in SERVERS}
        wait_for(lambda: any(visitor.done() and visitor.result() for visitor in visitors) or
                 all(len(numbers[name]) > before[name] + 20 for name in SERVERS), 100, "visits of every server")

    key, done, numbers = os.urandom(32).hex(), threading.Event(), {name: [] for name in SERVERS}
    with contextlib.ExitStack() as stack:
        lab = stack.enter_context(rack.lab("web", nodes=3, cluster=True, rf=3,
                                           settings={"native.shared_key_file": secret(tmp_path / "key", key),
                                                     "auth.open": "[native]"}))
        (tmp_path / "cluster").mkdir()
        (tmp_path / "names").write_text("".join(f"{lab.address(node)} cache.test\n" for node in NODES))
        resolver = preloading("cluster/host_names", tmp_path, HOST_NAMES=tmp_path / "names",
                              HOST_SILENCE=tmp_path / "silence")
        for name in SERVERS:
            stack.enter_context(serving(lab, name, key, tmp_path, resolver))
        pool = stack.enter_context(ThreadPoolExecutor(VISITORS * len(SERVERS)))
        stack.callback(done.set)
        visitors = [pool.submit(keep_visiting, name) for name in SERVERS for _ in range(VISITORS)]
        wait_for(lambda: len(list(tmp_path.glob("gevent.*"))) == 2, 60, "the first calls of both gevent workers")
        await_visits()
        (tmp_path / "silence").touch()
        for node in NODES:
            lab("loss", node, "5%")
        for node in NODES:
            await_visits()
            lab("kill", node, timeout=120)
            await_visits()
            lab("start", node, "--wait", timeout=120)
        await_visits()
        done.set()
        for visitor in visitors:
            visitor.result()
    for name in SERVERS:
        assert sorted(numbers[name]) == list(range(1, len(numbers[name]) + 1)), name
