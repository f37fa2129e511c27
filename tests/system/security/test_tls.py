"""TLS for Redis and memcached clients, on a card and on sockets: real clients, records, limits and errors."""
import contextlib
import os
import random
import re
import socket
import ssl
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import clients
from authority import DAY, PATIENCE, Authority, Client, bulk, command
from rack import wait_for
from test_pubsub import MIB, Node, numbered, publish_in_step

RESP, MEMCACHED = 6579, 11311
TLS_1_2, TLS_1_3 = VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)


class TlsNode(Node):
    """It serves clear text too, and demands certificates of its TLS clients."""

    def __init__(self, end, authority):
        super().__init__(end)
        self.authority, self.sockets = authority, contextlib.ExitStack()
        self.tls_end = clients.End(end.lab, "node", end.host, RESP, MEMCACHED)
        self.context = authority.context("client")

    def socket(self, port=RESP, receive_buffer=None):
        plain = self.sockets.enter_context(self.end.lab.socket(kind=socket.SOCK_STREAM))
        if receive_buffer:
            plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        plain.settimeout(PATIENCE)
        plain.connect((self.end.host, port))
        return plain

    def client(self, port=RESP, context=None, **how):
        return Client(self.socket(port, **how), context or self.context)

    def await_log(self, text, provoke):
        """Each kind of trouble is logged once a second at most."""
        def is_logged():
            provoke()
            time.sleep(0.1)
            return text in self.end.lab.log()
        wait_for(is_logged, PATIENCE, text)


@contextlib.contextmanager
def tls_node(transport, folder, **settings):
    authority = Authority(folder)
    authority.issue("server", "placeholder")
    authority.issue("client")
    settings = {"tls.client_ca": authority.pem, "auth.open": "resp,memcached,memcached_udp,native", **settings}
    with clients.node(transport, "tls", **authority.settings(**settings)) as end, clients.surviving(end):
        authority.issue("server", end.host)
        reload(end.lab)
        yield TlsNode(end, authority)


def reload(lab, name="n1"):
    subprocess.run(["curl", "-sf", "-X", "POST", "--unix-socket", lab.socket_path(name), "http://node/config/reload"],
                   check=True, capture_output=True)


@pytest.fixture(scope="module", params=clients.TRANSPORTS)
def shared_node(request, tmp_path_factory):
    with tls_node(request.param, tmp_path_factory.mktemp("tls"), workers=2) as it:
        yield it


@pytest.fixture
def node(shared_node):
    """No test leaves memory behind."""
    with shared_node.sockets:
        yield shared_node
    wait_for(lambda: shared_node.connection_memory() == 0, PATIENCE, "free memory")


def is_reset_or_closed(plain):
    with contextlib.suppress(ConnectionResetError):
        while plain.recv(1 << 16):
            pass
    return True


# --- real clients -------------------------------------------------------------------------------

@pytest.mark.parametrize("program, protocol, arguments, wanted", (
    ("redis_py.py", "resp", ["python"], ["py:redis"]),
    ("ioredis.js", "resp", ["ioredis"], ["npm:ioredis"]),
    ("php_client.php", "resp", ["redis"], ["php", "/usr/share/doc/php-redis"]),
    ("pymemcache_client.py", "memcached", [], ["py:pymemcache"])))
@pytest.mark.long
def test_client(node, program, protocol, arguments, wanted):
    clients.have(*wanted)
    node.tls_end.program(program, protocol, *arguments, f"tls={node.authority.folder}")


def test_redis_cli(node):
    def cli(*words):
        return node.tls_end.run("redis-cli", "--cacert", "ca.pem", "--cert", "client.pem", "--key", "client.key", "-u",
                                f"rediss://{node.end.host}:{RESP}", *words, cwd=node.authority.folder).stdout

    assert cli("set", "cli", "sealed") == "OK\n" and node.connect().ask("GET", "cli") == b"sealed"
    assert cli("config", "get", "tls-port") == f"tls-port\n{RESP}\n"


def test_operators_see_the_ports_and_the_expiry(node):
    sockets = node.end.lab.client().stats(b"sockets")
    services = {port: sockets[f"tcp/{node.end.host}:{port}"].split()[0] for port in (6379, RESP, MEMCACHED)}
    assert services == {6379: "resp", RESP: "resp-tls", MEMCACHED: "memcached-tls"}
    assert 7 * DAY < node.metrics()["tls_certificate_expiry_seconds"] - time.time() <= 8 * DAY


# --- records ------------------------------------------------------------------------------------

@pytest.mark.parametrize("version", VERSIONS)
def test_records_split_at_every_byte(node, version):
    client, other = node.client(context=node.authority.context("client", version)), node.connect()

    def trickle(data):
        for byte in data:
            client.plain.sendall(bytes([byte]))
            other.ask("PING")  # gives the node time to see this byte alone

    client.shake(trickle)
    request = command("SET", "split", "value") + command("GET", "split")
    reply = b"+OK\r\n" + bulk(b"value")
    for records in ([request], [bytes([byte]) for byte in request]):
        trickle(client.seal(*records))
        assert client.read(len(reply)) == reply
    assert client.tls.version() == version.name.replace("_", ".")


@pytest.mark.parametrize("port", (RESP, MEMCACHED))
def test_large_values_in_records_of_any_size(node, port):
    rng, client = random.Random(port), node.client(port).shake()
    for size in (MIB, 16384, 16385, 65536, 300_000, MIB):
        value = rng.randbytes(size)
        if port == RESP:
            request = command("SET", "large", value) + command("GET", "large") + command("ECHO", value[:100_000])
            reply = b"+OK\r\n" + bulk(value) + bulk(value[:100_000])
        else:
            request = b"set large 0 0 %d\r\n%s\r\nget large\r\n" % (size, value)
            reply = b"STORED\r\nVALUE large 0 %d\r\n%s\r\nEND\r\n" % (size, value)
        cuts = sorted({0, len(request), *rng.sample(range(len(request)), rng.choice((1, 50, 3000)))})
        client.send(*(request[a:b] for a, b in zip(cuts, cuts[1:])))
        assert client.read(len(reply)) == reply


def test_a_pipeline_that_is_written_before_any_reply_is_read(node):
    client, count = node.client().shake(), 100_000
    client.expect(command("SET", "deep", 0) + command("SET", "filler", "x" * 100), b"+OK\r\n" * 2)
    client.send((command("INCR", "deep") + command("GET", "filler")) * count)
    replies = b"".join(b":%d\r\n%s" % (i + 1, bulk(b"x" * 100)) for i in range(count))
    assert client.read(len(replies)) == replies


def test_a_slow_reader_gets_its_replies_and_holds_no_item(node):
    value, slow, other = os.urandom(MIB), node.client(receive_buffer=65536).shake(), node.connect()
    slow.expect(command("SET", "slow", value), b"+OK\r\n")
    slow.send(command("GET", "slow") * 30 + command("QUIT"))
    assert slow.read(10) == bulk(value)[:10]
    wait_for(lambda: node.connection_memory() > 20 * MIB, PATIENCE, "copies of the item")
    assert other.ask("SET", "slow", "new") and node.connection_memory() < 33 * MIB
    assert slow.read(40 * MIB) == (bulk(value) * 30 + b"+OK\r\n")[10:]


def test_a_client_that_reads_none_of_500_mib_is_reset_and_no_other(node):
    before, stuck = node.metrics()["tcp_no_memory_total"], node.client(receive_buffer=65536).shake()
    stuck.expect(command("SET", "slow", bytes(MIB)), b"+OK\r\n")
    bystanders = [node.client().shake().ping() for _ in range(4)]
    for client in bystanders:
        client.send(b"PI")
    stuck.send(command("GET", "slow") * 500)
    wait_for(lambda: node.metrics()["tcp_no_memory_total"] > before, PATIENCE, "its end")
    assert all(client.expect(b"NG\r\n", b"+PONG\r\n") for client in bystanders)
    assert node.metrics()["tcp_no_memory_total"] == before + 1


def test_a_subscriber_that_does_not_read_is_closed_and_another_misses_nothing(node):
    before, payloads = node.metrics()["pubsub_closed_slow_total"], numbered(400, 100_000)
    stuck, reader = node.client(receive_buffer=4096).shake(), node.client().shake()
    for client in (stuck, reader):
        client.expect(command("SUBSCRIBE", "news"), b"*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n")

    def read_payloads(count):
        head = b"*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$100000\r\n"
        return [reader.read(len(head) + 100_002).removeprefix(head)[:-2] for _ in range(count)]

    reader.payloads = read_payloads
    publish_in_step(node.connect(), [reader], payloads)
    wait_for(lambda: node.metrics()["pubsub_closed_slow_total"] == before + 1, PATIENCE, "the end of the stuck one")
    assert node.connection_memory() < 56 * MIB


@pytest.mark.parametrize("ending", ("close_notify", "fin"))
def test_commands_that_come_with_finished_and_the_end(node, ending):
    client = node.client().shake()
    requests = command("DEL", ending) + command("INCR", ending) * 300 + command("INCR", ending)[:-3]
    client.plain.sendall(client.seal(requests) + (client.close_notify() if ending == "close_notify" else b""))
    if ending == "fin":
        client.plain.shutdown(socket.SHUT_WR)
        assert client.read(MIB).endswith(b":299\r\n:300\r\n")
    assert is_reset_or_closed(client.plain) and node.connect().ask("GET", ending) == b"300"


def test_an_operator_watches_pauses_and_ends_clients(node):
    admin, monitor, writer = node.connect(), node.client().shake(), node.client().shake()
    deaf = node.client(receive_buffer=4096).shake()
    admin.ask("SET", "unread", bytes(500_000))
    deaf.send(command("CLIENT", "SETNAME", "deaf"), *[command("GET", "unread")] * 20)
    found = wait_for(lambda: re.search(rb"id=(\d+) .* name=deaf .* omem=\d{7}", admin.ask("CLIENT", "LIST")), PATIENCE,
                     "its unread replies")
    assert admin.ask("CLIENT", "KILL", "ID", found[1]) == 1 and is_reset_or_closed(deaf.plain)
    assert monitor.expect(command("MONITOR"), b"+OK\r\n") and admin.ask("CLIENT", "PAUSE", 3_600_000, "WRITE")
    writer.send(command("DEL", "unread"))
    time.sleep(0.3)
    assert admin.ask("EXISTS", "unread") == 1 and admin.ask("CLIENT", "UNPAUSE") and writer.read(4) == b":1\r\n"
    shown = b""
    while not shown.endswith(b'"DEL" "unread"\r\n'):
        shown += monitor.read(1)
    assert b'"EXISTS" "unread"' in shown
    admin.disconnect()


def test_a_blocked_client_is_woken_and_one_that_has_said_goodbye_takes_nothing(node):
    pusher, leaving, staying = node.connect(), node.client().shake(), node.client().shake()
    for count, client in enumerate((leaving, staying), 1):
        client.send(command("BLPOP", "jobs", 0), command("PING"))
        wait_for(lambda n=count: b"blocked_clients:%d" % n in pusher.ask("INFO", "clients"), PATIENCE, "a waiter")
    leaving.plain.sendall(leaving.close_notify())
    assert is_reset_or_closed(leaving.plain)
    pusher.ask("RPUSH", "jobs", "a", "b")
    reply = b"*2\r\n$4\r\njobs\r\n$1\r\na\r\n+PONG\r\n"
    assert staying.read(len(reply)) == reply and pusher.ask("LPOP", "jobs") == b"b"


def test_a_changed_record_is_not_executed(node):
    def send_changed_record():
        client = node.client().shake().ping()
        record = bytearray(client.seal(command("SET", "changed", 1)))
        record[20] ^= 1
        client.plain.sendall(record + client.seal(command("SET", "changed", 2)))
        with pytest.raises(ssl.SSLError, match="bad record mac"):
            client.read(1)

    node.await_log("Decryption has failed", send_changed_record)
    assert node.connect().ask("GET", "changed") is None and node.metrics()["tls_broken_total"] > 0


@pytest.mark.parametrize("version, letters, survives", (("-tls1_3", "kKk", True), ("-tls1_2", "R", False)))
def test_keys_are_updated_but_never_renegotiated(node, version, letters, survives):
    arguments = ["openssl", "s_client", "-brief", "-crlf", version, "-cert", "client.pem", "-key", "client.key",
                 f"{node.end.host}:{RESP}"]
    with subprocess.Popen([*node.end.lab.in_client, "timeout", str(PATIENCE), *arguments], bufsize=0,
                          cwd=node.authority.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as process:
        def answers(line, expected):
            with contextlib.suppress(BrokenPipeError):
                process.stdin.write(line.encode() + b"\n")
            return any(expected in answer for answer in process.stdout)

        assert answers("ping", b"PONG")
        for letter in letters:
            assert answers(letter, b"KEYUPDATE" if survives else b"RENEGOTIATING")
            assert answers("ping", b"PONG") == survives


# --- errors -------------------------------------------------------------------------------------

@pytest.mark.parametrize("port, sent, reply", (
    (RESP, command("PING"), b"-ERR this port requires TLS; connect with rediss:// or redis-cli --tls\r\n"),
    (MEMCACHED, b"version\r\n", b"SERVER_ERROR this port requires TLS\r\n"),
    (MEMCACHED, b"\x80\x0b" + bytes(22), b"\x81\x0b\0\0\0\0\0\x83\0\0\0\x16" + bytes(12) + b"this port requires TLS")),
    ids=("resp", "text", "binary"))
def test_a_plain_client_is_told_why(node, port, sent, reply):
    def ask():
        plain = node.socket(port)
        plain.sendall(sent)
        with plain.makefile("rb") as replies:
            assert replies.read() == reply

    node.await_log("the client has sent clear text to a port that requires TLS", ask)


def test_a_handshake_message_of_16_mib_is_refused_after_64_kib(node):
    def begin():
        plain, header = node.socket(), b"\x16\x03\x01\x40\x00"
        plain.sendall(header + b"\x01\xff\xff\xff".ljust(16384, b"\0") + (header + bytes(16384)) * 4)
        assert plain.recv(1) == b"\x15" and is_reset_or_closed(plain)

    node.await_log("more than 64 KiB of handshake messages", begin)


def test_only_clients_with_a_valid_certificate_are_served(node):
    Authority(node.authority.folder, "other").issue("alien")
    node.authority.issue("expired", valid=(-2 * DAY, -DAY))
    node.authority.issue("misused", purpose="serverAuth")

    def refuse(name, alert):
        for version in VERSIONS[::-1]:
            with pytest.raises(ssl.SSLError, match=alert):
                node.client(context=node.authority.context(name, version)).shake().expect(
                    command("SET", "intruded", 1), b"+OK\r\n")

    for name, alert, cause in ((None, "alert", "has sent no certificate"),
                               ("expired", "certificate expired", "the client's certificate has expired"),
                               ("alien", "unknown ca", "not signed by an authority in tls.client_ca"),
                               ("misused", "unsupported certificate", "lacks the extended key usage clientAuth")):
        node.await_log(cause, lambda name=name, alert=alert: refuse(name, alert))
    assert node.connect().ask("GET", "intruded") is None


def test_a_ticket_resumes_a_session_until_the_certificate_expires(node):
    end = time.time() + 6
    node.authority.issue("brief", valid=(-DAY, 4))
    contexts = [node.authority.context("brief", version) for version in VERSIONS]
    tickets = [(context, node.client(context=context).shake().ping().tls.session) for context in contexts]
    assert all(Client(node.socket(), *ticket).shake().ping().tls.session_reused for ticket in tickets)
    time.sleep(max(0, end - time.time()))
    for ticket in tickets:
        with pytest.raises(ssl.SSLError, match="certificate expired"):
            Client(node.socket(), *ticket).shake().ping()


@pytest.mark.parametrize("transport", clients.TRANSPORTS)
@pytest.mark.long
def test_time_and_memory_limits(transport, tmp_path):
    limits = {"tls.handshakes": 4, "tls.handshake_timeout": "4s", "tcp.partial": "2s", "tcp.memory": "8M"}
    with tls_node(transport, tmp_path, **limits) as node, node.sockets:
        settled = node.client().shake().ping()
        silent = [node.socket(port) for port in (RESP, MEMCACHED)]
        began, stalled = time.monotonic(), [node.client() for _ in range(6)]
        for client in stalled:
            client.plain.sendall(client.flight())
        node.client().shake().ping()
        assert time.monotonic() - began > 0.5, "it has waited for a place"
        assert all(is_reset_or_closed(plain) for plain in silent + [client.plain for client in stalled])
        assert "has stalled in its handshake" in node.end.lab.log()
        node.await_log("within tls.handshake_timeout", lambda: is_reset_or_closed(node.socket()))

        # More clients than places are all served.
        with ThreadPoolExecutor(32) as pool:
            assert all(pool.map(lambda client: client.shake().ping(), [node.client() for _ in range(32)]))

        # Whole records are no progress while the request that they carry stays incomplete.
        trickling = node.client().shake().ping()
        trickling.send(b"*2\r\n$4\r\nECHO\r\n$1000\r\n")
        with pytest.raises(ConnectionError):
            for _ in range(300):
                trickling.send(b"x")
                time.sleep(0.05)

        # The plaintext of incomplete requests counts against tcp.memory.
        for _ in range(40):
            with contextlib.suppress(ConnectionError):
                node.client().shake().send(command("ECHO", bytes(400_000))[:-9])
        assert node.metrics()["tcp_no_memory_total"] > 0
        settled.ping()
