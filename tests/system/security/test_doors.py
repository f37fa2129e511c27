"""Any secret guards every port, and no port serves other machines without a secret or the user's word."""
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import local
import native
from authority import Authority
from users import ADMIN, OFF, OPEN, Link, write_users

SECRETS = {
    "resp password": {"resp.password_file": "pw"},
    "memcached password": {"memcached.password_file": "app:pw"},
    "native key": {"native.shared_key_file": "5a" * 32},
    "users": {"auth.users_file": f"{ADMIN}\n{OFF}"},
    "users without a line for default": {"auth.users_file": ADMIN},
    "keys of users": {"auth.users_file": ADMIN, "native.user_keys_file": "admin " + "5a" * 32},
    "client CA": {"tls.client_ca": None},
}
# The second Redis port has another default with a card than without.
RESP, RESP_TLS, MEMCACHED, NATIVE = (6379, 6380, 7379), (6579, 6580, 7579), (11211, 11311), (7411, 7412)
PORTS = [("tcp", port) for port in RESP + RESP_TLS + MEMCACHED] + [("udp", port) for port in (11211, *NATIVE)]
UDP_HEADER = bytes((0, 1, 0, 0, 0, 1, 0, 0))


def write_secrets(folder, texts):
    for setting, text in texts.items():
        with open(os.open(f"{folder}/{setting}", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as file:
            file.write(text or pathlib.Path(folder, "ca.pem").read_text())
    return {setting: f"{folder}/{setting}" for setting in texts}


def ask(sock, host, port, authority, request, patience):
    """What a client without any credential gets, or nothing if it is turned away."""
    sock.settimeout(patience)
    try:
        sock.connect((host, port))
        if sock.type == socket.SOCK_DGRAM:
            sock.send(UDP_HEADER + request)
            return sock.recv(2000)
        if port in RESP_TLS or port == MEMCACHED[1]:
            sock = authority.context().wrap_socket(sock, server_hostname=host)
        sock.sendall(request + b"quit\r\n")
        return sock.makefile("rb").read()
    except OSError:
        return b""
    finally:
        sock.close()


def ask_natively(sock, host, port, key, patience):
    client, said = native.Client(sock, host, port, timeout=patience / 4, tries=4), b""
    for arguments in (native.GET, b"card"), (native.SET, key, b"x", native.set_extras(0, 0)):
        try:
            said += client.call(*arguments).value
        except (OSError, AssertionError):  # the latter: the node has refused the frame
            pass
    return said


def try_every_port(lab, authority, patience):
    """Returns the ports that have shown a value to a stranger, and those that have stored one."""
    def visit(where, host, protocol, port):
        key = f"{where}/{protocol}/{port}".encode()

        def new():
            return lab.socket(kind=socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM, where=where)
        if port in NATIVE:
            return key, ask_natively(new(), host, port, key, patience)
        write = b"set %s 0 0 1\r\nx\r\n" % key if port in MEMCACHED else b"set %s x\r\n" % key
        return key, b"".join(ask(new(), host, port, authority, it, patience) for it in (b"get card\r\n", write))

    def control(path, *options):
        return subprocess.run(["curl", "-sf", "--unix-socket", lab.socket_path("n1"), f"http://localhost{path}",
                               *options], capture_output=True, check=True).stdout

    control("/v1/cache/card", "-X", "PUT", "--data", "private")
    listening = {(it["protocol"], int(it["local"].rpartition(":")[2])) for it in json.loads(control("/sockets"))
                 if it["service"] not in ("control", "peer")}
    assert listening and listening <= set(PORTS)
    places = [(*origin, *port) for origin in (("client", lab.address()), ("n1", "127.0.0.1")) for port in PORTS]
    with ThreadPoolExecutor(len(places)) as pool:
        said = dict(pool.map(lambda place: visit(*place), places))
    keys = control("/v1/cache/keys")
    assert b'"card"' in keys
    return ({key.decode() for key, reply in said.items() if b"private" in reply},
            {key.decode() for key in said if b'"%s"' % key in keys}, listening)


@pytest.fixture(params=("card", "sockets"))
def strangers_reach(request, fresh, tmp_path):
    """Starts a node with these secrets. The lab sets sockets.insecure, which must not outweigh a secret."""
    def run(secrets, settings=None, patience=0.5):
        on_card, authority = request.param == "card", Authority(tmp_path)
        authority.issue("server", os.environ.get("SLIPRING_TEST_SUBNET", "10.9") + ".0.1", "127.0.0.1")
        lab = fresh(cluster=True, nodes=1, workers=2, no_huge=True, **({} if on_card else {"sockets": True}), settings={
            "sockets.bind": "[127.0.0.1]" if on_card else "[0.0.0.0]", "memcached.allow": "[0.0.0.0/0]",
            **authority.settings(), **write_secrets(tmp_path, secrets), **(settings or {})})
        return *try_every_port(lab, authority, patience), lab.log()
    return run


@pytest.mark.parametrize("kind", SECRETS)
def test_one_secret_guards_every_port(strangers_reach, kind):
    reads, writes, listening, log = strangers_reach(SECRETS[kind])
    assert (reads, writes) == (set(), set())
    for _, port in listening - {("udp", NATIVE[1])}:
        assert re.search(rf"port: listening on .*:{port}\b.*; needs a ", log), port
    assert "no secret" not in re.sub(r".*: closed, because it has no secret; to open it, .*", "", log)


def ports_of(places):
    return {(protocol, int(port)) for _, protocol, port in (place.split("/") for place in places)}


@pytest.mark.parametrize("secrets, settings", [
    ({}, {}), ({"auth.users_file": OPEN}, {}),
    (SECRETS["native key"], {"auth.open": "[resp, memcached, memcached_udp, native]"})],
    ids=("none", "nopass", "named"))
def test_ports_that_are_left_open_serve_strangers(strangers_reach, secrets, settings):
    reads, writes, listening, _ = strangers_reach(secrets, settings, patience=20)
    assert reads == writes and ports_of(reads) == listening and len(listening) == 9
    assert ports_of(place for place in reads if place.startswith("client")) == listening


def test_a_name_opens_only_its_own_protocol(strangers_reach):
    reads, writes, _, log = strangers_reach(SECRETS["resp password"], {"auth.open": "[memcached]"}, patience=5)
    assert reads == writes and ports_of(reads) == {("tcp", port) for port in MEMCACHED}
    assert "memcached.port (TCP 11211) asks for no secret" in log and "native.port: closed" in log


def check(*flags):
    done = subprocess.run([f"{local.BUILD}/slipringd", "--config=/dev/null", "--check-config", *map(str, flags)],
                          capture_output=True, text=True, env={})
    return done.returncode, done.stderr


@pytest.mark.parametrize("place", ("--ipv4=192.0.2.1/24", "--bind=0.0.0.0"))
def test_other_machines_need_a_secret_or_a_word(tmp_path, place):
    status, said = check(place)
    assert status == 2
    (tmp_path / "node.yaml").write_text(said.split("add this line to the configuration: ")[1])
    assert check(place, "--config", tmp_path / "node.yaml") == (0, "")
    assert check(place, "--memcached.udp", "--memcached.allow=192.0.2.0/24")[0] == 2
    assert check(place, "--auth.open=native") == check(place, "--protected-mode", "no") == (0, "")
    users = write_users(tmp_path / "users", OPEN)
    assert "other machines can reach resp.port" in check(place, users)[1]
    assert "other machines can reach memcached.port" in check(place, users, "--protected-mode", "no")[1]
    assert check(place, users, "--protected-mode", "no", "--no-memcached.tcp")[0] == 0
    assert check(place, users, "--sockets.insecure")[0] == 0


def test_a_card_has_only_the_ports_that_are_named(fresh):
    lab = fresh(no_huge=True, settings={"sockets.insecure": "false", "auth.open": "[resp]",
                                        "sockets.bind": "[127.0.0.1]"})
    listed = json.loads(lab.cli("-U", lab.socket_path("n1"), "sockets", "--json").stdout)
    assert [it["local"] for it in listed if it["local"].startswith(lab.address())] == [f"{lab.address()}:6379"]
    with lab.socket(kind=socket.SOCK_STREAM) as sock:
        assert sock.connect_ex((lab.address(), 11211)) != 0
    assert "memcached.port: listening on 127.0.0.1:11211; needs no secret" in lab.log()


@pytest.mark.parametrize("flags, message", [
    (("--auth.open=redis",), "'redis' is not one of resp, memcached"),
    (("--auth.open=resp", "--auth.required", "--native.shared-key-file=k"), "auth.required allows no open port"),
    (("--auth.open=native", "--native.require-sealed", "--native.shared-key-file=k"), "require_sealed demands a key"),
    (("--resp.password-file=p", "--memcached.udp", "--memcached.allow=127.0.0.0/8"), "add memcached_udp to auth.open"),
    (("--resp.password-file=p", "--no-resp.enabled"), "no client could connect")])
def test_settings_that_contradict_each_other_are_refused(flags, message):
    status, said = check(*flags)
    assert status == 2 and message in said


def test_a_reload_fails_while_a_new_restriction_has_no_effect(machine, authority):
    config = pathlib.Path(machine.dir, "slipring.yaml")
    config.write_text("")
    machine.start("--config", config, *(f"--{key}={path}" for key, path in authority.settings().items())).ready()

    def reload_with(settings):
        groups = {}
        for key, value in settings.items():
            groups.setdefault(key.split(".")[0], {})[key.split(".")[1]] = value
        config.write_text(json.dumps(groups))
        return machine.cli("reload")

    def is_refused(settings):
        done = reload_with(settings)
        return done.returncode == 4 and "Restart it" in done.stderr and all(key in done.stderr for key in settings)

    for kind, secrets in SECRETS.items():
        assert is_refused(write_secrets(machine.dir, secrets)), kind
    for key, value in {"tls.only": True, "resp.scripts": False, "sockets.unix_access": "owner"}.items():
        assert is_refused({key: value}), key
    done = reload_with({"tcp.keepalive": "10s"})
    assert (done.returncode, done.stdout) == (0, "needs a rolling restart: tcp.keepalive\n")


def test_a_printed_configuration_does_not_leave_the_native_port_open(machine):
    printed = pathlib.Path(machine.dir, "printed.yaml")
    printed.write_bytes(subprocess.check_output([f"{local.BUILD}/slipringd", "--config=/dev/null", "--print-config"]))
    key = [f"--{setting}={path}" for setting, path in write_secrets(machine.dir, SECRETS["native key"]).items()]
    assert check("--config", printed, *key) == (0, "")
    assert "remove native.require_auth: false" in check("--config", printed, *key, "--no-native.require-auth")[1]


def test_only_tls_keeps_clear_native_frames_on_loopback(machine, authority):
    flags = [f"--{setting}={value}" for setting, value in authority.settings().items()]
    node = machine.start(*flags, "--tls.only", "--sockets.insecure", "--port-offset=77", bind="0.0.0.0",
                         wrap=("unshare", "-rn", "sh", "-c", 'ip link set lo up; exec "$@"', "sh")).ready()
    assert "resp.tls_port: listening on 0.0.0.0:" in node.log() and "native.port: listening on 127.0.0.1:" in node.log()


@pytest.mark.parametrize("protocols, served, refused", [("TLSv1.3", ssl.TLSVersion.TLSv1_3, ssl.TLSVersion.TLSv1_2),
                                                        ("TLSv1.1 TLSv1.2", ssl.TLSVersion.TLSv1_2,
                                                         ssl.TLSVersion.TLSv1_3)])
def test_tls_protocols_take_effect(machine, authority, protocols, served, refused):
    def connect(version):
        return authority.context(version=version).wrap_socket(machine.connect(6579), server_hostname=machine.address)
    machine.start(*(f"--{k}={v}" for k, v in authority.settings().items()), "--tls-protocols", protocols).ready()
    assert Link(None, plain=connect(served)).ask("PING") == "PONG"
    with pytest.raises((ssl.SSLError, ConnectionResetError)):
        connect(refused)


@pytest.mark.parametrize("given, mode", [((), 0o660), (("--unixsocketperm", "700"), 0o600),
                                         (("--unixsocketperm", "755"), 0o600), (("--unixsocketperm", "777"), 0o666)])
def test_unixsocketperm_takes_effect(machine, given, mode):
    machine.start("--unixsocket", f"{machine.dir}/redis", *given).ready()
    assert os.stat(f"{machine.dir}/redis").st_mode & 0o777 == mode


@pytest.mark.parametrize("flags", [("--requirepass", "sesame"), ("--masterauth", "sesame", "--requirepass=sesame")])
def test_a_password_leaves_the_process_list_and_outlasts_a_reload(machine, flags):
    node = machine.start(*flags).ready()
    shown = pathlib.Path(f"/proc/{node.pid}/cmdline").read_text()
    assert "--requirepass" in shown and "sesame" not in shown
    assert machine.cli("reload").returncode == 0
    link = Link((machine.address, 6379))
    assert link.ask("AUTH", "******").startswith("WRONGPASS") and link.ask("AUTH", "sesame") == "OK"


def test_the_passwords_of_a_migration_leave_the_process_list(machine):
    with socket.create_server((machine.address, 7000)) as source:
        source.settimeout(30)
        with subprocess.Popen([f"{local.BUILD}/slipring", "migrate", f"--node=redis://:sesame@{machine.address}:7000",
                               f"redis://app:sesame@{machine.address}:7000"], stderr=subprocess.DEVNULL) as migration:
            with source.accept()[0] as connection:
                shown = pathlib.Path(f"/proc/{migration.pid}/cmdline").read_text()
                sent = connection.recv(200)
                migration.kill()
    assert b"sesame" in sent and "migrate" in shown and "sesame" not in shown
