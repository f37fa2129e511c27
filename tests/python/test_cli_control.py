"""slipring and a control plane over TCP: who gets the token, how TLS is spoken, and what to do when it is not."""
import gzip
import http.server
import json
import os
import ssl
import subprocess
import threading
import time

import pytest
from conftest import BUILD

OK, NO, USAGE, UNREACHABLE, REFUSED, UNKNOWN = range(6)
PROGRAM = os.path.join(BUILD, "slipring")


def run(*arguments, **environment):
    env = {k: v for k, v in os.environ.items() if not k.startswith("SLIPRING_")}
    return subprocess.run([PROGRAM, *map(str, arguments)], text=True, capture_output=True, timeout=30,
                          env={**env, "SLIPRING_RUN_DIR": "/nonexistent", **environment})


class Plane(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.tokens.append(self.headers["Authorization"])
        body = json.dumps({"node_id": "n1", "peers": []}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Events(Plane):
    """A stream of one event, which then breaks off."""

    def do_GET(self):
        number = int(self.path.partition("since=")[2]) + 1
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'data: {"sequence": %d, "event": "epoch", "epoch": 7}\n\n' % number)


class Server(http.server.ThreadingHTTPServer):
    def handle_error(self, *_):
        pass  # those who do not speak TLS


@pytest.fixture
def serve():
    """serve(context): a control plane that keeps the tokens it was sent; TLS with a context."""
    servers = []

    def start(context=None, plane=Plane, port=0):
        server = Server(("127.0.0.1", port), plane)
        server.tokens = []
        if context:
            server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        servers.append(server)
        return server

    yield start
    for server in servers:
        server.shutdown()
        server.server_close()


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    """ca.pem, server.pem and client.pem with their keys in NAME.key; both.pem has the client's two."""
    folder = tmp_path_factory.mktemp("certificates")

    def openssl(*arguments):
        subprocess.run(["openssl", *arguments], cwd=folder, check=True, capture_output=True)
    new = "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"
    openssl("req", "-x509", *new, "-days", "2", "-subj", "/CN=ca", "-keyout", "ca.key", "-out", "ca.pem")
    (folder / "names").write_text("subjectAltName=IP:127.0.0.1\n")
    for name in ("server", "client"):
        openssl("req", *new, "-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.csr")
        openssl("x509", "-req", "-in", f"{name}.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days", "2",
                "-extfile", "names", "-out", f"{name}.pem")
    (folder / "both.pem").write_text((folder / "client.pem").read_text() + (folder / "client.key").read_text())
    return folder


def tls(folder):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "server.pem", folder / "server.key")
    return context


def test_events_outlive_a_restart(serve):
    """slipring events --follow ended with its node's process."""
    server = serve(plane=Events)
    follower = subprocess.Popen([PROGRAM, "-U", f"http://127.0.0.1:{server.server_port}", "events", "-f", "-j"], text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert json.loads(follower.stdout.readline())["sequence"] == 1
    server.shutdown()
    server.server_close()
    time.sleep(1.2)  # it has asked twice, and nobody was there
    serve(plane=Events, port=server.server_port)
    assert json.loads(follower.stdout.readline())["sequence"] == 2
    follower.terminate()
    assert follower.communicate(timeout=10)[1] == "" and follower.returncode == 0


@pytest.mark.parametrize("host, url", (
    ("192.0.2.1", "https://192.0.2.1:7480"), ("192.0.2.1:7411", "https://192.0.2.1:7480"), ("[2001:db8::1]:7411", "https://[2001:db8::1]:7480"),
    ("127.0.0.9", "http://127.0.0.9:7480"), ("127.0.0.9.invalid", "https://127.0.0.9.invalid:7480")))
def test_another_machine_is_asked_by_tls(host, url):
    """-H once meant http:// everywhere: a token had gone out in clear text before a server that takes TLS alone refused it."""
    for arguments, environment in ((["-H", host], {}), ([], {"SLIPRING_HOST": host})):
        done = run(*arguments, "-t", "200ms", "status", SLIPRING_TOKEN="secret", **environment)
        assert done.returncode == UNREACHABLE and f"slipring: {url}: " in done.stderr, done.stderr


def test_the_port_of_a_host_is_the_native_protocols():
    """It once was where HTTP was sent, too: with SLIPRING_HOST=n1:7411 to a port of UDP."""
    done = run("-H", "127.0.0.9:9081", "status")
    assert "127.0.0.9:7480" in done.stderr and "use --control URL" in done.stderr
    assert "--control URL" not in run("-H", "127.0.0.9", "status").stderr


def test_clear_text_when_the_url_says_so(serve):
    server = serve()
    done = run("-U", f"http://127.0.0.1:{server.server_port}", "status", SLIPRING_TOKEN="secret")
    assert done.returncode == OK and server.tokens == ["Bearer secret"]
    done = run("-U", f"https://127.0.0.1:{server.server_port}", "status", SLIPRING_TOKEN="secret")
    assert done.returncode == UNREACHABLE and "use --control http://..." in done.stderr, done.stderr


def test_tls_is_checked_and_advice_given(serve, certificates):
    server = serve(tls(certificates))
    url = f"https://127.0.0.1:{server.server_port}"
    assert run("-U", url, "--ca", certificates / "ca.pem", "status", SLIPRING_TOKEN="secret").returncode == OK
    done = run("-U", url, "status", SLIPRING_TOKEN="secret")
    assert done.returncode == UNREACHABLE and "with --ca FILE" in done.stderr, done.stderr
    done = run("-U", url.replace("https", "http"), "status")
    assert done.returncode == UNREACHABLE and "use --control https://..." in done.stderr, done.stderr
    done = run("-U", url.replace("https", "http"), "--ca", certificates / "ca.pem", "status", SLIPRING_TOKEN="secret")
    assert done.returncode == USAGE and "are for https://" in done.stderr
    assert server.tokens == ["Bearer secret"]


def test_a_client_certificate_is_shown(serve, certificates):
    context = tls(certificates)
    context.load_verify_locations(certificates / "ca.pem")
    context.verify_mode = ssl.CERT_REQUIRED
    url = f"https://127.0.0.1:{serve(context).server_port}"

    def status(*arguments):
        return run("-U", url, "--ca", certificates / "ca.pem", *arguments, "status")
    assert status("--cert", certificates / "client.pem", "--key", certificates / "client.key").returncode == OK
    assert status("-E", certificates / "both.pem").returncode == OK
    assert status().returncode == UNREACHABLE
    for arguments in (["-E", "/nonexistent"], ["-E", certificates / "client.pem"],
                      ["-E", certificates / "client.pem", "-Y", certificates / "server.key"]):
        done = status(*arguments)
        assert done.returncode == USAGE and str(arguments[-1]) in done.stderr, done.stderr
    done = run("-U", url, "--ca", "/nonexistent", "status")
    assert done.returncode == USAGE and "/nonexistent" in done.stderr, done.stderr


@pytest.mark.parametrize("saved", [b"secret", b"\xef\xbb\xbfsecret\r\n", "\r\nsecret\r\n".encode("utf-16"), b"\n secret \n"], ids=repr)
def test_a_token_file_is_read_however_it_was_saved(serve, tmp_path, saved):
    server = serve()
    (tmp_path / "token").write_bytes(saved)
    place = f"http://127.0.0.1:{server.server_port}"
    assert run("members", "--control", place, "--token-file", tmp_path / "token").returncode == OK
    assert server.tokens == ["Bearer secret"]


def test_a_token_file_that_is_no_text_is_named(tmp_path):
    (tmp_path / "token").write_bytes(gzip.compress(b"secret"))
    done = run("members", "--control", "http://127.0.0.1:1", "--token-file", tmp_path / "token")
    assert done.returncode == USAGE and "compressed with gzip" in done.stderr
