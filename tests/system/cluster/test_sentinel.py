"""resp.cluster: sentinel, by the protocol. test_sentinel_clients.py has real clients."""
import contextlib
import json
import signal
import subprocess
import time

import pytest
import redis

import local
import users
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE
from test_logins import secret, warnings
from test_one_leader import OneLeader
from users import Error, Link, pairs

DATA, SENTINEL, TLS_DATA, TLS_SENTINEL = 6379, 26379, 6579, 26579
NO_KEYS = "ERR unknown command at the Sentinel port"


class Sentinels(OneLeader):
    def __init__(self, machine, **settings):
        super().__init__(machine, **{"resp.cluster": "sentinel", "cluster.gossip-interval": "500ms",
                                     "cluster.lease-time": "500ms", **settings})

    def link(self, n, port=SENTINEL):
        return Link((self.machine.address, port + n - 1))

    def tell(self, n, *words):
        """A slow machine may cost a node its majority for a moment, and the node then answers nobody."""
        def attempt():
            with contextlib.suppress(ConnectionError):
                return [self.link(n).ask("SENTINEL", *words)]
        return wait_for(attempt, PATIENCE, "an answer")[0]

    def master(self, n):
        return int(self.tell(n, "get-master-addr-by-name", "mymaster")[1]) - DATA + 1

    def flags(self, n, kind):
        return {int(entry["port"]) % 20000 - DATA + 1: entry["flags"]
                for entry in map(pairs, self.tell(n, kind, "mymaster"))}

    def listen(self, n):
        link = self.link(n)
        assert link.ask("PSUBSCRIBE", "*") == ["psubscribe", "*", 1]
        return link

    def address(self, n, port=DATA):
        return f"{self.machine.address} {port + n - 1}"


def await_event(link, channel, part=""):
    while (message := link.read())[-2] != channel or part not in message[-1]:
        pass
    return message[-1]


def is_closed_without_a_reply(link):
    with contextlib.suppress(ConnectionError):
        link.send(["PING"])
        return link.file.read(1) == b""
    return True


# --- a single node ----------------------------------------------------------------------------------------------------

@pytest.fixture(scope="module")
def single(tmp_path_factory):
    with local.machine() as machine:
        password = secret(tmp_path_factory.mktemp("sentinel") / "resp", "pw")
        machine.start("--resp.cluster=sentinel", "--resp.sentinel-name=cache", f"--resp.password-file={password}",
                      "--workers=2", "--resp.notify-keyspace-events=KEA").ready()
        yield machine


def test_a_single_node_names_itself(single):
    master = redis.Sentinel([(single.address, SENTINEL)]).master_for("cache", password="pw")
    assert master.set("key", 1) and master.role()[0] == b"master" and master.info()["redis_mode"] == "standalone"
    link = Link((single.address, SENTINEL))
    assert link.ask("SENTINEL", "get-master-addr-by-name", "cache") == [single.address, "6379"]
    assert link.ask_all([["SENTINEL", kind, "cache"] for kind in ("replicas", "sentinels")]) == [[], []]
    assert link.ask("SENTINEL", "get-master-addr-by-name", "mymaster") is None
    assert link.ask("SENTINEL", "master", "mymaster").endswith("resp.sentinel_name is cache")
    assert link.ask("ROLE") == ["sentinel", ["cache"]] and pairs(link.ask("HELLO"))["mode"] == "sentinel"
    assert f"master0:name=cache,status=ok,address={single.address}:6379,slaves=0,sentinels=1" in link.ask("INFO")
    assert "slipring status" in link.ask("SENTINEL", "set", "cache", "quorum", 1)
    assert "wrong number" in link.ask("SENTINEL", "master") and "MASTERS" in link.ask("SENTINEL", "help")


def test_the_first_words_of_rueidis_are_accepted(single):
    link = Link((single.address, SENTINEL))
    greeting, *replies = link.ask_all([command.split() for command in (
        "HELLO 3", "CLIENT TRACKING ON OPTIN", "CLIENT NO-EVICT ON", "CLIENT SETINFO LIB-NAME rueidis",
        "SUBSCRIBE +sentinel", "SENTINEL SENTINELS cache")])
    assert pairs(greeting)["proto"] == 3 and replies == ["OK", "OK", "OK", ["subscribe", "+sentinel", 1], []]


def test_the_port_runs_no_other_command_even_after_a_login(single):
    allowed = {"auth", "hello", "ping", "quit", "role", "info", "subscribe", "psubscribe", "unsubscribe",
               "punsubscribe", "acl|whoami",
               *(f"client|{name}" for name in ("caching", "capa", "getname", "getredir", "id", "info", "no-evict",
                                               "reply", "setinfo", "setname", "tracking", "trackinginfo"))}
    data, link = Link((single.address, DATA), "default"), Link((single.address, SENTINEL), "default")
    assert data.ask_all([["FLUSHALL"], ["SET", "key", "secret"]]) == ["OK", "OK"]
    commands = [sample.words for sample in users.samples() if sample.name not in allowed]
    commands += [["GET", "key"], ["SET", "key", "other"], ["GET", "key"]]  # these have a parser of their own
    for words, reply in zip(commands, link.ask_all(commands)):
        assert isinstance(reply, Error) and reply.startswith(NO_KEYS), words
    for words in ["SET", "key", "x" * (2 << 20)], ["MSET", *["key", "other"] * 40]:  # so have long commands
        link = Link((single.address, SENTINEL), "default")
        with contextlib.suppress(ConnectionError):
            assert link.ask(*words).startswith("ERR Protocol error") and link.is_closed()
    assert data.ask_all([["GET", "key"], ["DBSIZE"]]) == ["secret", 1]


def test_the_port_and_the_applications_do_not_hear_each_other(single):
    link, data = Link((single.address, SENTINEL)), Link((single.address, DATA), "default")
    link.send(["SUBSCRIBE", "+switch-master", "news"], ["PSUBSCRIBE", "*"])
    assert [link.read()[2] for _ in range(3)] == [1, 2, 3]
    assert data.ask_all([["PUBLISH", "+switch-master", "cache a 1 b 2"], ["PUBLISH", "news", 1], ["SET", "key", 1],
                         ["PUBSUB", "CHANNELS"], ["PUBSUB", "NUMPAT"]]) == [0, 0, "OK", [], 0]
    assert link.ask("PING") == ["pong", ""] and "allowed in this context" in link.ask("SENTINEL", "masters")
    assert link.ask("UNSUBSCRIBE", "news") == ["unsubscribe", "news", 2]
    assert link.ask_all([["PUNSUBSCRIBE"], ["UNSUBSCRIBE"], ["UNSUBSCRIBE"], ["PING"]]) == [
        ["punsubscribe", "*", 1], ["unsubscribe", "+switch-master", 0], ["unsubscribe", None, 0], "PONG"]
    assert "at most 255 bytes" in link.ask("SUBSCRIBE", "x" * 256)
    assert "2 KiB" in link.ask_all([["SUBSCRIBE", str(i) * 250] for i in range(9)])[8]


@pytest.mark.long
def test_only_a_subscriber_outlasts_the_idle_timeout(machine):
    machine.start("--resp.cluster=sentinel", "--tcp.idle-timeout=2s").ready()
    idle, subscriber = Link((machine.address, SENTINEL)), Link((machine.address, SENTINEL))
    subscriber.ask("SUBSCRIBE", "+switch-master")
    subscriber.ask("PING")
    assert idle.ask("PING") == "PONG" and idle.is_closed()
    time.sleep(2)
    assert subscriber.ask("PING") == ["pong", ""]


def test_the_open_port_takes_any_login_and_is_named_to_the_operator(single):
    link = Link((single.address, SENTINEL))
    assert link.ask_all([["AUTH", "another"], ["AUTH", "sentinel", "another"]]) == ["OK", "OK"]
    assert pairs(link.ask("HELLO", 3, "AUTH", "sentinel", "another"))["proto"] == 3
    text, = [text for text in warnings(single) if text.startswith("resp.cluster_port (TCP 26379) asks for no secret")]
    assert "for no key" in text and "auth.required: true" in text and text in single.cli("doctor").stdout
    assert f"{single.address}:26379" in {port["local"] for port in json.loads(single.cli("sockets", "--json").stdout)}


def test_auth_required_demands_the_login_of_any_user(machine):
    flag = users.write_users(f"{machine.dir}/users", users.ADMIN, "user watcher on >pw -@all +sentinel|masters",
                             "user default off")
    machine.start("--resp.cluster=sentinel", "--auth.required", flag, "--cluster.client-host=cache.example").ready()
    link = Link((machine.address, SENTINEL))
    for words in ["SENTINEL", "masters"], ["SUBSCRIBE", "a"], ["INFO"], ["ROLE"], ["PING"], ["HELLO", 3]:
        assert link.ask(*words).startswith("NOAUTH"), words
    assert link.ask("AUTH", "admin", "wrong").startswith("WRONGPASS") and link.ask("ROLE").startswith("NOAUTH")
    for user in "watcher", "admin":
        assert link.ask("AUTH", user, "pw") == "OK" and link.ask("GET", "key").startswith(NO_KEYS)
        assert link.ask("SENTINEL", "get-master-addr-by-name", "mymaster") == ["cache.example", "6379"]
    assert not any("asks for no secret" in text for text in warnings(machine))


def test_a_failover_needs_the_password_of_the_redis_port(single):
    def count_failures():
        return redis.Redis(single.address, password="pw").info("stats")["acl_access_denied_auth"]
    link, failed = Link((single.address, SENTINEL)), count_failures()
    for passwords, reply in ([], "NOAUTH"), (["pw", "guess"], "NOAUTH"), (["guess", "pw"], "NOGOODSLAVE"):
        assert all(link.ask("AUTH", password) == "OK" for password in passwords)
        assert link.ask("SENTINEL", "failover", "cache").startswith(reply)
    assert count_failures() == failed + 2


@pytest.mark.parametrize("required", ("false", "true"))
def test_a_failover_needs_the_right_to_it(machine, required):
    rights = {"+@all": "NOGOODSLAVE", "+sentinel|failover": "NOGOODSLAVE", "+sentinel": "NOGOODSLAVE",
              "+@all -@admin": "NOPERM", "+@all -sentinel": "NOPERM", "+sentinel|masters": "NOPERM"}
    lines = [f"user u{i} on >pw ~* {rules}" for i, rules in enumerate(rights)]
    machine.start("--resp.cluster=sentinel", f"--auth.required={required}",
                  users.write_users(f"{machine.dir}/users", *lines, "user default off")).ready()
    assert Link((machine.address, SENTINEL)).ask("SENTINEL", "failover", "mymaster").startswith("NOAUTH")
    for i, reply in enumerate(rights.values()):
        link = Link((machine.address, SENTINEL), f"u{i}")
        assert link.ask("SENTINEL", "failover", "mymaster").startswith(reply), lines[i]
        # An open port must not show whether a password was right.
        assert (link.ask("ACL", "WHOAMI") == f"u{i}") == (required == "true")


def test_other_modes_and_ports_name_the_setting(single, machine):
    machine.start().ready()
    for link in Link((machine.address, DATA)), Link((single.address, DATA), "default"):
        assert "set resp.cluster: sentinel" in link.ask("SENTINEL", "masters")
    with pytest.raises(ConnectionRefusedError):
        machine.connect(SENTINEL)


@pytest.mark.parametrize("flag, message", (("--cluster.enabled", "set writers: one"),
                                           ("--resp.sentinel-name=my master", "without blanks"),
                                           ("--resp.cluster-port=6379", "Sentinel needs a TCP port of its own")))
def test_a_configuration_that_cannot_work_is_refused(machine, flag, message):
    assert message in machine.start("--resp.cluster=sentinel", flag).refused()


# --- a cluster --------------------------------------------------------------------------------------------------------

def test_a_failover_and_a_handover_are_announced(machine, authority):
    cluster = Sentinels(machine, **authority.settings())
    cluster.found()
    leader, *replicas = cluster.owners()

    def secure(port):
        return Link(None, plain=authority.context().wrap_socket(machine.connect(port), server_hostname=machine.address))
    for n in ALL:
        assert cluster.master(n) == leader and cluster.flags(n, "replicas") == dict.fromkeys(replicas, "slave")
        assert cluster.flags(n, "sentinels") == {other: "sentinel" for other in ALL if other != n}
        assert cluster.link(n, DATA).ask("ROLE")[0] == ("master" if n == leader else "slave")
    assert cluster.ask("INFO", node=leader)["connected_slaves"] == 2
    assert cluster.ask("INFO", node=replicas[0])["master_port"] == DATA + leader - 1
    # Each worker tells its own connections.
    listeners = [cluster.listen(n) for n in replicas for _ in range(4)]
    tls = secure(TLS_SENTINEL + replicas[0] - 1)
    assert tls.ask("SENTINEL", "get-master-addr-by-name", "mymaster") == cluster.address(leader, TLS_DATA).split()
    assert {int(pairs(entry)["port"]) - TLS_SENTINEL + 1 for entry in tls.ask("SENTINEL", "sentinels", "mymaster")} == {
        leader, replicas[1]}
    tls.ask_all([["HELLO", 3], ["SUBSCRIBE", "+switch-master"]])

    held = {n: cluster.link(n, DATA) for n in replicas}
    assert all(link.ask("SUBSCRIBE", "news")[2] == 1 for link in held.values())

    cluster.nodes[leader].kill()
    events = {await_event(link, "+switch-master") for link in listeners}
    successor = cluster.master(replicas[0])
    assert events == {f"mymaster {cluster.address(leader)} {cluster.address(successor)}"}
    assert tls.read() == ["message", "+switch-master",
                          f"mymaster {cluster.address(leader, TLS_DATA)} {cluster.address(successor, TLS_DATA)}"]
    assert await_event(listeners[0], "+sdown", "slave") == (
        f"slave {machine.address}:{DATA + leader - 1} {cluster.address(leader)} "
        f"@ mymaster {cluster.address(successor)}")
    assert (ended := held.pop(successor)).is_closed()
    staying = cluster.link(successor, DATA)  # the only client, although the other socket is still open
    assert staying.ask("PUBSUB", "NUMSUB", "news") == ["news", 1]
    assert staying.ask("CLIENT", "LIST").count(f"laddr={machine.address}:{DATA + successor - 1} ") == 1
    ended.socket.close()
    assert cluster.flags(successor, "replicas")[leader] == "s_down,slave,disconnected"
    assert cluster.ask("INFO", node=successor)["connected_slaves"] == 1
    cluster.check_items(successor)

    cluster.start(leader)
    cluster.settle()
    assert cluster.master(leader) == successor and staying.ask("ROLE")[0] == "master"
    assert staying.ask_all([["SET", "key", 1], ["WAIT", 2, 0], ["WAITAOF", 1, 2, 0]]) == ["OK", 2, [1, 2]]
    assert cluster.cli("failover", f"n{leader}").stdout == f"n{leader} has taken over from n{successor}\n"
    for link in listeners:
        await_event(link, "+switch-master", f" {cluster.address(successor)} {cluster.address(leader)}")
    assert staying.is_closed() and held.popitem()[1].ask("PING") == ["pong", ""]
    assert cluster.tell(leader, "failover", "mymaster") == "OK"
    await_event(listeners[0], "+switch-master", f"mymaster {cluster.address(leader)} ")
    cluster.check_items(leader)


def test_a_detached_node_answers_no_sentinel_client_and_ends_the_others(machine):
    cluster = Sentinels(machine)
    cluster.found()
    leader, *replicas = cluster.owners()
    idle, asking, listening = cluster.link(leader, DATA), cluster.link(leader), cluster.listen(leader)
    assert idle.ask("PING") == asking.ask("PING") == "PONG"
    for n in replicas:
        cluster.nodes[n].process.send_signal(signal.SIGSTOP)
    assert all(link.is_closed() for link in (idle, asking, listening))
    assert is_closed_without_a_reply(cluster.link(leader))
    operator = cluster.link(leader, DATA)
    assert operator.ask("PING") == "PONG" and "role:" in operator.ask("INFO")
    wait_for(lambda: "connected_slaves:0" in operator.ask("INFO"), PATIENCE, "no replica online")
    assert operator.ask("ROLE")[2] == [] and operator.ask("WAIT", 2, 0) == 0
    assert "majority" in operator.ask("GET", "key1") and operator.is_closed()
    for n in replicas:
        cluster.nodes[n].process.send_signal(signal.SIGCONT)
    cluster.settle()
    cluster.check_items(cluster.master(leader))


@pytest.mark.long
def test_a_leader_that_stops_sends_its_clients_to_its_successor(machine):
    cluster = Sentinels(machine, **{"tcp.stop-timeout": "10s"})
    cluster.found()
    leader = cluster.owners()[0]
    busy, blocked, asking = (cluster.link(leader, port) for port in (DATA, DATA, SENTINEL))
    listening = cluster.listen(leader)
    blocked.send(["BLPOP", "nothing", 0])
    acknowledged = busy.ask("INCR", "counter")
    cluster.nodes[leader].process.terminate()
    with contextlib.suppress(ConnectionError):
        while True:
            assert busy.ask("INCR", "counter") == acknowledged + 1
            acknowledged += 1
    successor = int(await_event(listening, "+switch-master").split()[-1]) - DATA + 1
    assert int(cluster.ask("GET", "counter", node=successor)) == acknowledged and blocked.is_closed()
    assert asking.ask("SENTINEL", "get-master-addr-by-name", "mymaster") == cluster.address(successor).split()


@pytest.mark.long
def test_a_single_node_that_stops_serves_its_clients_to_the_end(machine):
    # With keyspace events a worker looks for news in every round, as it does in a cluster.
    node = machine.start("--resp.cluster=sentinel", "--tcp.stop-timeout=6s", "--resp.notify-keyspace-events=KEA")
    node.ready()
    link = Link((machine.address, DATA))
    assert link.ask("PING") == "PONG"
    node.process.terminate()
    time.sleep(4)
    assert link.ask("SET", "key", 1) == "OK"


@pytest.mark.long
def test_a_node_that_has_not_joined_answers_no_sentinel_client(machine):
    cluster = Sentinels(machine)
    cluster.start(2)
    assert is_closed_without_a_reply(cluster.link(2)) and cluster.link(2, DATA).ask("ROLE")[0] == "slave"


@pytest.mark.long
def test_a_rolling_restart_turns_sentinel_on(machine):
    cluster = Sentinels(machine, **{"resp.cluster": "off"})
    cluster.found()
    cluster.settings["resp.cluster"] = "sentinel"
    for n in ALL:
        cluster.terminate(n)
        cluster.start(n)
        cluster.settle()
        wait_for(lambda: cluster.flags(1, "sentinels") == dict.fromkeys(ALL[1:n], "sentinel"), PATIENCE, "the others")
        cluster.check_items(cluster.master(n))


@pytest.mark.long
def test_a_witness_is_no_sentinel_and_a_spare_no_replica(machine):
    cluster = Sentinels(machine, **{"cluster.replication-factor": 2})
    cluster.found()
    del cluster.settings["persistence.mode"]
    cluster.witnesses = (4,)
    cluster.start(4, options=("--witness",))
    wait_for(lambda: "n4" in cluster.cli("members").stdout, PATIENCE, "the witness")
    cluster.settle()
    (leader, replica), (spare,) = cluster.owners(), cluster.roles("spare")
    assert cluster.master(spare) == leader and cluster.flags(spare, "replicas") == {replica: "slave"}
    assert cluster.flags(spare, "sentinels").keys() == {leader, replica}
    assert cluster.link(spare, DATA).ask("ROLE")[:3] == ["slave", machine.address, DATA + leader - 1]


@pytest.mark.long
def test_migrate_writes_through_a_node_that_calls_itself_a_replica(machine):
    cluster = Sentinels(machine)
    cluster.start(*ALL)
    cluster.settle()
    with local.machine() as other:
        with subprocess.Popen(["redis-server", "--bind", other.address, "--dir", other.dir, "--save", ""],
                              stdout=subprocess.DEVNULL) as source:
            try:
                wait_for(lambda: subprocess.run(["redis-cli", "-h", other.address, "SET", "moved", "1"],
                                                capture_output=True).returncode == 0, PATIENCE, "Redis")
                done = cluster.cli("migrate", f"redis://{other.address}", "--finish", node=cluster.roles("replica")[0])
            finally:
                source.kill()
    assert done.returncode == 0 and cluster.ask("GET", "moved") == b"1", done
