"""Clients that are set up for Sentinel, with their default settings, while the leader fails in several ways."""
import contextlib
import subprocess

import pytest

import clients
import cluster
from authority import Authority
from rack import wait_for
from test_cluster_persistence import PATIENCE
from test_logins import secret
from users import Link

NODES = ("n1", "n2", "n3")
CLIENTS = {"redis-py-4": ("py", [], "py:redis"),
           "redis-py-7": ("py", [clients.REDIS_PY], f"{clients.REDIS_PY}/redis"),
           "ioredis": ("js", ["ioredis"], "npm:ioredis"),
           "node-redis": ("js", ["node-redis"], "npm:redis"),
           "redis-rb": ("rb", [], "ruby"),
           "go-redis": ("go", [], clients.GO_REDIS)}
# The others wait for a silent server without a limit, also with Redis.
WITH_TIMEOUTS = ("redis-rb", "go-redis")
REFUSALS = ("may have happened", "TRYAGAIN", "CLUSTERDOWN", "majority")  # unlike lost connections
TLS_CLIENT = """import sys, redis
how = {"ssl": True, "ssl_ca_certs": sys.argv[1], "ssl_check_hostname": True, "password": "pw", "socket_timeout": 5}
sentinels = redis.Sentinel([(host, 26579) for host in sys.argv[2:]], sentinel_kwargs=how)
print(sentinels.master_for("mymaster", **how).incr("counter"))"""


class Counters:
    """Each client increments a key of its own."""

    def __init__(self, lab, folder, stack):
        self.lab, self.folder, self.processes = lab, folder, {}
        hosts = ",".join(map(lab.address, NODES))
        for name, (kind, arguments, _) in CLIENTS.items():
            command = [*lab.in_client, *clients.runner(f"sentinel_counter.{kind}"), hosts, name, "pw", *arguments]
            with open(folder / name, "w") as output, open(folder / f"{name}.log", "w") as log:
                self.processes[name] = stack.enter_context(subprocess.Popen(command, stdout=output, stderr=log))
            stack.callback(self.processes[name].kill)

    def lines(self, name):
        return (self.folder / name).read_text().split("\n")[:-1]

    def values(self, name):
        return [int(line) for line in self.lines(name) if line.isdigit()]

    def await_progress(self, names=CLIENTS):
        wanted = {name: len(self.values(name)) + 20 for name in names}
        for name, count in wanted.items():
            try:
                wait_for(lambda: len(self.values(name)) >= count or self.processes[name].poll() is not None, PATIENCE)
                assert self.processes[name].poll() is None
            except AssertionError:
                pytest.fail(f"{name} is not served: {self.lines(name)[-5:]} "
                            + (self.folder / f"{name}.log").read_text()[:1000])

    def errors(self):
        return [f"{name}: {line}" for name in CLIENTS for line in self.lines(name) if line.startswith("error")]

    def check(self):
        """A lost increment would make its client see a value twice."""
        seen = {name: self.values(name) for name in CLIENTS}
        for name, values in seen.items():
            assert values == sorted(set(values)), name
            assert int(ask(self.lab, leader(self.lab), "GET", name)) >= values[-1]


def ask(lab, node, *words):
    with lab.socket(kind=1) as plain:
        plain.settimeout(PATIENCE)
        plain.connect((lab.address(node), 6379))
        return Link(None, "default", plain).ask(*words)


def leader(lab, observer=None):
    return lab.status(observer or lab.nodes()[0])["roles"][0]["node_id"]


def others(node):
    return [other for other in NODES if other != node]


def await_failover(lab, former):
    wait_for(lambda: all(leader(lab, node) != former for node in others(former)), PATIENCE, "a failover")


@contextlib.contextmanager
def sentinels(transport, folder, **more):
    settings = {"resp.cluster": "sentinel", "cluster.lease_time": "500ms", "cluster.gossip_interval": "300ms",
                "idle_polls": 16, "tcp.stop_timeout": "2s", "eviction": "none",
                "resp.password_file": secret(folder / "resp", "pw"), **more}
    arguments = ["--rf=3", "--writers=one", "--workers=2", *["--sockets"] * (transport == "sockets")]
    with cluster.cluster("sen", nodes=3, settings=settings, arguments=arguments) as made:
        made.transport = transport
        yield made


@pytest.fixture(scope="module", params=("cards", "sockets"))
def lab(request, tmp_path_factory):
    with sentinels(request.param, tmp_path_factory.mktemp("sentinel")) as made:
        yield made


@pytest.fixture
def counters(lab, tmp_path):
    clients.have("go", *(wanted for _, _, wanted in CLIENTS.values()))
    lab.await_settled(PATIENCE)
    with contextlib.ExitStack() as stack:
        made = Counters(lab, tmp_path, stack)
        made.await_progress()
        yield made
        lab("heal")
        lab.await_settled(PATIENCE)
        made.await_progress()
        made.check()


def test_the_leader_is_killed_and_returns(lab, counters):
    former = leader(lab)
    lab.kill(former)
    await_failover(lab, former)
    # A card whose process has died sends no reset, so its clients notice only by a timeout, or when it is back.
    counters.await_progress(CLIENTS if lab.transport == "sockets" else WITH_TIMEOUTS)
    lab.start(former)


def test_the_leader_is_stopped_for_a_while(lab, counters):
    former = leader(lab)
    lab("pause", former)
    await_failover(lab, former)
    counters.await_progress(WITH_TIMEOUTS)
    lab("resume", former)


def test_the_leader_is_cut_off_from_the_others_but_not_from_its_clients(lab, counters):
    former = leader(lab)
    lab("partition", former, ",".join(others(former)))
    await_failover(lab, former)
    counters.await_progress()


def test_the_link_of_the_leader_is_cut(lab, counters):
    former = leader(lab)
    lab("partition", former, ",".join([*others(former), "client"]))
    await_failover(lab, former)
    counters.await_progress(WITH_TIMEOUTS)


def test_a_client_with_tls_follows_a_failover(tmp_path):
    authority = Authority(tmp_path)
    authority.issue("server", *(f"{cluster.Cluster('').net}.0.{n}" for n in (1, 2, 3)))
    closed = {"tls.only": "true", "auth.required": "true", "memcached.udp": "false"}
    with sentinels("cards", tmp_path, **authority.settings(**closed)) as lab:
        def increment():
            return lab.exec("/usr/bin/python3", "-c", TLS_CLIENT, authority.pem, *map(lab.address, NODES)).stdout
        assert increment() == "1\n"
        former = leader(lab)
        lab.kill(former)
        await_failover(lab, former)
        assert increment() == "2\n"


def test_a_rolling_restart_refuses_no_command(lab, counters):
    for node in NODES:
        lab("kill", node)
        counters.await_progress()
        lab.start(node)
        lab.await_settled(PATIENCE)
        counters.await_progress()
    assert [text for text in counters.errors() if any(word in text for word in REFUSALS)] == []
