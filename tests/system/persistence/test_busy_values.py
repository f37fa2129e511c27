"""Backups, exports and plain reads of values that change all the time, and backups of nodes that ask for secrets."""
import contextlib
import json
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import redis

import local
from rack import wait_for
from test_cluster_persistence import ALL
from test_collections import TWO, run
from test_large_in_full_cluster import make_cluster
from test_logins import slipring
from test_passwords import secret
from users import ADMIN, write_users

WIDTH, TTL_STEP = 100, 1000
# Each step adds element n and removes element `old`. So one version has consecutive numbers, and a TTL that fits them.
STEPS = {
    "string": "call('setrange', key, n % count * #new, new)",
    "hash": "call('hset', key, new, 1) call('hdel', key, old)",
    "dated-hash": "call('hset', key, new, 1) call('hexpire', key, 9999, 'fields', 1, new) call('hdel', key, old)",
    "list": "call('rpush', key, new) call('ltrim', key, -count, -1)",
    "set": "call('sadd', key, new) call('srem', key, old)",
    "sorted-set": "call('zadd', key, n, new) call('zrem', key, old)",
    "stream": "call('xadd', key, 'maxlen', count, n, 'f', new)",
}
SCRIPT = f"""local call, key, count, first = redis.call, KEYS[1], tonumber(ARGV[1]), tonumber(ARGV[2])
local pad = string.rep(' ', {WIDTH} - 10)
for n = first, first + ARGV[3] - 1 do
    local new, old = string.format('%10d', n) .. pad, string.format('%10d', n - count) .. pad
    STEP
end
call('expire', key, (first + ARGV[3]) * {TTL_STEP})"""


def advance(client, kind, count, first, steps):
    client.eval(SCRIPT.replace("STEP", STEPS[kind]), 1, kind, count, first, steps)


def create(client, kind, count):
    if kind == "string":
        client.set(kind, b"".join(b"%*d" % (WIDTH, n or count) for n in range(count)))
        return
    client.delete(kind)
    for first in range(1, count + 1, 100):
        advance(client, kind, count, first, 100)


def split(string):
    return [string[at:at + WIDTH] for at in range(0, len(string), WIDTH)]


def read_elements(client, kind):
    if kind == "string":
        return split(client.get(kind))
    if kind == "stream":
        return [fields[b"f"] for _, fields in client.xrange(kind)]
    reads = {"list": ("LRANGE", 0, -1), "set": ("SMEMBERS",), "sorted-set": ("ZRANGE", 0, -1)}
    name, *more = reads.get(kind, ["HKEYS"])
    return client.execute_command(name, kind, *more)


def check_version(elements, count):
    """Returns the number of the last step."""
    numbers = sorted(map(int, elements))
    assert numbers == list(range(numbers[0], numbers[0] + count)) and numbers[0] > 1
    return numbers[-1]


def check_copy(target, count, *command, **how):
    with redis.Redis(target.address) as client:
        client.flushall()
        done = target.cli(*command, **how)
        assert done.returncode == 0 and client.dbsize() == len(STEPS), done
        for kind in STEPS:
            assert check_version(read_elements(client, kind), count) + 1 == round(client.ttl(kind) / TTL_STEP), kind


@contextlib.contextmanager
def writers(address, count):
    """One client for each value writes as fast as it can."""
    is_over, busy = threading.Event(), set()

    def write(kind):
        with redis.Redis(address) as client:
            create(client, kind, count)
            first, pipeline = count + 1, client.pipeline(transaction=False)
            while not is_over.is_set():
                for n in range(first, first + 8):
                    advance(pipeline, kind, count, n, 1)
                first += len(pipeline.execute())
                busy.add(kind)

    with ThreadPoolExecutor(len(STEPS)) as pool:
        futures = [pool.submit(write, kind) for kind in STEPS]
        try:
            wait_for(lambda: len(busy) == len(STEPS) or any(future.done() for future in futures), 200, "all writers")
            yield
        finally:
            is_over.set()
            for future in futures:
                future.result()


def http(machine, path):
    request = urllib.request.Request(f"http://{machine.address}:7480{path}",
                                     headers={"Authorization": "Bearer " + "t" * 24})
    with urllib.request.urlopen(request, timeout=60) as response:
        return response.read()


def http_options(machine, scope="read"):
    tokens = secret(Path(machine.dir, "tokens"), f"reader {scope} {'t' * 24}")
    return f"--control.tokens-file={tokens}", f"--control.listen={machine.address}:7480"


def check_plain_reads(machine, count):
    with slipring.Cache(machine.address) as cache:
        for value in cache.get("string"), http(machine, "/v1/cache/string"), run(machine, "get", "string"):
            check_version(split(value), count)
        for kind in STEPS:
            assert len(cache.get(kind)) >= count * WIDTH <= len(http(machine, f"/v1/cache/{kind}"))
            assert json.loads(run(machine, "-H", machine.address, "get", "--json", kind))["status"] == "ok"


@pytest.mark.parametrize("size", [10_000, 500_000, pytest.param(5_000_000, marks=pytest.mark.long)])
@pytest.mark.parametrize("layout", ["node", pytest.param("cluster", marks=pytest.mark.long),
                                    pytest.param("two writers", marks=pytest.mark.long)])
def test_every_type_is_saved_in_one_version_while_it_is_written(machine, tmp_path, layout, size):
    if layout == "cluster":
        cluster = make_cluster(machine, "none")
        cluster.settings["memory"] = "512M"
        cluster.start(1, options=http_options(machine))
        cluster.start(2, 3)
        cluster.settle()
    else:
        workers = () if layout == "node" else (*TWO, "--writers=all")
        machine.start("--memory=512M", *http_options(machine), *workers).ready()
    count, is_flat = size // WIDTH, size < 1 << 20
    with writers(machine.address, count):
        run(machine, "backup", tmp_path / "archive")
        run(machine, "export", "--rdb", tmp_path / "dump.rdb")
        if is_flat:
            lines = machine.cli("export", "-", input="\n".join(STEPS)).stdout
            check_plain_reads(machine, count)
    with local.machine() as target:
        target.start("--memory=512M").ready()
        check_copy(target, count, "restore", tmp_path / "archive")
        check_copy(target, count, "import", tmp_path / "dump.rdb")
        if is_flat:
            check_copy(target, count, "import", "-", input=lines)


@pytest.mark.parametrize("policy", ["all", "volatile", "none"])
def test_a_backup_keeps_a_value_of_a_fifth_of_the_memory_that_is_rewritten(machine, policy):
    machine.start(f"--eviction={policy}", *http_options(machine)).ready()
    client, size = redis.Redis(machine.address), 13_000_000
    client.set("large", b"a" * size)
    parts = [json.loads(http(machine, "/v1/collections/large"))]
    before = machine.counters()["table_bytes"]
    for at in range(0, size, 100_000):
        client.setrange("large", at, b"b" * 100_000)
    wait_for(lambda: machine.counters()["table_bytes"] > before + 4_000_000, 30, "the charge to the budget")
    while parts[-1]["next_part"]:
        parts.append(json.loads(http(machine, f"/v1/collections/large?part={parts[-1]['next_part']}")))
    assert sum(part["value"].count("a") for part in parts) == size
    wait_for(lambda: machine.counters()["table_bytes"] < before + 1_000_000, 30, "the end of the charge")


@pytest.mark.parametrize("layout", ["node", pytest.param("cluster", marks=pytest.mark.long)])
def test_a_node_with_a_password_is_saved_from_its_machine(machine, tmp_path, layout):
    if layout == "cluster":
        cluster = make_cluster(machine, "all")
        key = secret(tmp_path / "key", "ab" * 32)
        cluster.start(*ALL, options=("--requirepass", "pw", f"--cluster.key-file={key}"))
        cluster.settle()
    else:
        machine.start("--requirepass", "pw").ready()
    assert "native" not in run(machine, "sockets")
    client = redis.Redis(machine.address, password="pw")
    items = {b"\xff%d" % i: b"\xfe" * (900_000 if i < 5 else i) for i in range(1500)} | {b"large": bytes(3_000_000)}
    for key, value in items.items():
        client.set(key, value, ex=1000)
    assert run(machine, "backup", tmp_path / "archive").startswith("1501 items saved")
    client.flushall()
    done = machine.cli("restore", tmp_path / "archive")
    assert (done.returncode, done.stdout, done.stderr) == (0, "1501 stored\n", "")
    assert all(client.get(key) == value for key, value in items.items()) and 0 < client.ttl(b"\xff9") <= 1000
    line = machine.cli("export", "--hex", "-", input="ff39").stdout
    assert client.delete(b"\xff9") and machine.cli("import", "-", input=line).returncode == 0 and client.get(b"\xff9")


@pytest.mark.long
def test_a_restore_without_the_native_port_notices_evictions(machine, tmp_path):
    node = machine.start("--memory=256M").ready()
    redis.Redis(machine.address).eval("for i = 1, 300 do redis.call('set', i, string.rep('x', 9e4)) end", 0)
    run(machine, "backup", tmp_path / "archive")
    node.kill()
    machine.start("--requirepass", "pw", "--memory=16M").ready()
    done = machine.cli("restore", tmp_path / "archive")
    assert done.returncode == 1 and "has evicted" in done.stderr


def test_a_denial_ends_a_backup_at_once(machine, tmp_path):
    users = write_users(f"{machine.dir}/users", ADMIN, "user default on nopass ~own:* +@all")
    machine.start(users, *http_options(machine, "metrics")).ready()
    redis.Redis(machine.address, username="admin", password="pw").set("other", 1)
    by_http = "-H", machine.address, f"--control=http://{machine.address}:7480", "-k", secret(tmp_path / "t", "t" * 24)
    for options, reason in ((), "users file"), (by_http, "scope"):
        done = machine.cli("backup", "--timeout=30s", *options, tmp_path / "archive")  # repetitions would take 450 s
        assert done.returncode == 4 and reason in done.stderr and "No archive" in done.stderr
