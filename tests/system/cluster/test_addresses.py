"""Clusters on loopback whose members share an address, have names, change their addresses or use IPv6. No root."""
import contextlib
import json
import os
import pathlib
import random
import socket
import subprocess

import pytest

import local
from rack import wait_for

ELSEWHERE = "203.0.113.77"  # reserved for documentation; nothing is sent there
PORTS = ("resp.port", "resp.cluster_port", "memcached.port", "native.port", "cluster.port")
TIMEOUT = 60
KEYS = [f"key{i}" for i in range(60)]


def free_ports(count):
    """Returns free ports below the kernel's ephemeral range."""
    found = []
    for port in random.sample(range(20000, 30000), 1000):
        with contextlib.suppress(OSError), socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
            tcp.bind(("", port))
            udp.bind(("", port))
            found.append(port)
        if len(found) == count:
            return found
    raise AssertionError("no free ports")


def read_reply(stream):
    line = stream.readline().decode()
    if line[0] == "*":
        return [read_reply(stream) for _ in range(int(line[1:]))]
    if line[0] == "$":
        return None if line[1] == "-" else stream.read(int(line[1:]) + 2)[:-2].decode()
    return int(line[1:]) if line[0] == ":" else line.strip()


class Member:
    """A node id and its ports, which stay the same across restarts."""

    def __init__(self, site, name):
        self.site, self.name, self.node, self.host = site, name, None, None
        self.ports = {key: site.ports.pop() for key in PORTS}

    def start(self, bind, settings, *arguments):
        settings = {"node_id": self.name, "cluster.enabled": "true", "cluster.replication_factor": 3, **self.ports,
                    "cluster.insecure": "true", **settings}
        self.host = bind.split(",")[0]
        self.node = self.site.machine.start(*(f"--{key.replace('_', '-')}={value}" for key, value in settings.items()),
                                            *arguments, bind=bind)

    def check(self, bind, settings, *arguments):
        """Returns the exit status and the log of --check-machine, which sends no packets."""
        self.start(bind, settings, "--check-machine", *arguments)
        return self.node.process.wait(TIMEOUT), self.node.log()

    def kill(self):
        self.node.kill()

    def await_log(self, text):
        wait_for(lambda: text in self.node.log(), TIMEOUT, f"'{text}' in the log of {self.name}")

    def cli(self, *arguments):
        return self.site.machine.cli(*arguments, timeout=2 * TIMEOUT)

    def members(self):
        done = self.cli("-H", self.name, "members", "-j")
        return {m["node_id"]: m for m in json.loads(done.stdout)["members"]} if done.returncode == 0 else {}

    def ask(self, command, port="resp.port"):
        with socket.create_connection((self.host, self.ports[port]), TIMEOUT) as connection:
            connection.sendall(command.encode() + b"\r\n")
            return read_reply(connection.makefile("rb"))

    def leaders(self):
        return {tuple(span[2][:2]) for span in self.ask("CLUSTER SLOTS")}


class Site:
    """Three nodes, and the names that they can resolve (host_names.c)."""

    def __init__(self, machine):
        self.machine, self.folder, self.ports = machine, pathlib.Path(machine.dir), free_ports(3 * len(PORTS))
        self.nodes = [Member(self, f"n{i}") for i in (1, 2, 3)]

    def publish(self, *entries):
        (self.folder / "hosts.new").write_text("".join(f"{address} {name}\n" for name, address in entries))
        os.replace(self.folder / "hosts.new", self.folder / "hosts")

    def seeds(self, host):
        return ",".join(f"{host(node)}:{node.ports['cluster.port']}" for node in self.nodes)

    def await_settled(self):
        """Waits until every node sees all three at their current addresses, and all slots are fully replicated."""
        wanted = {(node.name, "Alive", node.host) for node in self.nodes}
        for node in self.nodes:
            def seen(node=node):
                assert all(n.node.process.poll() is None for n in self.nodes), [n.node.log() for n in self.nodes]
                return {(m["node_id"], m["status"], m["address"].rsplit(":", 1)[0].strip("[]"))
                        for m in node.members().values()}
            wait_for(lambda: seen() == wanted, TIMEOUT, f"all members at {node.name}")
        for node in self.nodes:
            done = node.cli("-H", node.name, "status", "--wait", "--timeout", f"{TIMEOUT}s")
            assert done.returncode == 0, done.stderr
            wait_for(lambda node=node: len(node.leaders()) == 3, TIMEOUT, "three leaders")

    def store_keys(self):
        for key in KEYS:
            wait_for(lambda key=key: self.nodes[0].ask(f"SET {key} {key}") == "+OK", TIMEOUT, f"SET {key}")

    def read_keys(self, node):
        """A busy machine may make a node refuse a read for a moment; it must never miss."""
        def read(key):
            reply = node.ask(f"GET {key}")
            assert reply is not None, key
            return reply == key
        for key in KEYS:
            wait_for(lambda key=key: read(key), TIMEOUT, f"GET {key}")


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    path = tmp_path_factory.mktemp("names") / "host_names.so"
    source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "host_names.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-O1", "-o", path, source, "-ldl"], check=True)
    return path


@pytest.fixture
def site(monkeypatch, library):
    with local.machine() as machine:
        monkeypatch.setenv("LD_PRELOAD", str(library))
        monkeypatch.setenv("HOST_NAMES", f"{machine.dir}/hosts")
        yield Site(machine)


def check_clients_are_led_to_each_node(site, host):
    """The slot map, MOVED and the native topology all name each node by its own ports."""
    first = site.nodes[0]
    leaders = {(host, node.ports["resp.cluster_port"]) for node in site.nodes}
    for node in site.nodes:
        wait_for(lambda node=node: node.leaders() == leaders, TIMEOUT, f"the slot map of {node.name}")
    site.store_keys()
    moved = {f"{host}:{node.ports['resp.cluster_port']}" for node in site.nodes[1:]}
    wait_for(lambda: moved == {reply.split()[2] for key in KEYS
                               if (reply := first.ask(f"GET {key}", "resp.cluster_port")).startswith("-MOVED")},
             TIMEOUT, "MOVED to both other nodes")
    native = f"[{first.host}]" if ":" in first.host else first.host
    members = first.members()
    for node in site.nodes:
        assert members[node.name]["api_addr"] == f"{native}:{node.ports['native.port']}"
        assert members[node.name]["resp_addr"].endswith(f":{node.ports['resp.port']}")
    for key in KEYS[:12]:
        done = first.cli("-H", f"{native}:{first.ports['native.port']}", "--timeout", "20s", "get", key)
        assert done.stdout.strip() == key, done.stderr


def test_nodes_share_localhost(site):
    site.publish(("localhost", "::1"), ("localhost", "127.0.0.1"))
    for node in site.nodes:
        node.start("127.0.0.1,::1" if has_ipv6() else "127.0.0.1",
                   {"cluster.seed_nodes": site.seeds(lambda _: "localhost"), "cluster.client_host": "localhost"})
    site.await_settled()
    check_clients_are_led_to_each_node(site, "localhost")
    lines = site.nodes[0].ask("CLUSTER NODES").splitlines()
    ports = [node.ports["resp.cluster_port"] for node in site.nodes]
    assert {line.split()[1] for line in lines} == {f"127.0.0.1:{port}@{port + 10000},localhost" for port in ports}


def has_ipv6():
    with contextlib.suppress(OSError), socket.socket(socket.AF_INET6) as probe:
        probe.bind(("::1", 0))
        return True
    return False


@pytest.mark.skipif(not has_ipv6(), reason="this machine has no ::1")
def test_a_cluster_speaks_ipv6(site):
    site.publish(("localhost", "127.0.0.1"), ("localhost", "::1"))
    for node, host in zip(site.nodes, ("[::1]", "localhost", "[::1]")):
        node.start("::1", {"cluster.seed_nodes": site.seeds(lambda _, host=host: host)})
    site.await_settled()
    check_clients_are_led_to_each_node(site, "::1")
    first, second = site.nodes[:2]
    assert first.cli("-H", "n1", "join", f"[::1]:{second.ports['cluster.port']}").returncode == 0
    assert "only over IPv6" in first.cli("-H", "n1", "join", f"127.0.0.1:{second.ports['cluster.port']}").stderr


@pytest.mark.skipif(not has_ipv6(), reason="this machine has no ::1")
def test_a_member_of_another_address_family_is_reported(site):
    ipv4, both, ipv6 = site.nodes
    port = both.ports["cluster.port"]
    both.start("127.0.0.1,::1", {})
    ipv4.start("127.0.0.1", {"cluster.seed_nodes": f"127.0.0.1:{port}"})
    ipv6.start("::1", {"cluster.seed_nodes": f"[::1]:{port}"})
    ipv4.await_log(f"n3 is at [::1]:{ipv6.ports['cluster.port']}, but this node reaches other nodes only over IPv4")


def test_nodes_keep_their_names_and_change_their_addresses(site):
    addresses = {node.name: f"127.0.1.{i + 1}" for i, node in enumerate(site.nodes)}

    def start(node):
        node.start(addresses[node.name], {"cluster.seed_nodes": site.seeds(lambda seed: seed.name),
                                          "cluster.gossip_addr": node.name})

    for node in site.nodes:  # before their names exist
        start(node)
        node.await_log(f"this node's name {node.name} has no address")
    site.publish(*addresses.items())
    site.await_settled()
    assert site.nodes[0].leaders() == {(node.name, node.ports["resp.cluster_port"]) for node in site.nodes}
    site.store_keys()

    for i, node in enumerate(site.nodes):  # one after the other
        addresses[node.name] = f"127.0.2.{i + 1}"
        site.publish(*addresses.items())
        node.kill()
        start(node)
        site.await_settled()
    site.read_keys(site.nodes[0])

    for node in site.nodes:  # all at once; each resolves the old addresses of the nodes that start after it
        node.kill()
    for i, node in enumerate(site.nodes):
        addresses[node.name] = f"127.0.3.{i + 1}"
        site.publish(*addresses.items())
        start(node)
        node.await_log("ready:")
    site.await_settled()
    site.store_keys()


def test_a_node_waits_while_its_name_resolves_to_its_former_machine(site, monkeypatch):
    monkeypatch.setenv("HOST_NAME", "pod-0")
    node = site.nodes[0]
    site.publish(("pod-0.cache", ELSEWHERE))
    node.start("127.0.1.1", {"cluster.gossip_addr": "pod-0.cache"})
    node.await_log(f"resolves to {ELSEWHERE}, which this machine lacks")
    site.publish(("pod-0.cache", "127.0.1.1"))
    assert wait_for(node.members, TIMEOUT, "n1")["n1"]["address"] == f"127.0.1.1:{node.ports['cluster.port']}"


def test_a_signal_ends_the_wait_for_a_name(site):
    node = site.nodes[0]
    node.start("127.0.0.1", {"cluster.gossip_addr": "cache1"})
    node.await_log("has no address")
    node.node.process.terminate()
    assert "stopped while waiting for the name cache1" in node.node.refused()


def test_addresses_that_cannot_work_are_refused(site):
    node, anywhere = site.nodes[0], {"sockets.insecure": "true"}
    site.publish(("machine", "127.0.1.1"), ("far", ELSEWHERE))
    for bind, settings, message in (
            ("127.0.0.1", {"cluster.seed_nodes": "far"}, "cannot join far: this node advertises a loopback address"),
            ("0.0.0.0", {"cluster.seed_nodes": "far", **anywhere}, "this node advertises a loopback address"),
            ("127.0.0.1", {"cluster.seed_nodes": "::1"}, "cannot join ::1: this node reaches other nodes only over"),
            ("127.0.0.1", {"cluster.seed_nodes": "n2@::1", "port_offset": 1}, "cannot join n2@[::1]:"),
            ("127.0.0.1", {"cluster.gossip_addr": "machine"}, "at 127.0.1.1, where it does not listen")):
        status, errors = node.check(bind, settings)
        assert status == 3 and message in errors, (settings, errors)


def test_a_node_on_a_wildcard_address_finds_itself_among_the_seeds(site):
    node = site.nodes[0]
    site.publish(("cache1", "127.0.1.7"))
    status, errors = node.check("0.0.0.0", {"sockets.insecure": "true", "cluster.seed_nodes": "cache1"})
    assert status == 0 and "has no address" not in errors, errors
    assert "name machine has no address" in node.check("0.0.0.0", {"sockets.insecure": "true"})[1]
