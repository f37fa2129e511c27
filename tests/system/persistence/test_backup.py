"""`slipring keys | slipring export` and `slipring import` in a cluster, with keys that only Redis clients can store."""
import base64
import json
import random
import time

import pytest

import cluster
from rack import wait_for
from test_tracking import Client

# Enough keys of each length that every node and worker leads some.
KEYS = [f"page:{i}:".ljust(length, "x") for length in (20, 250, 251, 1500, 8192) for i in range(12)]


@pytest.fixture(scope="module")
def lab():
    with cluster.cluster("backup", nodes=3, arguments=["--rf=2", "--workers=2"]) as lab:
        wait_for(lambda: lab.settled() and lab.status("n1")["copies"]["slots_short"] == 0, 60, "two copies")
        yield lab


def backup(lab, prefix):
    command = f"slipring keys -H n1 --hex {prefix.encode().hex()} | slipring export -H n2 --hex -"
    return lab.exec("bash", "-o", "pipefail", "-c", command).stdout


def test_all_keys_are_exported_and_imported(lab):
    client, hash_key, date = Client(lab, "n1"), "page:hash".ljust(300, "h"), int(time.time() + 5000) * 1000
    for i, key in enumerate(KEYS):
        client.ask("SET", key, str(i) * i, *(("PXAT", str(date)) if i % 2 else ()))
    client.ask("HSET", hash_key, "field", "value")
    saved = backup(lab, "page:")
    lines = {line["key"]: line for line in map(json.loads, saved.splitlines())}
    assert sorted(lines) == sorted([*KEYS, hash_key])
    for i, key in enumerate(KEYS):
        assert abs(lines[key]["expires_at_ms"] - date) < 30_000 if i % 2 else "expires_at_ms" not in lines[key]
        assert client.ask("DEL", key) == "1"
    client.ask("DEL", hash_key)

    assert lab.cli("-H", "n3", "import", "-", input=saved).stdout == f"{len(lines)} stored\n"
    for i, key in enumerate(KEYS):
        assert client.ask("GET", key) == str(i) * i
        assert int(client.ask("TTL", key)) in (range(4800, 5001) if i % 2 else (-1,))
    assert client.ask("HGETALL", hash_key) == {"field": "value"}
    assert lab.cli("-H", "n1", "import", "--add", "-",
                   input=saved).stdout == f"0 stored, {len(lines)} already existed\n"


def test_the_longest_key_with_the_largest_value(lab):
    """Every byte of the key takes three bytes in the URL. All nodes are asked, including the leader."""
    key = b"large:".ljust(8192, b"\xff")
    for node in lab.nodes():
        value = random.Random(node).randbytes(1 << 20)
        line = {"key_base64": base64.b64encode(key).decode(), "value_base64": base64.b64encode(value).decode(),
                "flags": 7}
        lab.cli("-H", node, "import", "--overwrite", "-", input=json.dumps(line))
        assert json.loads(lab.cli("-H", node, "export", "--hex", "-", input=key.hex()).stdout) == line
    assert json.loads(backup(lab, "large:")) == line


def test_keys_takes_a_prefix_of_any_length(lab):
    client, stem = Client(lab, "n1"), "stem:".ljust(300, "s")
    keys = [stem[:260], stem + "a", stem + "a1", stem + "b", stem.ljust(8192, "c")]
    for key in keys:
        client.ask("SET", key, "v")
    for prefix in (stem[:250], stem, stem + "a", stem + "d", keys[-1]):
        listed = lab.cli("keys", "-H", "n2", prefix).stdout.split()
        assert sorted(listed) == [key for key in keys if key.startswith(prefix)]
    done = lab.cli("keys", "-H", "n2", keys[-1] + "c", check=False)
    assert done.returncode == 2 and "1 to 8192" in done.stderr


def test_a_missing_long_key_is_named(lab):
    done = lab.cli("export", "--control", lab.socket_path("n1"), "-", input="m" * 300, check=False)
    assert (done.returncode, done.stdout) == (1, "") and "no such key: mmm" in done.stderr


def test_http_takes_long_keys_only_when_asked_to(lab):
    items = {"items": [{"key": "h" * 251, "value": "v", "flags": 7.0}, {"key": "h" * 8193, "value": "v"},
                       {"key": "h", "value": "v", "flags": 7.5}]}
    for query, first in (("", "bad_key"), ("?long_keys=true", "ok")):
        answer = lab.post("n1", "/v1/cache/batch/put" + query, items)
        assert [item["status"] for item in answer["items"]] == [first, "bad_key", "bad_request"]
    path = "/v1/cache/" + "h" * 251
    status, headers, body = lab.http("n2", "GET", path + "?long_keys=true")
    assert (status, headers["Slipring-Flags"], body) == (200, "7", b"v")
    assert lab.http("n2", "GET", path)[0] == 400
    assert [lab.http("n3", "DELETE", path + "?long_keys=true")[0] for _ in range(2)] == [200, 404]


def test_brief_batches_answer_without_keys_versions_and_replicas(lab):
    def post(verb, *items):
        return lab.post("n1", f"/v1/cache/batch/{verb}?brief=true", {"items": items})["items"]
    assert post("put", {"key": "brief", "value": "v", "flags": 7}) == [{"status": "ok"}]
    found, missing = post("get", {"key": "brief"}, {"key": "missing"})
    assert found == {"status": "ok", "value": "v", "encoding": "utf-8", "flags": 7, "ttl_ms": None}
    assert missing["status"] == "not_found" and set(missing) == {"status", "error"}
    assert post("delete", {"key": "brief"}) == [{"status": "ok"}]
    status, _, body = lab.http("n1", "POST", "/v1/cache/batch/get?brief=perhaps", '{"items": [{"key": "k"}]}')
    assert status == 400 and b"brief must be true or false" in body


def test_batches_keep_every_byte_of_keys_and_values(lab):
    """The command line sends some records as text, and others in base64."""
    def decoded(line, name):
        return line[name].encode() if name in line else base64.b64decode(line[f"{name}_base64"])
    items = {b"bytes:".ljust(300, bytes([i])): (bytes([255 - i]) * i, i << 8) for i in range(256)}
    lab.cli("-H", "n1", "import", "-", input="\n".join(json.dumps({
        "key_base64": base64.b64encode(key).decode(), "value_base64": base64.b64encode(value).decode(), "flags": flags,
    }) for key, (value, flags) in items.items()))
    lines = map(json.loads, backup(lab, "bytes:").splitlines())
    assert {decoded(line, "key"): (decoded(line, "value"), line.get("flags", 0)) for line in lines} == items
