"""The cluster as Redis clients see it: resp.cluster, the second port, the slot map and INFO."""
import os
import re
import socket

import pytest

import clients
import cluster as lab_cluster
import rack
from clients import End, have

NODES = ("n1", "n2", "n3")
PLAIN, SECOND = 6379, 6380
KEYS = [f"key-{i}" for i in range(300)]


def read_reply(file):
    line = file.readline().decode()
    kind, rest = line[0], line[1:-2]
    if kind == "*":
        return [read_reply(file) for _ in range(int(rest))]
    if kind == "$":
        return None if rest == "-1" else file.read(int(rest) + 2)[:-2].decode()
    return int(rest) if kind == ":" else line[:-2]


def pipeline(lab, node, commands, port=PLAIN):
    with lab.socket(kind=socket.SOCK_STREAM) as sock, sock.makefile("rb") as file:
        sock.settimeout(10)
        sock.connect((lab.address(node) if node in NODES else node, port))
        sock.sendall("".join(f"{command}\r\n" for command in commands).encode())
        return [read_reply(file) for _ in commands]


def ask(lab, node, command, port=PLAIN):
    return pipeline(lab, node, [command], port)[0]


def field(lab, node, command, name):
    return re.search(rf"^{name}:(.*)\r$", ask(lab, node, command), re.M)[1]


def counted(*texts):
    """(keys, expires), summed over replies to INFO."""
    found = [numbers for text in texts for numbers in re.findall(r"db0:keys=(\d+),expires=(\d+)", text)]
    return sum(int(keys) for keys, _ in found), sum(int(expires) for _, expires in found)


def fill(lab):
    """Stores KEYS, a third of them with an expiry."""
    commands = [f"SET {key} {key}" + (" EX 600" if i % 3 == 0 else "") for i, key in enumerate(KEYS)]
    assert set(pipeline(lab, "n1", ["FLUSHALL", *commands])) == {"+OK"}


def await_replicas(lab, count):
    """Nodes that have settled agree on one table, so one of them is asked."""
    rack.wait_for(lambda: {len(span) for span in ask(lab, "n1", "CLUSTER SLOTS")} == {3 + count}, 30,
                  f"every range has {count} replicas")
    lab.await_settled()


def redis_py(lab, script):
    have("py:redis")
    head = f"import redis\nhost = '{lab.address()}'\nkeys = {KEYS}\n"
    return End(lab, "node", lab.address()).run("/usr/bin/python3", "-c", head + script).stdout.split()


EACH_KEY_ONCE = """
r = redis.RedisCluster(host, 6379, decode_responses=True, read_from_replicas=True)
assert sorted(r.scan_iter(count=100)) == sorted(r.keys(target_nodes=r.PRIMARIES)) == sorted(keys)
assert [r.get(key) for key in keys] == keys
print(len(r.get_primaries()), len(r.get_replicas()), r.dbsize(target_nodes=r.PRIMARIES))
"""


@pytest.fixture(scope="module")
def three():
    with lab_cluster.cluster("o", nodes=3, settings=clients.settings(), arguments=("--rf", 3)) as lab:
        yield lab


@pytest.fixture
def lab(three):
    three.await_settled()
    await_replicas(three, 2)
    fill(three)
    return three


def test_redis_py_sees_each_key_once(lab):
    assert redis_py(lab, EACH_KEY_ONCE) == ["3", "3", "300"]


def test_phpredis_sees_each_key_once(lab):
    have("php")
    end = End(lab, "node", lab.address())
    if "redis" not in end.run("php", "-m").stdout.split():
        pytest.skip("php-redis is not installed: scripts/deps test")
    script = """$r = new RedisCluster(null, [$argv[1] . ":6379"]);
                $keys = $r->keys("*");
                $r->setOption(RedisCluster::OPT_SLAVE_FAILOVER, RedisCluster::FAILOVER_DISTRIBUTE_SLAVES);
                foreach ($keys as $key) echo $r->get($key), "\n";"""
    assert sorted(end.run("php", "-r", script, "H").stdout.split()) == sorted(KEYS)


def test_plain_clients_see_all_keys_and_info_counts_each_once(lab):
    assert [ask(lab, node, "DBSIZE") for node in NODES] == [300] * 3
    led = [ask(lab, node, "DBSIZE", SECOND) for node in NODES]
    texts = [ask(lab, node, "INFO keyspace") for node in NODES]
    assert [counted(text)[0] for text in texts] == led and counted(*texts) == (300, 100)
    assert ask(lab, "n2", "FLUSHALL") == "+OK"
    assert counted(*(ask(lab, node, "INFO") for node in NODES)) == (0, 0)


def test_a_client_that_starts_at_the_second_port_and_asks_each_master_sees_each_key_once(lab):
    """StackExchange.Redis takes the addresses from CLUSTER NODES, and their roles from INFO."""
    listed = [re.split("[:@]", line.split()[1])[:2] for line in ask(lab, "n1", "CLUSTER NODES", SECOND).splitlines()]
    assert [lab.address(), str(SECOND)] in listed and field(lab, "n1", "INFO", "role") == "master"
    assert all("role:master" in ask(lab, host, "INFO", int(port)) for host, port in listed)
    assert sorted(key for host, port in listed for key in ask(lab, host, "KEYS *", int(port))) == sorted(KEYS)


def test_only_the_leader_answers_on_the_second_port(lab):
    replies = [ask(lab, node, "GET key-1", SECOND) for node in NODES]
    leader = lab.address(NODES[replies.index("key-1")])
    slot = ask(lab, "n1", "CLUSTER KEYSLOT key-1")
    assert sorted(replies) == [f"-MOVED {slot} {leader}:{SECOND}"] * 2 + ["key-1"]


def test_a_node_that_is_cut_off_or_has_not_joined_lists_no_slots(lab):
    def check_failed():
        assert field(lab, "n3", "CLUSTER INFO", "cluster_state") == "fail"
        assert field(lab, "n3", "INFO", "redis_mode") == "cluster"
        for command in ("CLUSTER SLOTS", "CLUSTER SHARDS"):
            assert ask(lab, "n3", command).startswith("-CLUSTERDOWN ")
        assert counted(ask(lab, "n3", "INFO")) == (0, 0)

    run_id = field(lab, "n3", "INFO", "run_id")
    lab("partition", "n3", "n1,n2")
    try:
        rack.wait_for(lambda: field(lab, "n3", "CLUSTER INFO", "cluster_state") == "fail", 20, "n3 notices the cut")
        check_failed()
        assert field(lab, "n1", "CLUSTER INFO", "cluster_state") == "ok"
        assert field(lab, "n3", "INFO", "run_id") == run_id
        lab("kill", "n3", "-9")
        lab("start", "n3")
        check_failed()
        assert re.fullmatch("[0-9a-f]{40}", run_id) and field(lab, "n3", "INFO", "run_id") != run_id
    finally:
        lab("heal")
    rack.wait_for(lambda: field(lab, "n3", "CLUSTER INFO", "cluster_state") == "ok", 20, "n3 has joined")


def test_a_node_without_a_second_port_is_named_by_its_first(lab):
    """Nodes of older releases have no second port either."""
    def ports_of_n3():
        return {(rank == 0, port) for span in ask(lab, "n1", "CLUSTER SLOTS")
                for rank, (host, port, *_) in enumerate(span[2:]) if host == lab.address("n3")}

    assert ports_of_n3() == {(True, SECOND), (False, PLAIN)}
    lab("kill", "n3", "-9")
    lab("start", "n3", "--set", f"resp.cluster_port={PLAIN}", "--wait")
    rack.wait_for(lambda: ports_of_n3() == {(True, PLAIN)}, 30, "n3 leads on its only port")
    with pytest.raises(ConnectionRefusedError):
        ask(lab, "n3", "PING", SECOND)


def test_a_node_that_has_left_lists_no_slots(three):
    three.post("n3", "/cluster/leave")
    rack.wait_for(lambda: b"has left" in three.http("n3", "GET", "/readyz")[2], 30, "n3 has left")
    assert field(three, "n3", "CLUSTER INFO", "cluster_state") == "fail"
    assert ask(three, "n3", "CLUSTER SLOTS").startswith("-CLUSTERDOWN this node has left")


def check_roles(lab):
    """Each address has one id and one role, whichever command a client asks, and each master has a replica."""
    def listed(node, port):
        return [line.split() for line in ask(lab, node, "CLUSTER NODES", port).splitlines()]

    lines = listed("n1", PLAIN)
    addresses = {line[0]: (line[1].split(":")[0], int(line[1].split(":")[1].split("@")[0])) for line in lines}
    roles = {line[0]: line[2].removeprefix("myself,") for line in lines}
    assert len(set(addresses.values())) == 6 == int(field(lab, "n1", "CLUSTER INFO", "cluster_known_nodes"))
    assert sorted(line[3] for line in lines if line[3] != "-") == sorted(i for i in roles if roles[i] == "master")
    for name, _, _, master, *_ in lines:
        host, port = addresses[name]
        own, info, role, hello, replicas = pipeline(
            lab, host, ["CLUSTER MYID", "INFO replication", "ROLE", "HELLO 2", f"CLUSTER REPLICAS {name}"], port)
        assert [own] == [name] == [line[0] for line in listed(host, port) if "myself" in line[2]]
        assert role[0] == roles[name] and f"role:{role[0]}\r" in info and "master_repl_offset:0\r" not in info
        assert hello[hello.index("role") + 1] == role[0].replace("slave", "replica")
        if master == "-":
            assert [(line.split()[0], line.split()[3]) for line in replicas] == [
                (line[0], name) for line in lines if line[3] == name]
            assert (role[2][0][0], int(role[2][0][1])) == addresses[replicas[0].split()[0]]
        else:
            assert tuple(role[1:3]) == addresses[master] and "not a master" in replicas
            assert pipeline(lab, host, ["READONLY", *(f"GET {key}" for key in KEYS[:30])], port)[1:] == KEYS[:30]
    in_slots = {(node[2], tuple(node[:2]), rank == 0) for span in ask(lab, "n2", "CLUSTER SLOTS")
                for rank, node in enumerate(span[2:])}
    shards = [dict(zip(node[::2], node[1::2])) for shard in ask(lab, "n3", "CLUSTER SHARDS") for node in shard[3]]
    assert in_slots == {(node["id"], (node["ip"], node["port"]), node["role"] == "master") for node in shards} == {
        (name, addresses[name], roles[name] == "master") for name in roles}


def test_redirect_names_replicas_by_the_second_port():
    settings = clients.settings(**{"resp.cluster": "redirect"})
    with lab_cluster.cluster("r", nodes=3, settings=settings, arguments=("--rf", 2)) as lab:
        lab.await_settled()
        await_replicas(lab, 1)
        assert {(span[2][1], span[3][1]) for span in ask(lab, "n1", "CLUSTER SLOTS")} == {(PLAIN, SECOND)}
        store = "r = redis.RedisCluster(host, 6379)\nassert all(r.set(key, key) for key in keys)\n"
        assert redis_py(lab, store + EACH_KEY_ONCE) == ["3", "3", "300"]
        assert ask(lab, "n1", "DBSIZE", SECOND) == 300
        check_roles(lab)


def test_a_single_node_with_redirect_is_a_cluster():
    with rack.lab("s", settings=clients.settings(**{"resp.cluster": "redirect"}), no_huge=True) as lab:
        fill(lab)
        assert redis_py(lab, EACH_KEY_ONCE) == ["1", "0", "300"]


@pytest.fixture(scope="module")
def standalone():
    with clients.both("f", settings={"resp.cluster": "off"}, workers=2) as ends:
        yield ends["node"].lab


def test_off_answers_as_a_standalone_redis(standalone):
    have("redis-server")
    commands = ["CLUSTER INFO", "CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES", "CLUSTER MYID", "CLUSTER HELP",
                "CLUSTER KEYSLOT a", "CLUSTER COUNTKEYSINSLOT x", "CLUSTER REPLICAS x", "READONLY", "READWRITE",
                "ASKING", "INFO cluster", "CONFIG GET cluster-enabled", "MULTI", "CLUSTER INFO", "EXEC"]
    assert pipeline(standalone, "n1", commands) == pipeline(standalone, "127.0.0.1", commands)


def test_expires_follows_every_change(standalone):
    have("redis-server")
    changes = ["FLUSHALL", "MSET a 1 b 1 c 1 d 1", "EXPIRE a 600", "SET b 2 EX 600", "SET b 3 KEEPTTL", "INCR b",
               "PERSIST a", "SET b 4", "HSET h f 1", "EXPIRE h 600", "GETEX c EX 600", "RENAME c e", "DEL e",
               "FLUSHALL", "SET h 1 EX 600", "SET a 1"]
    commands = [command for change in changes for command in (change, "INFO keyspace")]
    ours, theirs = ([counted(text) for text in pipeline(standalone, host, commands)[1::2]]
                    for host in ("n1", "127.0.0.1"))
    assert ours == theirs


def test_the_shipped_configuration_is_standalone():
    with open(os.path.join(rack.ROOT, "scripts/slipring.yaml")) as file:
        assert "\nresp:\n  cluster: off\n" in file.read()
