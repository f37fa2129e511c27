"""`slipring setup`: the files that it writes, and a production cluster that runs from them unchanged."""
import contextlib
import json
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import tempfile

import pytest
import redis
import yaml

import rack
from clients import have
from nodes import BUILD
from rack import wait_for
from test_job_queues import SOFTWARE, Queue, acknowledged
from users import ADMIN, Link, write_users

HOSTS = ("n1", "n2", "n3")


def run_setup(folder, *hosts, status=0):
    done = subprocess.run([f"{BUILD}/slipring", "setup", folder, *hosts], capture_output=True, text=True, timeout=60)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def contents(folder):
    return {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if path.is_file()}


def test_secrets_are_private_and_differ_between_clusters(tmp_path):
    for name in "ab":
        run_setup(tmp_path / name, *HOSTS)
    assert not [path for path in tmp_path.rglob("*") if path.stat().st_mode & 0o077]
    first, second = contents(tmp_path / "a"), contents(tmp_path / "b")
    assert {name for name in first if first[name] == second[name] and not name.endswith((".yml", ".yaml"))} == {
        "authority/hosts"}
    for secret in ("authority/ca.key", "clients/app.password", "clients/admin.password"):
        assert [name for name, text in first.items() if first[secret].strip() in text] == [secret]


def test_a_second_run_adds_a_node_and_renews_a_certificate(tmp_path):
    run_setup(tmp_path, *HOSTS)
    (tmp_path / "nodes/n1/slipring.yaml").write_text("edited\n")
    (tmp_path / "authority/hosts").write_text("n1\nn2\nn3", "utf-16", newline="\r\n")
    before = contents(tmp_path / "nodes")
    (tmp_path / "nodes/n2/node.pem").unlink()
    run_setup(tmp_path, "N4,192.0.2.4,cache.example.net", "n1")
    after = contents(tmp_path / "nodes")
    assert {name for name in before if before[name] != after[name]} == {"n2/node.pem"}
    for name in ("cluster.key", "users.acl", "tokens", "native.key", "native-users.keys"):
        assert after[f"n4/{name}"] == after[f"n1/{name}"]
    fourth = yaml.safe_load(after["n4/slipring.yaml"])
    assert (fourth["node_id"], fourth["cluster"]["seed_nodes"]) == ("n4", list(HOSTS))
    for node, option, name in (("n2", "hostname", "n2"), ("n4", "ip", "192.0.2.4"),
                               ("n4", "hostname", "cache.example.net")):
        subprocess.run(["openssl", "verify", "-x509_strict", "-purpose", "sslserver", "-CAfile", "clients/ca.pem",
                        f"-verify_{option}", name, f"nodes/{node}/node.pem"], cwd=tmp_path, check=True)
    assert "wrote 0 files" in run_setup(tmp_path)


@pytest.mark.parametrize("hosts, message", [
    ((), "three different hosts"), (("a", "b", "A"), "three different hosts"), (("a", "b", "c:6379"), "without a port"),
    (("a", "b", "../c"), "host name"), (("a", "b", 'c"]'), "host name"), (("a", "b", "c,"), "host name"),
    (("a", "b", "c" * 64), "63 characters"), (("a", "b", "a,c"), "other names"),
    ([f"h{i}" for i in range(65)], "at most 64")])
def test_wrong_hosts_leave_nothing_behind(tmp_path, hosts, message):
    assert message in run_setup(tmp_path, *hosts, status=2) and not contents(tmp_path)


@pytest.mark.parametrize("lost", ["authority/ca.key", "authority/cluster.key", "authority/hosts",
                                  "clients/app.password"])
def test_a_lost_secret_is_not_replaced_by_one_that_the_nodes_lack(tmp_path, lost):
    run_setup(tmp_path, *HOSTS)
    (tmp_path / lost).unlink()
    assert f"{lost}: No such file" in run_setup(tmp_path, "n4", "n5", "n6", status=2)
    assert not (tmp_path / lost).exists() and not (tmp_path / "nodes/n4").exists()


def test_another_authoritys_key_signs_nothing(tmp_path):
    for name in "ab":
        run_setup(tmp_path / name, *HOSTS)
    shutil.copy(tmp_path / "b/authority/ca.key", tmp_path / "a/authority")
    assert "n4/node.pem: cannot be made" in run_setup(tmp_path / "a", "n4", status=2)


@pytest.mark.parametrize("software", ["celery", "rq", "bullmq"])
def test_job_queues_need_no_right_that_the_user_app_lacks(machine, tmp_path, software):
    have(SOFTWARE[software][1])
    run_setup(tmp_path, *HOSTS)
    rights = re.search(r"^user app on #\w+ (.*)", (tmp_path / "nodes/n1/users.acl").read_text(), re.M)[1]
    machine.start(write_users(f"{machine.dir}/users", ADMIN, f"user default on nopass {rights}")).ready()
    with contextlib.closing(Queue(machine, software)) as queue:
        assert acknowledged(queue.start(1, 0, 5, stdout=subprocess.PIPE)) == set(range(5)), queue.messages()
        queue.start(1)
        wait_for(lambda: len(queue.done()) == 5, 60, "the jobs")
    assert Link((machine.address, 6379), "admin").ask("ACL", "LOG") == []


# --- the cluster ---------------------------------------------------------------------------------


class Production:
    """Three machines of the lab. Only the folders and the amount of memory differ from what the manual describes."""

    def __init__(self, lab, folder, cards):
        self.lab, self.folder, self.cards, self.nodes = lab, folder, cards, {}
        self.clients = folder / "clients"
        # With a card, the control plane has the machine's name, and the cache has the card's.
        run_setup(folder, *(f"{host},{host}-ctl" for host in HOSTS))
        for host in HOSTS:
            file = folder / f"nodes/{host}/slipring.yaml"
            text = file.read_text().replace("/etc/slipring", str(file.parent))
            if cards:
                text = text.replace("sockets:\n  bind: [0.0.0.0]", f"ipv4: {lab.address(host)}/24\ninterfaces: [e0]")
                target = folder / f"prometheus/slipring/{host}.target.yml"
                target.write_text(target.read_text().replace(host, f"{host}-ctl"))
            else:
                lab("in", host, "ip", "address", "add", f"{lab.address(host)}/24", "dev", "e0")
            file.write_text(text)

    def start(self, *hosts):
        for host in hosts:
            with open(self.folder / f"{host}.log", "a") as log:
                self.nodes[host] = subprocess.Popen(
                    [rack.LAB, "in", host, "env", "-i", f"{BUILD}/slipringd", "--config",
                     self.folder / f"nodes/{host}/slipring.yaml", "--run-dir", self.folder, "--state-dir", self.folder,
                     "--memory", "96M", "--no-huge", "--float-lcores"], env=self.lab.env, stderr=log)
        for host in hosts:
            log, node = self.folder / f"{host}.log", self.nodes[host]
            wait_for(lambda: node.poll() is not None or " ready: " in log.read_text(), 60, "the start")
            assert node.poll() is None, f"status {node.returncode}: {log.read_text()}"
        for host in hosts:
            self.operate(host, "status", "--wait", "--timeout", "50s")

    def logs(self):
        return "".join(path.read_text() for path in sorted(self.folder.glob("*.log")))

    def operate(self, host, *arguments, **how):
        """Runs `slipring` as an operator on another machine."""
        return self.lab.cli(*arguments, "--control", f"https://{host}{'-ctl' * self.cards}:7480", "--ca",
                            self.clients / "ca.pem", "--token-file", self.clients / "admin.token", **how)

    def secret(self, name):
        return (self.clients / name).read_text().strip()

    def redis(self, host, user="app"):
        """redis-py with its defaults, but with a socket in the lab's network."""
        production = self

        class Connection(redis.Connection):
            def _connect(self):
                return production.connect(host, 6379)

        login = {"username": user, "password": self.secret(f"{user}.password")} if user else {}
        return redis.Redis(connection_pool=redis.ConnectionPool(Connection, **login))

    def connect(self, host, port):
        context = ssl.create_default_context(cafile=self.clients / "ca.pem")
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        plain = self.lab.socket(kind=socket.SOCK_STREAM)
        plain.settimeout(30)
        plain.connect((self.lab.address(host), port))
        return context.wrap_socket(plain, server_hostname=host)

    def kill(self, *hosts):
        for host in hosts:
            self.nodes[host].kill()
            self.nodes[host].wait()


@pytest.fixture(scope="module", params=["sockets", pytest.param("cards", marks=pytest.mark.long)])
def production(request):
    with rack.lab("prod", empty=3, workers=2) as lab, tempfile.TemporaryDirectory(prefix="slipring-") as folder:
        it = Production(lab, pathlib.Path(folder), request.param == "cards")
        try:
            it.start(*HOSTS)
            yield it
        finally:
            it.kill(*it.nodes)


def test_the_cluster_has_three_copies_and_no_warning(production):
    status = json.loads(production.operate("n2", "status", "--json").stdout)
    assert status["copies"]["state"] == "kept" and status["replication_factor"] == 3 and not status["warnings"], status
    assert not re.findall(r".*(?:slipringd: warning| ERROR ).*", production.logs())


def test_an_application_needs_its_password_and_no_hash_tags(production):
    for host in HOSTS:
        client = production.redis(host)
        assert client.pipeline().set("a", host).rpush("b", host).execute()[0] and client.info()["redis_version"]
        assert client.eval("return redis.call('GET', KEYS[1]) .. redis.call('RPOP', KEYS[2])", 2, "a", "b") == \
            host.encode() * 2
    with pytest.raises(redis.exceptions.NoPermissionError):
        production.redis("n1").config_set("maxmemory", 1)
    with pytest.raises(redis.AuthenticationError):
        production.redis("n1", None).get("a")
    assert production.redis("n1", "admin").config_get("maxmemory-policy")["maxmemory-policy"].startswith("volatile")
    with production.connect("n2", 11211) as memcached:
        memcached.sendall(b"get a\r\n")
        assert b"VALUE" not in memcached.recv(1000)
    url = f"redis://app:{production.secret('app.password')}@n3"
    clear = production.lab.exec("redis-cli", "-u", url, "get", "a", check=False)
    assert "n3\n" not in clear.stdout


def test_the_library_and_a_backup_need_their_keys(production, tmp_path):
    lab, clients = production.lab, production.clients
    lab.cli("-H", "n2", "-K", clients / "app.key", "set", "native", "sealed")
    assert production.redis("n3").get("native") == b"sealed"
    assert lab.cli("-H", "n2", "-t", "300ms", "get", "native", check=False).returncode not in (0, 1)
    production.operate("n1", "backup", tmp_path / "all", "-H", "n1", "-K", clients / "admin.key")
    assert "native" in lab.cli("data", "dump", tmp_path / "all").stdout


def test_prometheus_scrapes_all_nodes_and_has_the_alerts(production, tmp_path):
    def ask(path):
        done = production.lab.exec("curl", "-sf", f"http://127.0.0.1:9090/api/v1/{path}", check=False)
        return json.loads(done.stdout)["data"] if done.returncode == 0 else {}

    have("prometheus")
    file = production.folder / "prometheus/prometheus.yml"
    file.write_text(file.read_text().replace("15s", "1s"))
    with subprocess.Popen([rack.LAB, "exec", "prometheus", f"--config.file={file}", f"--storage.tsdb.path={tmp_path}",
                           "--web.listen-address=127.0.0.1:9090"], env=production.lab.env) as server:
        try:
            wait_for(lambda: len(ask("query?query=slipring_connected_clients").get("result", ())) == 3, 60, "scrapes")
            assert "SlipringReplicasMissing" in str(ask("rules"))
        finally:
            server.kill()


def test_a_full_cluster_keeps_its_jobs_over_a_failure_and_a_restart(production):
    def jobs_at(host):
        with contextlib.suppress(redis.ResponseError):  # while a new leader takes over
            return production.redis(host).lrange("jobs", 0, -1)

    client, jobs = production.redis("n2"), [b"job %d" % i for i in range(500)]
    client.rpush("jobs", *jobs)
    for i in range(600):
        client.set(f"cached:{i}", bytes(200_000), ex=3600)
    assert client.dbsize() < 550
    owners = json.loads(production.operate("n1", "owners", "jobs", "--json").stdout)["owners"]
    leader, = (it["node_id"] for it in owners if it["leader"])
    others = [host for host in HOSTS if host != leader]
    production.kill(leader)
    assert wait_for(lambda: jobs_at(others[0]), 30, "the failover") == jobs
    production.start(leader)
    production.operate("n1", "cluster", "stop")
    assert [production.nodes[host].wait(60) for host in HOSTS] == [0, 0, 0]
    production.start(*HOSTS)
    assert jobs_at(leader) == jobs
