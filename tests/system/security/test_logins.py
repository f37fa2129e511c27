"""Secrets as operators use them: no port stays open unnoticed, and a secret is replaced without a failed login."""
import ctypes.util
import hashlib
import json
import os
import pwd
import re
import socket
import subprocess
import sys
import threading
import urllib.error
import urllib.request

import pytest
import redis
import yaml

import local
import native
import rack
from test_cluster_persistence import ALL, Cluster
from test_passwords import answer, binary, secret
from test_tls_setup import check_config

sys.path.insert(0, f"{rack.ROOT}/lib/client/python")
os.environ.setdefault("SLIPRING_LIBRARY", f"{local.BUILD}/libslipring.so.0")
import slipring  # noqa: E402

SODIUM = ctypes.CDLL(ctypes.util.find_library("sodium"))
SASL_AUTH, GET = 0x21, 0x00
OLD = {"resp": "old", "memcached": "app:old", "native": "ab" * 32}
NEW = {"resp": "n" * 1024, "memcached": "next:" + "n" * 1019, "native": "cd" * 32}
SETTINGS = {"resp": "resp.password-file", "memcached": "memcached.password-file", "native": "native.shared-key-file"}


def write_secrets(folder, *sets):
    return [f"--{setting}={secret(folder / name, chr(10).join(each[name] for each in sets))}"
            for name, setting in SETTINGS.items()]


def memcached_admits(machine, login, port=11211):
    with machine.connect(port) as sock:
        sock.sendall(binary(SASL_AUTH, b"PLAIN", b"\0" + login.encode().replace(b":", b"\0", 1)))
        return answer(sock)[1] == 0


def redis_admits(machine, password, port=6379):
    with machine.connect(port) as sock:
        sock.sendall(f"AUTH {password}\r\n".encode())
        return sock.recv(100) == b"+OK\r\n"


class SigningClient(native.Client):
    """Sends all keys to one port, so that other workers and nodes answer most. Each answer must have its key's tag."""

    def __init__(self, machine, key):
        super().__init__(socket.socket(socket.AF_INET, socket.SOCK_DGRAM), machine.address, timeout=30)
        self.key = hashlib.blake2b(b"slipring frame tag v1", key=bytes.fromhex(key), digest_size=16).digest()

    def tag(self, data):
        tag = ctypes.create_string_buffer(16)
        SODIUM.crypto_shorthash_siphashx24(tag, data, ctypes.c_ulonglong(len(data)), self.key)
        return tag.raw

    def frame(self, *operations, **fields):
        frame = super().frame(*operations, flags=native.AUTH, **fields)
        return frame + self.tag(frame)

    def receive(self):
        data = self.sock.recv(2048)
        assert data[-16:] == self.tag(data[:-16])
        received = native.Answer(data[:-16])
        self.cookie = received.cookie or self.cookie
        return received


def warnings(machine):
    return json.loads(machine.cli("status", "--json").stdout)["warnings"]


def guide_settings(folder):
    """Runs the commands of the guide's third step in `folder`, and returns the settings that follow them."""
    with open(f"{rack.ROOT}/doc/operate/CARD.md") as guide:
        step = guide.read().split("\n## 3.")[1].replace("/etc/slipring", str(folder))
    commands, settings = (re.search(f"```{kind}\n(.*?)```", step, re.S)[1] for kind in ("sh", "yaml"))
    subprocess.run(["sh", "-ec", commands], check=True)
    return {f"{group}.{key}": str(value).replace("True", "true")
            for group, keys in yaml.safe_load(settings).items() for key, value in keys.items()}


@pytest.mark.parametrize("left_out", (None, "resp", "memcached", "native"))
def test_the_production_guide_leaves_no_port_open(fresh, tmp_path, left_out):
    settings = {key: value for key, value in guide_settings(tmp_path).items() if not key.startswith(f"{left_out}.")}
    lab = fresh(workers=2, settings={**settings, "memcached.udp": "false"})
    ports = json.loads(lab.exec("slipring", "-U", lab.socket_path("n1"), "sockets", "--json").stdout)
    ports = [port for port in ports if port["service"] not in ("control", "echo")]  # neither leads to keys by itself
    assert {port["service"] for port in ports} == {"resp", "memcached", "native"} - {left_out}
    tried = {(port["service"], int(port["local"].rsplit(":", 1)[1])) for port in ports}
    for service, port in tried | {("resp", 6379), ("memcached", 11211), ("native", 7411), ("native", 7412)}:
        if service == "native":
            done = lab.exec("slipring", "-H", "n1", "-p", str(port), "--timeout=300ms", "set", "k", "v", check=False)
            assert done.returncode != 0 and (service == left_out or "-K FILE" in done.stderr)
        else:
            with lab.socket(kind=socket.SOCK_STREAM) as sock:
                sock.settimeout(20)
                assert (sock.connect_ex((lab.address(), port)) != 0) == (service == left_out)
                if service == "resp" != left_out:
                    sock.sendall(b"GET k\r\n")
                    assert sock.recv(100).startswith(b"-NOAUTH")
                elif service != left_out:
                    sock.sendall(binary(GET, b"k"))
                    assert answer(sock)[1] == 0x20
    if left_out != "native":
        lab.exec("slipring", "-H", "n1", "-K", str(tmp_path / "native.key"), "set", "k", "v")
    assert "asks for no secret" not in lab.log() and ("native port closed" in lab.log()) == (left_out == "native")


def test_open_ports_are_named_until_they_are_closed(machine, tmp_path):
    password, left_open = f"--resp.password-file={secret(tmp_path / 'resp', 'pw')}", "--auth.open=memcached,native"
    node = machine.start(password, left_open).ready()
    found = warnings(machine)
    assert [text.split(" asks")[0] for text in found] == ["memcached.port (TCP 11211)", "native.port (UDP 7411)"]
    config = tmp_path / "slipring.yaml"
    config.write_text(f"resp: {{password_file: {tmp_path}/resp}}\nrun_dir: {tmp_path}\n"
                      "auth: {open: [memcached, native]}\n")
    doctor = machine.cli("doctor", "--config", config).stdout
    for text in found:
        assert "out of auth.open" in text and text in node.log() and text in doctor
    assert "PROBLEM  open ports" in doctor and found[0] in check_config(machine, password, left_open)[1]
    of_running_node = machine.cli("doctor").stdout
    assert all(text in of_running_node for text in found)
    node.kill()
    node = machine.start(password, f"--memcached.socket={tmp_path}/m").ready()
    assert warnings(machine) == [] and "native port closed" in node.log() and redis_admits(machine, "pw")
    assert "open ports" not in machine.cli("doctor").stdout
    listening = json.loads(machine.cli("sockets", "--json").stdout)
    assert {port["local"] for port in listening} == {f"{tmp_path}/m", f"{machine.address}:6379",
                                                     f"{machine.dir}/n1.sock"}
    for host in (), ("-H", machine.address):
        assert "native.shared_key_file" in machine.cli(*host, "get", "key").stderr


@pytest.mark.parametrize("flags, message", (
    ((), "no protocol has a secret"),
    (("--resp.password-file=p", "--memcached.udp", "--memcached.allow=127.0.0.0/8"), "carry no password"),
    (("--resp.password-file=p", "--cluster.enabled", "--cluster.insecure"), "anyone could join")))
def test_what_cannot_be_closed_is_refused(machine, flags, message):
    assert message in machine.start("--auth.required", *flags).refused()


def test_three_nodes_replace_their_secrets_under_load(machine, tmp_path):
    cluster = Cluster(machine)
    cluster.settings.update({"persistence.mode": "off", "workers": 2})
    cluster.start(*ALL, options=(*write_secrets(tmp_path, OLD), "--auth.required"))
    cluster.settle()
    using, rounds, failures, stop = [OLD], [0], [], threading.Event()

    def log_in_everywhere(secrets):
        for n in ALL:
            assert memcached_admits(machine, secrets["memcached"], 11210 + n)
            assert redis_admits(machine, secrets["resp"], 6378 + n)
            with slipring.Cache(machine.address, 7409 + 2 * n, timeout=30, key=secrets["native"]) as cache:
                cache.mset({f"key{i}": b"v" for i in range(20)})
        client = SigningClient(machine, secrets["native"])
        for i in range(20):
            assert client.get(b"key%d" % i) == b"v" and client.set(b"key%d" % i, b"v")

    def load():
        try:
            while not stop.is_set():
                log_in_everywhere(using[0])
                rounds[0] += 1
        except Exception as failure:
            failures.append(failure)

    def await_rounds():
        wanted = rounds[0] + 2
        rack.wait_for(lambda: rounds[0] >= wanted or failures, 60, "logins")

    def passed_on():
        with slipring.Cache(machine.address, timeout=30, key=NEW["native"]) as cache:
            return [cache.stats()[name] for name in ("forward_sent", "mail_sent")]

    def reload_all(*sets):
        write_secrets(tmp_path, *sets)
        for n in ALL:
            assert cluster.cli("reload", node=n).returncode == 0
            await_rounds()

    thread = threading.Thread(target=load)
    thread.start()
    try:
        reload_all(OLD, NEW)
        using[0] = NEW
        await_rounds()
        before = passed_on()
        await_rounds()
        for after, earlier in zip(passed_on(), before):
            assert after > earlier
        reload_all(NEW)
    finally:
        stop.set()
        thread.join()
    assert not failures
    for n in ALL:
        info = redis.Redis(machine.address, 6378 + n, password=NEW["resp"]).info("stats")
        assert info["acl_access_denied_auth"] == info["failed_logins_memcached"] == info["failed_logins_native"] == 0
        assert not redis_admits(machine, OLD["resp"], 6378 + n)
        assert not memcached_admits(machine, OLD["memcached"], 11210 + n)
    old_key = secret(tmp_path / "old", OLD["native"])
    assert "check that -K" in machine.cli("-H", machine.address, "-K", old_key, "--timeout=300ms", "get", "k").stderr


def test_a_reload_says_what_it_has_not_applied(machine, tmp_path):
    config, password = tmp_path / "slipring.yaml", secret(tmp_path / "resp", "first")
    config.write_text(f"resp: {{password_file: {password}}}\n")
    machine.start("--config", config).ready()
    for text in ("a\nb\nc", "# the password\nsecond", " \nsecond", "x" * 1025, ""):
        secret(password, text)
        assert "must hold one line of 1 to 1024" in machine.cli("reload").stderr and redis_admits(machine, "first")
    secret(password, "second")
    config.write_text(f"memcached: {{password_file: {secret(tmp_path / 'memcached', 'app:pw')}}}\n")
    assert "Restart it to apply memcached.password_file, resp.password_file." in machine.cli("reload").stderr
    assert redis_admits(machine, "second") and not redis_admits(machine, "first")


def http_status(machine, path, token, data=None):
    request = urllib.request.Request(f"http://{machine.address}:7480{path}", data, {"Authorization": f"Bearer {token}"})
    try:
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=20).status
    except urllib.error.HTTPError as error:
        return error.code


def test_failed_logins_are_counted_and_a_token_for_metrics_reads_no_key(machine, tmp_path):
    tokens = secret(tmp_path / "tokens", "prometheus metrics only-figures")
    node = machine.start(*write_secrets(tmp_path, OLD), "--auth.required", f"--control.tokens-file={tokens}",
                         f"--control.listen={machine.address}:7480").ready()
    with machine.connect() as sock:
        sock.sendall(b"AUTH guessed\r\n" * 199 + b"HELLO 3 AUTH nobody old\r\nQUIT\r\n")
        assert sock.makefile("rb").read().count(b"WRONGPASS") == 200
    assert not memcached_admits(machine, "app:guessed") and not memcached_admits(machine, "other:old")
    client = redis.Redis(machine.address, password="old")
    client.set("session", "secret")
    for command in (("-H", machine.address, "top", "--once"), ("backup", tmp_path / "archive")):
        assert "-K FILE" in machine.cli("--timeout=200ms", *command).stderr
    assert http_status(machine, "/metrics", "guessed-token") == 401
    rack.wait_for(lambda: client.info("stats")["failed_logins_http"] == 1, 30, "the count")
    info = client.info("stats")
    assert (info["acl_access_denied_auth"], info["failed_logins_memcached"]) == (200, 2)
    assert info["failed_logins_native"] > 0
    lines = re.findall(r"failed login from 127\.[\d.]+:\d+: a (\w+)", node.log())
    assert set(lines) == {"Redis", "memcached", "native", "caller"} and lines.count("Redis") < 30
    assert "guessed" not in node.log()
    assert [http_status(machine, path, "only-figures") for path in ("/metrics", "/cluster/status")] == [200, 200]
    for path in ("/v1/cache/keys", "/v1/cache/session", "/v1/collections/session", "/config", "/debug/vars"):
        assert http_status(machine, path, "only-figures") == 403
    assert http_status(machine, "/v1/cache/batch/get", "only-figures", b'{"items":[{"key":"session"}]}') == 403
    assert machine.cli("-K", tmp_path / "native", "backup", tmp_path / "archive").returncode == 0


def test_export_and_import_find_the_control_plane_of_a_default_node(machine):
    machine.start().ready()
    assert machine.cli("import", "-", input='{"key":"b","value":"x","database":3}\n').returncode == 0
    assert json.loads(machine.cli("export", "--database", 3, "-", input="b\n").stdout)["value"] == "x"


def test_a_service_becomes_its_user_or_does_not_start(machine):
    rack.need_root()
    password, nobody = f"{machine.dir}/password", pwd.getpwnam("nobody").pw_uid
    os.chmod(machine.dir, 0o755)
    with open(os.open(password, os.O_CREAT | os.O_WRONLY, 0o600), "w") as file:
        file.write("pw\n")
    own = f"{machine.dir}/own"
    os.mkdir(own, 0o700)

    def launch(*flags, groups=(), **variables):
        return machine.start(f"--resp.password-file={password}", "--persistence.mode=always", "--state-dir", own,
                             "--run-dir", own, *flags, extra_groups=groups,
                             variables={"SLIPRING_SERVICE_USER": "nobody", **variables})

    def uids_of(node):
        with open(f"/proc/{node.pid}/status") as status:
            return set(map(int, re.search(r"Uid:(.*)", status.read())[1].split()))

    def start(*flags, **how):
        node = launch(*flags, **how).ready()
        assert machine.cli("-U", f"{own}/n1.sock", "reload").returncode == 0
        found = redis.Redis(machine.address, password="pw").incr("starts"), uids_of(node)
        node.kill()
        return found

    assert start("--user=root") == (1, {0})
    assert f"as user nobody: resp.password_file {password}: Permission" in launch(STATE_DIRECTORY=own).refused()
    os.chown(password, nobody, 0)
    assert f"state_dir {own} is missing, or holds files of another user" in launch().refused()
    assert start(STATE_DIRECTORY=own) == (2, {nobody})
    assert start() == (3, {nobody})
    assert "there is no user nobdy" in launch("--user=nobdy").refused()
    assert "huge_pages needs root" in launch("--huge-pages=auto").refused()
    assert "a card cannot change its user" in launch("--user=nobody", "--profile=ring", "--ipv4=192.0.2.1/24").refused()
    os.chown(password, 0, 4242)
    os.chmod(password, 0o640)
    assert start(groups=[4242]) == (4, {nobody})
    assert uids_of(launch("--witness", f"--join={machine.address}:7947", groups=[4242]).ready()) == {nobody}
