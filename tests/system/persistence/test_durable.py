"""Writes that ask for durability, through every interface, on nodes with and without a log."""
import contextlib
import fcntl
import json
import os
import shutil
import struct
import subprocess
import sys

import pytest

import local
import native
from cluster import Asker
from rack import ROOT, wait_for
from test_persistence import EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH, connect, mounted_image

DURABLE, NO_DURABILITY = 128, 27
LARGE, LONG_KEY = b"x" * 100000, "k" * 300


def http(machine, method, path, body=None, durable="true"):
    """Returns the status, the header Slipring-Durable and the JSON of the reply."""
    with contextlib.closing(Asker(f"{machine.dir}/n1.sock", 60)) as ask:
        status, headers, text = ask(method, f"/v1/cache/{path}", body, {"Slipring-Durable": durable})
    return status, headers["Slipring-Durable"], json.loads(text)


def python(machine, statement):
    code = f"import slipring\nwith slipring.Cache({machine.address!r}, timeout=30) as c, c.durable(): {statement}"
    environment = {**os.environ, "PYTHONPATH": f"{ROOT}/lib/client/python",
                   "SLIPRING_LIBRARY": f"{local.BUILD}/libslipring.so.0"}
    return subprocess.run([sys.executable, "-B", "-c", code], env=environment, capture_output=True, text=True)


def cli(machine, *words):
    return machine.cli("-H", machine.address, "--timeout", "30s", *words, "--durable")


def native_status(client, op, key=b"", value=b"", extras=b""):
    """The status of one durable operation, or None if it should be asked again."""
    client.sequence += 1
    answer = client.send(native.operation(op, key, value, extras, reserved=DURABLE))
    status = answer.results[0].status if answer and answer.results and answer.sequence == client.sequence else None
    return None if status in (None, native.BUSY, native.STALE_EPOCH, native.OWNER_TIMEOUT) else [status]


def test_each_durable_write_survives_the_loss_of_unsynced_pages(machine):
    """The file system is cut off from its disk after each write, sooner than the node would sync by itself."""
    if not shutil.which("mkfs.ext4"):
        pytest.skip("needs mkfs.ext4")

    def put(*request):
        """An HTTP request gives up on a disk that stalls for seconds. These can be repeated."""
        def succeeds():
            status, durable, reply = http(machine, *request)
            return (status, durable) == (200, "true") and all(i["status"] == "ok" for i in reply.get("items", []))
        return wait_for(succeeds, 60, "the write")

    batch = json.dumps({"items": [{"key": "b", "value": "2"}]})
    steps = [
        (lambda: cli(machine, "set", "a", "1").returncode == 0, "a", b"1"),
        (lambda: python(machine, f"c.set('large', b'x' * {len(LARGE)})").returncode == 0, "large", LARGE),
        (lambda: put("PUT", f"{LONG_KEY}?long_keys=true", b"3"), LONG_KEY, b"3"),
        (lambda: put("POST", "batch/put", batch), "b", b"2"),
        (lambda: put("POST", "clear"), "a", None),
    ]
    image, expected = f"{machine.dir}/image", None
    subprocess.run(["mkfs.ext4", "-q", image, "64M"], check=True, capture_output=True)
    for step in [*steps, None]:
        with mounted_image(machine, image) as folder:
            machine.start("--persistence.mode", "batch", "--persistence.sync-interval", "500ms", "--state-dir", folder,
                          "--workers", 2, "--float-lcores").ready()
            if expected:
                with connect(machine) as client:
                    assert client.get(expected[0]) == expected[1]
            if step:
                write, *expected = step
                with open(f"{folder}/handle", "wb") as handle:
                    assert write()
                    fcntl.ioctl(handle, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))


@pytest.mark.parametrize("mode", ["off", "snapshot"])
def test_a_node_without_a_log_refuses_and_executes_nothing(machine, mode):
    machine.start("--persistence.mode", mode, "--workers", 2, "--float-lcores").ready()
    client = connect(machine)
    client.set("a", 1)
    for words in (("set", "a", "2"), ("del", "a"), ("incr", "a"), ("decr", "a"), ("touch", "a", "--ttl", "1ms")):
        done = cli(machine, *words)
        assert done.returncode == 4 and "needs persistence.mode batch or always" in done.stderr
    assert "not an option" in cli(machine, "get", "a").stderr
    assert "NoDurability" in python(machine, "c.append('a', b'2')").stderr
    for request in (("PUT", "a", b"2"), ("PUT", "a", LARGE), ("PUT", f"{LONG_KEY}?long_keys=true", b"2"),
                    ("DELETE", "a"), ("POST", "clear")):
        status, _, reply = http(machine, *request)
        assert (status, reply["code"]) == (409, "no_durability")
    for path in ("batch/put", "batch/delete"):
        reply = http(machine, "POST", path, json.dumps({"items": [{"key": "a", "value": "2"}]}))[2]
        assert [item["status"] for item in reply["items"]] == ["no_durability"]
    assert http(machine, "DELETE", "a", durable="yes")[0] == 400
    assert client.keys() == [b"a"] and client.get("a") == b"1"
    assert http(machine, "DELETE", "a", durable="false")[:2] == (200, None)


def test_a_forwarded_write_keeps_the_flag(machine):
    for offset in range(2):
        machine.start("--port-offset", offset, "--join", machine.address).ready()
    for name in ("n1", "n2"):
        assert machine.cli("-H", name, "status", "--wait").returncode == 0
    client = machine.client()

    def refused(*request):
        """A loaded machine can make a node busy for a moment."""
        status, _, reply = http(machine, *request)
        assert status in (409, 503, 504), reply
        return reply["code"] == "no_durability"

    for i in range(20):
        assert wait_for(lambda: native_status(client, native.SET, b"key%d" % i, b"v", native.set_extras()), 30,
                        "an answer") == [NO_DURABILITY]
        wait_for(lambda: refused("PUT", f"{LONG_KEY}{i}?long_keys=true", b"v"), 30, "the refusal")
    assert machine.counters()["forward_sent"] > 0
    assert wait_for(lambda: native_status(client, native.FLUSH, extras=bytes(8)), 30, "an answer") == [NO_DURABILITY]
    wait_for(lambda: refused("POST", "clear"), 30, "the refusal")
