"""What an operator uses in an incident, on real nodes: hot keys, slow commands, clients, MONITOR and CONFIG SET."""
import itertools
import json
import random
import re
import signal
import socket
import subprocess
import time

import pytest
import redis

import clients
import local
from rack import wait_for
from test_cluster_persistence import PATIENCE
from test_collections import TWO, found_cluster, run
from test_lists import await_blocked, block
from test_passwords import secret
from test_persistence import fill, start
from test_pubsub import Connection

SPIN = "local x = 0 for i = 1, 6000000 do x = x + i end"
HOSTILE = b"\x1b]0;title\x07\x1b[2J\n<img src=x>\xff"


@pytest.fixture(scope="module")
def cluster():
    with local.machine() as made:
        yield found_cluster(made)


def connection(machine, node=1, **how):
    return Connection((machine.address, 6378 + node), **how)


def ask_all(link, commands):
    for first in range(0, len(commands), 500):
        link.send_packed_command(link.pack_commands(commands[first:first + 500]))
        for _ in commands[first:first + 500]:
            link.read_response()


def answer_of(done, status=0):
    assert done.returncode == status, done.stdout + done.stderr
    return json.loads(done.stdout)


def leader_of(cluster, key):
    return answer_of(cluster.cli("owners", key, "--json"))["owners"][0]["node_id"]


def is_closed(link):
    """Raises TimeoutError for an open connection."""
    try:
        while link.plain.recv(1 << 16):
            pass
    except ConnectionResetError:
        pass
    return True


def is_silent(link):
    return not link.can_read(timeout=0.3)


def fields_of(line):
    return dict(field.split("=", 1) for field in line.decode().split())


def slow_commands(link):
    return [entry[3] for entry in link.ask("SLOWLOG", "GET", -1)]


def memcached(machine, node=1):
    link = socket.create_connection((machine.address, 11210 + node), PATIENCE)
    link.sendall(b"get nothing\r\n")
    assert link.recv(99) == b"END\r\n"
    return link


# --- hot keys ------------------------------------------------------------------------------------

@pytest.mark.long
def test_the_ten_hottest_keys_of_a_zipf_load_over_three_nodes(cluster):
    draw, names = random.Random(1), [f"zipf:{rank}" for rank in range(100_000)]
    weights = list(itertools.accumulate((rank + 1) ** -0.99 for rank in range(len(names))))
    links = [connection(cluster.machine, node) for node in (1, 2, 3) for _ in range(4)]
    cluster.retry(lambda client: client.mset(dict.fromkeys(names[:100], "v")))
    for link in links * 40:
        ask_all(link, [("GET", name) for name in draw.choices(names, cum_weights=weights, k=500)])
    hot = answer_of(cluster.cli("hot", "--json", "--limit", 14, node=2))
    found = [key["key"] for key in hot["keys"]]
    # The tenth key has a tenth more requests than the eleventh, which a sample cannot always tell.
    assert found[:2] == names[:2] and set(found) >= set(names[:10]) and not hot["absent"], found
    share = hot["keys"][0]["requests_per_second"] / hot["requests_per_second"]
    assert share == pytest.approx(1 / weights[-1], rel=0.2)
    assert all(leader_of(cluster, key["key"]) in key["nodes"] for key in hot["keys"][:3])  # replicas read too
    assert sorted(hot["sources"][0]["nodes"]) == ["n1", "n2", "n3"] and len(hot["clients"]) == len(links)
    assert re.search(r"KEY\n +\d+\.\d% .* n\d(, ?n\d)* +zipf:0\n", cluster.cli("hot").stdout)
    clients.have("redis-cli")
    for port in (6379, 6380):  # at least one of them does not lead the key
        said = subprocess.run(["redis-cli", "-h", cluster.machine.address, "-p", str(port), "--hotkeys"],
                              capture_output=True, text=True, timeout=PATIENCE).stdout
        assert re.search(r"hot key found with counter: \d+\tkeyname: \"?([\w:]+)", said)[1] == "zipf:0", said


def test_every_protocol_counts_and_names_stay_text(machine):
    _, client = start(machine, "off", *TWO, "--writers=all")
    udp, link, text = machine.client(), connection(machine), memcached(machine)
    client.mset({"native": 1, "memcached": 1, "rare and big": b"x" * 900_000})
    for _ in range(500):
        udp.get(b"native")
    for _ in range(400):
        text.sendall(b"get memcached\r\n")
        assert text.recv(99).endswith(b"END\r\n")
    ask_all(link, [("RPUSH", HOSTILE, 1)] * 300 + [("SELECT", 3)] + [("INCR", "é" * 100)] * 200)
    ask_all(link, [("MULTI",), ("GET", "{t}1"), ("GET", "{t}2"), ("EXEC",)] * 100)
    hot = answer_of(machine.cli("hot", "--json"))
    assert [(key["key"], key["database"]) for key in hot["keys"] if key["key_encoding"] != "base64"][:3] == \
        [("native", 0), ("memcached", 0), ("é" * 64, 3)]
    assert {"{t}1", "{t}2"} < {key["key"] for key in hot["keys"]}
    assert (hot["big_keys"][0]["key"], hot["big_keys"][0]["largest_bytes"]) == ("rare and big", 900_012)
    table = run(machine, "hot")
    assert r"\x1b]0;title\x07\x1b[2J\x0a<img src=x>\xff" in table and "... (200 bytes)  (database 3)" in table
    assert client.info("stats")["total_commands_processed"] == pytest.approx(1805, abs=10)
    assert "img" not in run(machine, "metrics")


# --- slow commands -------------------------------------------------------------------------------

def test_the_slow_log_has_the_cause_and_not_those_who_waited(cluster):
    links = {node: connection(cluster.machine, node) for node in (1, 2, 3)}
    owner = int(leader_of(cluster, "{slow}")[1:])
    other = owner % 3 + 1
    for link in links.values():
        link.ask("CONFIG", "SET", "slowlog-log-slower-than", 200_000, "latency-monitor-threshold", 200)
        link.ask("SLOWLOG", "RESET")  # on a busy machine, commands of earlier tests were slow by the default threshold
    links[other].ask("CLIENT", "SETNAME", "<report>")
    links[other].send_command("EVAL", SPIN.replace("6", "60"), 1, "{slow}", HOSTILE)
    wait_for(lambda: re.search(r"^long_steps +[1-9]", cluster.cli("stats", node=owner).stdout, re.M), PATIENCE,
             "a step")
    assert links[owner].ask("SET", "{slow}waits", 1) and links[other].read_response() is None
    found = answer_of(cluster.cli("slow", "--json", node=owner))["commands"]
    assert [(entry["node_id"], entry["name"], entry["command"][:13]) for entry in found] == \
        [(f"n{other}", "<report>", 'EVAL "local x')]
    assert r'{slow} "\x1b]0;title\a\x1b[2J\n<img src=x>\xff"' in cluster.cli("slow").stdout
    assert links[other].ask("LATENCY", "LATEST")[0][::2] == [b"command", found[0]["duration_us"] // 1000]
    assert b"SLOWLOG GET" in links[other].ask("LATENCY", "DOCTOR")


def test_commands_of_many_passes_or_parts_have_one_entry(machine):
    _, client = start(machine, "off", *TWO, "--resp.slow-log-time=0s", "--resp.slow-log-length=50")
    link = connection(machine)
    fill(client, 20_000)
    for _ in range(3):
        client.rpush("list", *[b"x" * 1000] * 800)
    link.ask("SLOWLOG", "RESET")
    assert len(link.ask("KEYS", "key*")) == 20_000 and len(link.ask("LRANGE", "list", 0, -1)) == 2400
    assert link.ask("SET", "large", b"v" * 500_000) and link.ask("BLPOP", "none", 1.2) is None
    ask_all(link, [("MULTI",), ("INCR", "a"), ("PING",), ("EXEC",), ("MGET", *range(200))])
    assert slow_commands(link)[::-1] == [
        [b"SLOWLOG", b"RESET"], [b"KEYS", b"key*"], [b"LRANGE", b"list", b"0", b"-1"],
        [b"set", b"large", b"... (500000 more bytes)"], [b"BLPOP", b"none", b"1.2"], [b"MULTI"],
        [b"EXEC", b"incr a", b"ping"], [b"MGET", *(b"%d" % i for i in range(30)), b"... (170 more arguments)"]]
    assert client.info("commandstats")["cmdstat_blpop"]["usec"] < 1_000_000
    ask_all(link, [("PING",)] * 100)
    assert link.ask("SLOWLOG", "LEN") == 50


# --- clients -------------------------------------------------------------------------------------

def test_kill_and_unblock_reach_every_worker(machine):
    _, client = start(machine, "off", *TWO)
    admin, idle = connection(machine), [connection(machine) for _ in range(300)]
    ids = [link.ask("CLIENT", "ID") for link in idle]
    assert len({number % 2 for number in ids}) == 2
    for link, number, how in zip(idle[:4], ids, (("ERROR",), (), ("TIMEOUT",), ("ERROR",))):
        assert admin.ask("CLIENT", "UNBLOCK", number) == 0
        link.send_command(*(("XREAD", "BLOCK", 0, "STREAMS", "s", "$") if link is idle[3] else ("BLPOP", "q", 0)))
        await_blocked(client, 1)
        assert fields_of(admin.ask("CLIENT", "LIST", "ID", number))["cmd"] in ("blpop", "xread")
        assert admin.ask("CLIENT", "UNBLOCK", number, *how) == 1
        if how == ("ERROR",):
            pytest.raises(redis.ResponseError, link.read_response).match("^UNBLOCKED")
        else:
            assert link.read_response() is None
    client.connection_pool.disconnect()
    idle[0].subscribed("news")
    assert admin.ask("CLIENT", "KILL", "TYPE", "pubsub") == 1 and is_closed(idle[0])
    assert admin.ask("CLIENT", "KILL", "%s:%d" % idle[1].plain.getsockname()) == b"OK" and is_closed(idle[1])
    assert admin.ask("CLIENT", "KILL", "ID", ids[2], "MAXAGE", 3600) == 0
    assert admin.ask("CLIENT", "KILL", "ID", ids[2], "LADDR", f"{machine.address}:6379", "USER", "default") == 1
    ask_all(admin, [("MULTI",), ("CLIENT", "KILL", "ID", ids[3]), ("SET", "after", 1)])
    text = memcached(machine)
    assert admin.ask("EXEC") == [1, b"OK"]
    assert admin.ask("CLIENT", "KILL", "TYPE", "normal") == 296 and all(map(is_closed, idle))
    assert admin.ask("CLIENT", "LIST").count(b"\n") == 1
    assert admin.ask("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "no") == 1 and is_closed(admin)
    text.sendall(b"get after\r\n")
    assert b"VALUE" in text.recv(99)


def test_the_command_line_lists_and_ends_clients_of_all_nodes(cluster):
    machine = cluster.machine
    cluster.ask("SET", "big", b"v" * 500_000)
    links = [connection(machine, node) for node in (1, 2, 3) for _ in range(60)]
    deaf, text = connection(machine, 3, receive_buffer=4096), memcached(machine, 2)
    for link in links:
        link.ask("CLIENT", "SETNAME", "pool")
    reader = connection(machine, 3)
    ask_all(reader, [("CLIENT", "SETNAME", "reader"), ("GET", "big")])
    deaf.ask("CLIENT", "SETNAME", "deaf")
    deaf.send_packed_command(deaf.pack_commands([("GET", "big")] * 40))
    wait_for(lambda: answer_of(cluster.cli("clients", "--json"))["clients"][0]["name"] == "deaf", PATIENCE, "its rank")
    listed = answer_of(cluster.cli("clients", "name=pool", "--json", "--limit", 5))
    assert (listed["count"], len(listed["clients"])) == (180, 5)
    assert {name: listed["clients"][0][name] for name in ("cmd", "tot-cmds", "tot-net-in", "tot-net-out")} == \
        {"cmd": "client|setname", "tot-cmds": 1, "tot-net-in": 39, "tot-net-out": 5}
    assert re.search(r"n2 .* get +\(memcached\)\n1 connection\n", cluster.cli("clients", "protocol=memcached").stdout)
    for wrong, reason in ((["kill"], "at least one"), (["kill", "nmae=pool"], "a filter is"), (["id=1"], "give node"),
                          (["host=x"], "IP address"), (["node=n9"], "no node")):
        done = cluster.cli("clients", *wrong)
        assert done.returncode > 1 and reason in done.stderr, done
    assert answer_of(cluster.cli("clients", "kill", "name=\x1b", "--json"))["count"] == 0
    assert answer_of(cluster.cli("clients", "name=reader", "--json"))["clients"][0]["omem"] == 0
    found, = answer_of(cluster.cli("clients", "name=deaf", "--json"))["clients"]
    assert found["cmd"] == "get" and found["omem"] > 500_000
    assert "1 connection closed" in cluster.cli("clients", "kill", "node=n3", f"id={found['id']}").stdout
    assert answer_of(cluster.cli("clients", "kill", "name=pool", "node=n2", "--json"))["count"] == 60
    assert all(map(is_closed, [deaf, *links[60:120]])) and links[0].ask("PING")
    host = links[0].plain.getsockname()[0]
    assert cluster.cli("clients", "kill", f"host={host}").returncode == 0 and all(map(is_closed, links))
    assert pytest.raises(ConnectionResetError, text.recv, 9) and "\x1b" not in cluster.nodes[1].log()


@pytest.mark.parametrize("mode", ["WRITE", "ALL"])
def test_a_pause_holds_commands_in_their_order(machine, mode):
    _, client = start(machine, "off", *TWO, "--tcp.partial=1s", "--tcp.idle-timeout=0s")
    admin, writers = connection(machine), [connection(machine) for _ in range(8)]
    ask_all(writers[0], [("MULTI",), ("INCR", "k0")])
    writers[1].ask("SCRIPT", "LOAD", "return 1")
    assert admin.ask("CLIENT", "PAUSE", 3_600_000, mode) == b"OK"
    writers[0].send_command("EXEC")
    writers[1].send_command("EVAL", "return redis.call('INCR', KEYS[1])", 1, "k1")
    writers[2].send_command("SET", "k2", b"v" * 20_000)
    for i, link in enumerate(writers[3:], 3):
        link.send_packed_command(link.pack_commands([("SET", f"k{i}", i), ("GET", f"k{i}")]))
    writers[7].plain.shutdown(socket.SHUT_WR)
    time.sleep(2.5)  # beyond tcp.partial
    assert not any(link.can_read() for link in writers) and machine.counters()["items"] == 0
    reader = connection(machine)
    reader.send_command("GET", "k3")
    assert is_silent(reader) if mode == "ALL" else reader.read_response() is None
    assert connection(machine).ask("CLIENT", "UNPAUSE") == b"OK"
    assert [link.read_response() for link in writers] == [[1], 1, *[b"OK"] * 6]
    assert [link.read_response() for link in writers[3:]] == [b"3", b"4", b"5", b"6", b"7"]
    began = time.monotonic()
    ask_all(admin, [("CLIENT", "PAUSE", 300, mode), ("SET", "late", 1)])
    assert time.monotonic() - began >= 0.29 and client.get("late") == b"1"


# --- MONITOR -------------------------------------------------------------------------------------

def test_a_monitor_sees_all_workers_and_protocols_and_no_password(machine, tmp_path):
    start(machine, "off", *TWO, "--resp.password-file", secret(tmp_path / "password", "sesame"),
          "--resp.slow-log-time=0s", "--auth.open=memcached,native")
    watcher, links = connection(machine), [connection(machine) for _ in range(8)]
    watcher.ask("AUTH", "sesame")
    assert watcher.ask("MONITOR") == b"OK"
    for i, link in enumerate(links):
        link.ask(*(("AUTH", "default", "sesame") if i % 2 else ("HELLO", 2, "AUTH", "default", "sesame")))
        ask_all(link, [("SET", f"k{i}", n) for n in range(200)])
    pytest.raises(redis.ResponseError, links[0].ask, "CONFIG", "SET", "requirepass", "sesame")
    memcached(machine)
    machine.client().set(b"udp", b"\r\n")
    lines = [watcher.read_response().decode() for _ in range(8 * 201 + 2)]
    for i in range(8):
        assert [line.split()[-1] for line in lines if f'"k{i}"' in line] == [f'"{n}"' for n in range(200)]
    assert sum(line.endswith((' "get" "nothing"', r' "set" "udp" "\r\n"')) for line in lines) == 2
    logged = slow_commands(links[0])
    assert [b"CONFIG", b"SET", b"requirepass", b"(redacted)"] in logged and "sesame" not in f"{lines}{logged}"
    assert watcher.ask("RESET") == b"RESET" and links[0].ask("PING") and is_silent(watcher)


def test_a_monitor_that_does_not_read_is_closed(machine):
    node, client = start(machine, "off", *TWO)
    deaf, link = connection(machine, receive_buffer=4096), connection(machine)
    assert deaf.ask("MONITOR") == b"OK"
    for _ in range(200):
        ask_all(link, [("SET", "k" * 200, "v" * 200)] * 1000)
        if machine.counters()["monitors_closed"]:
            break
    assert machine.counters()["monitors_closed"] == 1 and is_closed(deaf) and client.ping()
    assert "refused MONITOR of client" in node.log()


# --- settings ------------------------------------------------------------------------------------

def test_config_set_holds_until_a_reload(machine):
    node, client = start(machine, "off", *TWO)
    link = connection(machine)
    fill(client, 40_000, b"v" * 1000)
    assert link.ask("CONFIG", "SET", "maxmemory", "24mb", "slowlog-max-len", 7, "loglevel", "warning") == b"OK"
    assert client.config_get("maxmemory") == {"maxmemory": str(24 << 20)}
    wait_for(lambda: client.info("memory")["used_memory"] <= 24 << 20, PATIENCE, "evictions")
    wait_for(lambda: "changed memory to 24M with CONFIG SET" in node.log(), PATIENCE, "the log's line")
    for name, value, reason in (("maxmemory", "1gb", "not exceed the setting memory"), ("maxmemory", 0, "at least"),
                                ("maxmemory-policy", "noeviction", "change the setting eviction"),
                                ("appendonly", "yes", "persistence.mode"), ("hz", 1, "Unknown option")):
        pytest.raises(redis.ResponseError, link.ask, "CONFIG", "SET", "slowlog-max-len", 8, name, value).match(reason)
    assert link.ask("CONFIG", "SET", "appendonly", "no", "maxmemory-policy", "allkeys-lfu") == b"OK"
    assert client.config_get("slowlog-max-len") == {"slowlog-max-len": "7"}
    assert {"memory", "log_level", "resp.slow_log_length"} == set(answer_of(machine.cli("reload", "--json"))["changed"])
    assert link.ask("CONFIG", "GET", "maxmemory", "slowlog-max-len", "loglevel") == \
        [b"loglevel", b"notice", b"maxmemory", b"%d" % (64 << 20), b"slowlog-max-len", b"128"]


# --- evicted queues ------------------------------------------------------------------------------

@pytest.mark.parametrize("kind", ["list", "stream"])
def test_the_first_eviction_of_a_queue_is_logged(machine, kind):
    node, client = start(machine, "off", *TWO, "--eviction=all")
    client.rpush("plain list", 1)
    fill(client, 70_000, b"v" * 1000)
    assert not client.exists("plain list") and machine.counters()["evicted_queues"] == 0
    if kind == "list":
        client.rpush(HOSTILE, *range(5000))
        assert client.brpop([HOSTILE], 1)  # its consumer is busy from now on
    else:
        client.xgroup_create(HOSTILE, "g", mkstream=True)
        waiter = block((machine.address, 6379), "XREAD", "BLOCK", 0, "STREAMS", HOSTILE, "$")
        await_blocked(client, 1)
        waiter.disconnect()
    for round_ in range(30):
        for part in range(30):  # only keys that are read again displace one that was read
            fill(client, 1000, b"v" * 1000, f"more{round_}:{part}:")
            client.mget([f"more{round_}:{part}:{i}" for i in range(1000)] * 2)
        if machine.counters()["evicted_queues"]:
            break
    wait_for(lambda: "evicted a queue" in node.log(), PATIENCE, "the warning")
    line, = re.findall(r"WARN.*evicted a queue.*", node.log())
    assert "eviction" in line and line.endswith(r'"\x1b]0;title\a\x1b[2J\n<img src=x>\xff"')


# --- when nodes fail -----------------------------------------------------------------------------

@pytest.mark.long
def test_the_others_answer_while_nodes_are_down(machine):
    cluster = found_cluster(machine)
    link = connection(machine)
    link.ask("CLIENT", "SETNAME", "survivor")
    cluster.terminate(3)
    cluster.nodes[2].process.send_signal(signal.SIGSTOP)
    members = wait_for(lambda: (found := answer_of(cluster.cli("members", "--json"))["members"]) and
                       sum(member["status"] == "Dead" for member in found) == 2 and found, PATIENCE, "two deaths")
    assert {member["node_id"] for member in members if member["stopped"]} == {"n3"}
    for command in ("hot", "slow", "clients"):
        answer = answer_of(cluster.cli(command, "--json"), 1)
        assert {node["node_id"] for node in answer["absent"]} == {"n2", "n3"}
    assert "survivor" in [client["name"] for client in answer["clients"]]
    assert b"name=survivor" in link.ask("CLIENT", "LIST")
    done = cluster.cli("clients", "kill", "name=survivor")
    assert "n2 is missing here" in done.stderr and is_closed(link)


def test_resetstat_leaves_the_counters_of_prometheus(machine):
    _, client = start(machine, "off", *TWO)
    client.mget("a", "b", "c")
    assert client.config_resetstat() and client.get("a") is None
    assert client.info("stats")["keyspace_misses"] == 1
    misses = re.findall(r"^slipring_\S*get_misses\S* (\d+)$", machine.cli("metrics").stdout, re.M)
    assert sum(map(int, misses)) == 4
