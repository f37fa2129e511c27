"""Setting TLS up: settings and files that are wrong, reloads, closed plain ports, and clusters."""
import json
import shutil
import ssl
import subprocess

import pytest
import redis

import clients
import local
from authority import DAY, PATIENCE, Authority, Client
from rack import wait_for
from test_cluster_persistence import ALL, Cluster
from test_tls import MEMCACHED, RESP, VERSIONS


def flags(settings):
    return [f"--{key.replace('_', '-')}={value}" for key, value in settings.items()]


def check_config(machine, *arguments):
    done = subprocess.run([f"{local.BUILD}/slipringd", "--check-config", "--config", "/dev/null", *arguments],
                          cwd=machine.dir, env={}, text=True, capture_output=True)
    return done.returncode, done.stderr


def install(authority, name):
    for suffix in ("pem", "key"):
        shutil.copy(f"{authority.folder}/{name}.{suffix}", f"{authority.folder}/server.{suffix}")


def warnings(machine, node="n1"):
    return json.loads(machine.cli("-H", node, "status", "--json").stdout)["warnings"]


def test_mistakes_are_named(machine, authority):
    authority.issue("other", machine.address)
    authority.openssl("pkey", "-in", "server.key", "-aes128", "-passout", "pass:secret", "-out", "locked.key")
    authority.openssl("x509", "-in", "server.pem", "-outform", "der", "-out", "server.der")
    subprocess.run("install -m 644 server.key open.key; install -m 600 server.pem no.key; cat ca.pem server.pem "
                   ">reversed.pem; sed 3d server.pem >cut.pem", shell=True, cwd=machine.dir, check=True)
    good = {"tls.cert": "server.pem", "tls.key": "server.key"}
    assert check_config(machine, *flags(good)) == (0, "")
    for change, message in (
            ({"tls.key": "other.key"}, "tls.key other.key: this is not the key of the first certificate in tls.cert"),
            ({"tls.cert": "reversed.pem"}, "not the key of the first certificate in tls.cert reversed.pem"),
            ({"tls.key": "locked.key"}, "tls.key locked.key: the key has a passphrase"),
            ({"tls.key": "open.key"}, "tls.key open.key: others may read it"),
            ({"tls.key": "no.key"}, "tls.key no.key: it has no private key"),
            ({"tls.cert": "server.key"}, "tls.cert server.key: it has no certificate"),
            ({"tls.cert": "server.der"}, "tls.cert server.der: "),
            ({"tls.cert": "cut.pem"}, "tls.cert cut.pem: a certificate is damaged"),
            ({"tls.cert": "absent.pem"}, "tls.cert absent.pem: No such file"),
            ({"tls.client_ca": "server.key"}, "tls.client_ca server.key: it has no certificate"),
            ({"tls.key": ""}, "a certificate needs its key"),
            ({"tls.cert": "", "tls.key": "", "tls.only": "true"}, "no Redis or memcached client could connect"),
            ({"resp.tls_port": 6379}, "6379 is also resp.port; choose another port, or close the clear-text ones"),
            ({"memcached.tls_port": RESP}, "is also memcached.tls_port")):
        status, errors = check_config(machine, *flags({**good, **change}))
        assert status == 2 and message in errors, errors
    wrong = authority.settings(**{"tls.key": f"{machine.dir}/other.key"})
    assert "this is not the key" in machine.start(*flags(wrong)).refused()


@pytest.mark.parametrize("encoding, newline", (("utf-8-sig", "\r\n"), ("utf-16", "\r\n")))
def test_one_file_from_windows_with_key_and_chain(machine, authority, encoding, newline):
    authority.issue("rsa", machine.address, key=("rsa:2048",))
    with open(f"{machine.dir}/server.key", "w", encoding=encoding, newline=newline) as out:
        for name in ("rsa.key", "rsa.pem", "ca.pem"):
            with open(f"{machine.dir}/{name}") as part:
                out.write(f"Bag Attributes\n{part.read()}\n")
    machine.start(*flags(authority.settings(**{"tls.cert": f"{machine.dir}/server.key"}))).ready()
    for version in VERSIONS:
        client = Client(machine.connect(RESP), authority.context(version=version)).shake().ping()
        assert client.name_of_server() == "rsa"


def test_a_reload_changes_the_certificate_or_nothing(machine, authority):
    machine.start(*flags(authority.settings())).ready()
    context = authority.context()

    def connect(session=None):
        return Client(machine.connect(RESP), context, session).shake().ping()

    old, begun = connect(), Client(machine.connect(RESP), context).shake()
    authority.issue("renewed", machine.address)
    authority.issue("expired", machine.address, valid=(-2 * DAY, -DAY))
    shutil.copy(f"{machine.dir}/renewed.pem", f"{machine.dir}/server.pem")
    done = machine.cli("reload")
    assert done.returncode == 4 and "this is not the key" in done.stderr and connect().name_of_server() == "server"
    install(authority, "expired")
    done = machine.cli("reload")
    assert done.returncode == 4 and "expired on" in done.stderr and connect().name_of_server() == "server"
    install(authority, "renewed")
    assert machine.cli("reload").returncode == 0 and connect().name_of_server() == "renewed"
    assert old.ping() and begun.ping() and connect(old.tls.session).tls.session_reused


def test_watched_files_are_read_when_a_link_changes_as_in_kubernetes(machine, authority):
    authority.issue("renewed", machine.address)

    def mount(cert, key):
        subprocess.run(f"v=$(mktemp -dp .) && cp -p {cert}.pem $v/tls.crt && cp -p {key}.key $v/tls.key && "
                       "ln -sfn $v data", shell=True, cwd=machine.dir, check=True)

    def served():
        return Client(machine.connect(RESP), authority.context()).shake().ping().name_of_server()

    mount("server", "server")
    node = machine.start("--tls.cert=data/tls.crt", "--tls.key=data/tls.key", "--tls.watch", cwd=machine.dir).ready()
    mount("renewed", "server")
    wait_for(lambda: "stays in use: tls.key data/tls.key: this is not the key" in node.log(), PATIENCE, "an error")
    assert served() == "server"
    mount("renewed", "renewed")
    wait_for(lambda: served() == "renewed", PATIENCE, "the new certificate")
    assert node.log().count("stays in use") == 1


def test_tickets_end_with_the_authority_of_clients(machine, authority):
    other = Authority(machine.dir, "other")
    authority.issue("client")
    other.issue("next")
    shutil.copy(authority.pem, trusted := f"{machine.dir}/trusted.pem")
    machine.start(*flags(authority.settings(**{"tls.client_ca": trusted}))).ready()
    context = authority.context("client")
    ticket = Client(machine.connect(RESP), context).shake().ping().tls.session
    shutil.copy(other.pem, trusted)
    assert machine.cli("reload").returncode == 0
    with pytest.raises(ssl.SSLError, match="unknown ca"):
        Client(machine.connect(RESP), context, ticket).shake().ping()
    Client(machine.connect(RESP), authority.context("next")).shake().ping()


def test_an_expired_certificate_is_named_and_does_not_stop_the_node(machine, authority):
    authority.issue("server", machine.address, valid=(-2 * DAY, -DAY))
    status, errors = check_config(machine, *flags(authority.settings()))
    assert status == 0 and "warning: The certificate in tls.cert expired on" in errors
    node = machine.start(*flags(authority.settings())).ready()
    assert "ERROR n1 The certificate in tls.cert expired on" in node.log() and "expired on" in warnings(machine)[0]
    with pytest.raises(ssl.SSLError, match="certificate has expired"):
        authority.context().wrap_socket(machine.connect(RESP), server_hostname=machine.address)
    wait_for(lambda: "TLS: closed the connection" in node.log(), PATIENCE, "a line about the client")
    assert 'the client has sent the alert "Certificate is expired"' in node.log()
    authority.issue("server", machine.address, valid=(-20 * DAY, DAY))
    assert machine.cli("reload").returncode == 0 and "expires on" in warnings(machine)[0]
    authority.issue("server", machine.address)
    assert machine.cli("reload").returncode == 0 and warnings(machine) == []


def test_tls_only_on_the_usual_port_with_a_password_and_a_unix_socket(machine, authority):
    subprocess.run("umask 077; echo secret >password", shell=True, cwd=machine.dir, check=True)
    path = f"{machine.dir}/resp.socket"
    node = machine.start(*flags(authority.settings(**{
        "tls.only": "true", "resp.tls_port": 6379, "resp.socket": path, "auth.open": "memcached",
        "resp.password_file": f"{machine.dir}/password"}))).ready()
    for closed in (RESP, 11211):
        with pytest.raises(ConnectionRefusedError):
            machine.connect(closed)
    with pytest.raises(redis.ResponseError, match="this port requires TLS"):
        redis.Redis(machine.address).ping()
    client = Client(machine.connect(6379), authority.context()).shake()
    client.expect(b"GET a\r\n", b"-NOAUTH Authentication required.\r\n").expect(b"AUTH secret\r\n", b"+OK\r\n")
    Client(machine.connect(MEMCACHED), authority.context()).shake().expect(b"set a 0 0 1\r\nb\r\n", b"STORED\r\n")
    assert redis.Redis(unix_socket_path=path, password="secret").get("a") == b"b"

    # A stop answers and says goodbye, and waits for no handshake.
    stalled = Client(machine.connect(6379), authority.context())
    stalled.plain.sendall(stalled.flight())
    stalled.receive()
    client.send(b"GET a\r\n")
    node.process.terminate()
    assert client.read(100) == b"$1\r\nb\r\n" and node.process.wait(PATIENCE) == 0


@pytest.mark.parametrize("guard, address", (({}, "127.0.0.1"), ({"tls.client_ca": "ca.pem"}, "0.0.0.0")))
def test_tls_alone_does_not_open_a_port_to_other_machines(machine, authority, guard, address):
    clients.have("unshare")
    if subprocess.run(["unshare", "-rn", "true"], check=False).returncode != 0:
        pytest.skip("no network namespace can be made")
    options = flags(authority.settings(**{"auth.open": "native"}, **guard))
    daemon = [f"{local.BUILD}/slipringd", "--config", "/dev/null", "--run-dir", machine.dir, "--bind", "0.0.0.0"]
    with subprocess.Popen(["unshare", "-rn", "sh", "-c", 'ip link set lo up && exec "$@"', "-", *daemon, *options],
                          cwd=machine.dir, stderr=subprocess.PIPE, text=True) as process:
        lines = []
        while " ready: " not in "".join(lines[-1:]) and (line := process.stderr.readline()):
            lines.append(line)
        process.kill()
    assert f"resp.tls_port: listening on {address}:{RESP}" in "".join(lines)
    assert ("resp.port: closed" if guard else "resp.port: listening on 127.0.0.1:6379") in "".join(lines)


# --- a cluster ----------------------------------------------------------------------------------

@pytest.mark.long
def test_a_cluster_turns_tls_on_node_by_node_and_then_closes_its_plain_ports(machine, authority):
    clients.have("py:redis", "npm:ioredis", "npm:redis")
    authority.issue("client")
    cluster = Cluster(machine)
    cluster.settings.update({"workers": 2, "cluster.lease-time": "500ms"})
    cluster.start(3)
    cluster.start(1, 2, options=flags(authority.settings()))
    cluster.settle()

    def tls_redis(port):
        return redis.Redis(machine.address, port, ssl=True, ssl_ca_certs=authority.pem, socket_timeout=PATIENCE)

    def ports_in_map(client):
        ranges = client.execute_command("CLUSTER", "SLOTS")
        return {entry[2][1] for entry in ranges}, {replica[1] for entry in ranges for replica in entry[3:]}

    def restart(n, settings):
        cluster.nodes[n].process.terminate()
        assert cluster.nodes[n].process.wait(PATIENCE) == 0
        cluster.start(n, options=(*flags(settings), "--tcp.stop-timeout=0s"))
        cluster.settle()

    assert ports_in_map(tls_redis(RESP))[0] == {7579, 7580} and "n3 has no TLS port" in warnings(machine)[0]
    keys = [f"key{i}" for i in range(50)]
    assert all(cluster.retry(lambda _, key=key: tls_redis(RESP).set(key, key)) for key in keys)
    restart(3, authority.settings(**{"tls.only": "true"}))
    assert warnings(machine) == [] and ports_in_map(cluster.client())[0] == {7379, 7380}
    for n in ALL:
        assert ports_in_map(tls_redis(RESP + n - 1)) == ({7579, 7580, 7581}, {6579, 6580, 6581})
    assert cluster.retry(lambda _: tls_redis(RESP + 2).mget(keys)) == [key.encode() for key in keys]

    moved = set()
    for key in keys:
        try:
            tls_redis(7579).get(key)
        except redis.ResponseError as error:
            moved.add(str(error).split()[-1])
    assert moved == {f"{machine.address}:7580", f"{machine.address}:7581"}
    shards = tls_redis(RESP).execute_command("CLUSTER", "SHARDS")
    leaders = [dict(zip(shard[3][0][::2], shard[3][0][1::2])) for shard in shards]
    assert {(node.get(b"port"), node[b"tls-port"]) for node in leaders} == {(7379, 7579), (7380, 7580), (None, 7581)}
    for program, *arguments in (("redis_py_cluster.py",), ("cluster_clients.js", "ioredis"),
                                ("cluster_clients.js", "redis")):
        done = subprocess.run([*clients.runner(program), machine.address, str(RESP), *arguments, f"tls={machine.dir}"],
                              text=True, capture_output=True, timeout=PATIENCE)
        assert done.returncode == 0 and "ok " in done.stdout, done.stdout + done.stderr

    for version in VERSIONS:
        context = authority.context(version=version)
        ticket = Client(machine.connect(RESP), context).shake().ping().tls.session
        for port in (RESP + 1, 7581):
            assert Client(machine.connect(port), context, ticket).shake().ping().tls.session_reused
