"""Real nodes with a real Prometheus: metrics are correct, every panel has data, and alerts detect real faults."""
import contextlib
import http.client
import json
import re
import shutil
import socket
import subprocess
import urllib.parse

import pytest
import yaml

import cluster
from rack import wait_for
from test_alerts import DOC, RULES
from test_tracking import Client

KEYS = [f"key-{i}" for i in range(12)]


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    tokens = tmp_path_factory.mktemp("monitoring") / "tokens"
    tokens.touch(0o600)
    tokens.write_text("prometheus read a-token-for-the-test\n")
    settings = {"control.listen": "127.0.0.1:7480", "control.tokens_file": tokens, "memory": "64MiB"}
    with cluster.cluster("watch", nodes=3, settings=settings, arguments=["--rf=3", "--workers=2"]) as it:
        await_complete(it)
        yield it


def await_complete(lab):
    wait_for(lambda: lab.settled() and lab.status("n1")["copies"]["state"] == "kept" and
             lab.status("n1")["copies"]["slots_short"] == 0,
             60, "three copies")


def metrics(lab, node="n1"):
    lines = lab.http(node, "GET", "/metrics")[2].decode().splitlines()
    return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line[0] != "#")}


def timed(lab, command, node="n1"):
    """Returns how many requests were timed, and how many of them took more than 16 ms."""
    found = metrics(lab, node)
    count = found[f'slipring_command_duration_seconds_count{{command="{command}"}}']
    bucket = f'slipring_command_duration_seconds_bucket{{command="{command}",le="0.0167'
    return count, count - next(value for name, value in found.items() if name.startswith(bucket))


def test_connected_clients_are_counted(lab):
    with contextlib.ExitStack() as stack:
        for port in (6379, 6379, 11211):
            stack.enter_context(lab.socket(kind=socket.SOCK_STREAM)).connect((lab.address(), port))
        wait_for(lambda: metrics(lab)["slipring_connected_clients"] == 3)
    wait_for(lambda: metrics(lab)["slipring_connected_clients"] == 0)


def test_a_write_is_timed_once_and_with_the_wait_for_its_replicas(lab):
    """The keys belong to the receiving worker, to the other worker, and to other nodes."""
    redis, native, memcached = Client(lab, "n1"), lab.client(timeout=5), lab.udp(11211, timeout=5)

    def by_datagram(key):
        memcached.send(b"\0\1\0\0\0\1\0\0" + f"set {key} 0 0 1\r\nx\r\n".encode())
        assert memcached.recv(100).endswith(b"STORED\r\n")
    lab("delay", "n3", 10)
    try:
        for write in (lambda key: redis.ask("SET", key, "x"), lambda key: native.set(key.encode(), b"x"), by_datagram):
            await_complete(lab)
            count, slow = timed(lab, "set")
            for key in KEYS:
                write(key)
            wait_for(lambda: timed(lab, "set") == (count + len(KEYS), slow + len(KEYS)),
                     what="all writes timed as slow")
    finally:
        lab("heal")
    assert timed(lab, "set", "n2") == timed(lab, "get") == (0, 0)


@pytest.fixture(scope="module")
def query(lab, tmp_path_factory):
    """Queries a Prometheus that is configured as in MONITORING.md. It runs next to n1 and scrapes more often."""
    if not shutil.which("prometheus"):
        pytest.skip("prometheus is not installed")
    folder = tmp_path_factory.mktemp("prometheus")
    config = yaml.safe_load(re.search(r"```yaml\n(.*?)```", (DOC / "operate/MONITORING.md").read_text(), re.S)[1])
    config["global"] = {"scrape_interval": "1s", "evaluation_interval": "1s"}
    (folder / "prometheus.yml").write_text(yaml.safe_dump(config))
    (folder / "slipring.token").write_text("a-token-for-the-test\n")
    shutil.copy(RULES, folder / "slipring-alerts.yml")

    def ask(expression):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1")) as connection:
            connection.sock = lab.socket(kind=socket.SOCK_STREAM, where="n1")
            connection.sock.settimeout(20)
            if connection.sock.connect_ex(("127.0.0.1", 9090)):
                return []
            connection.request("GET", "/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
            answer = connection.getresponse()
            assert answer.status in (200, 503), answer.read()
            return [one for one in json.load(answer)["data"]["result"]
                    if one["value"][1] != "NaN"] if answer.status == 200 else []
    await_complete(lab)
    with subprocess.Popen(["ip", "netns", "exec", f"{lab.name}-n1", "prometheus",
                           f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/data",
                           "--web.listen-address=127.0.0.1:9090"]) as server:
        try:
            wait_for(lambda: ask("up == 1"), 60, "the first scrape")
            yield ask
        finally:
            server.kill()


def test_every_panel_has_data(lab, query):
    client = Client(lab, "n1")
    for i in range(60):
        client.ask("GET", f"key-{i}")
    lab.udp(9).send(b"nothing listens here")
    panels = json.loads((DOC / "examples/grafana-dashboard.json").read_text())["panels"]
    for panel in (panel for panel in panels if panel["type"] != "row"):
        for target in panel["targets"]:
            expression = target["expr"].replace("$job", "slipring").replace("$instance", ".*")
            expression = expression.replace("$__rate_interval", "5m")
            found = wait_for(lambda: query(expression), 20, panel["title"])
            assert set(re.findall(r"{{(\w+)}}", target["legendFormat"])) <= set(found[0]["metric"]), panel["title"]


def test_the_rules_name_series_that_nodes_have(query):
    assert [series for series in re.findall(r"slipring_\w+(?:{.*?})?", RULES.read_text()) if not query(series)] == []


def test_alerts_see_real_faults(lab, query):
    """Pending alerts count too, because waiting for them to fire would take minutes."""
    def expect(*names):
        for name in names:
            wait_for(lambda: query(f'ALERTS{{alertname="Slipring{name}"}}'), 30, name)
    wait_for(lambda: not query("ALERTS"), 30, "no alert while all is well")
    client = Client(lab, "n1")
    for i in range(800):
        client.ask("SETRANGE", f"large-{i}", "100000", "x")
    expect("MemoryFull")
    lab("kill", "n3", "-9")
    expect("MemberDead", "ReplicasMissing")
    lab("kill", "n2", "-9")
    expect("NoMajority")
    lab.post("n1", "/cluster/drain")
    expect("NodeNotReady")
    lab("kill", "n1", "-9")
    expect("NodeDown")
    assert not query('ALERTS{alertname="SlipringKeysLost"}')
    lab("start", "n1", "n2")  # both are needed to form the cluster again
    expect("KeysLost")
