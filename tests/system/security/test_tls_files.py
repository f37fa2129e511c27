"""Certificates, keys and clients as other software makes them."""
import os
import shutil
import ssl
import subprocess

import pytest
import redis

import rack
from authority import EC, Client
from test_tls import RESP, VERSIONS
from test_tls_setup import check_config, flags, warnings

JAVA_CLIENT = """
import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import javax.net.ssl.*;

public class Leaver {
    public static void main(String[] words) throws Exception {
        KeyStore trusted = KeyStore.getInstance("PKCS12");
        trusted.load(null, null);
        trusted.setCertificateEntry("ca",
            CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(words[2])));
        TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(trusted);
        SSLContext context = SSLContext.getInstance("TLSv1.3");
        context.init(null, trust.getTrustManagers(), null);
        for (int i = 0; i < 25; i++)
            try (var socket = context.getSocketFactory().createSocket(words[0], Integer.parseInt(words[1]))) {
                socket.getOutputStream().write("PING\\r\\n".getBytes());
                socket.getInputStream().readNBytes(7);
                socket.getOutputStream().write("CLIENT REPLY OFF\\r\\nINCR ran\\r\\n".getBytes());
            }
    }
}
"""


def control_flags(machine):
    tokens = f"{machine.dir}/tokens"
    with open(os.open(tokens, os.O_CREAT | os.O_WRONLY, 0o600), "w") as file:
        file.write("oncall read oncall-token\n")
    return flags({"control.listen": f"{machine.address}:7480", "control.tokens_file": tokens,
                  "control.tls_cert": f"{machine.dir}/server.pem", "control.tls_key": f"{machine.dir}/server.key"})


@pytest.mark.parametrize("curve, form", (("P-256", "pkey"), ("P-384", "ec"), ("P-521", "pkey")))
def test_a_key_without_its_public_point_serves(machine, authority, curve, form):
    for name in ("server", "other"):
        authority.issue(name, machine.address, key=("ec", "-pkeyopt", f"ec_paramgen_curve:{curve}"))
        authority.openssl("ec", "-in", f"{name}.key", "-no_public", "-out", "bare.key")
        authority.openssl(form, "-in", "bare.key", "-out", f"{name}.key")
    machine.start(*flags(authority.settings()), *control_flags(machine)).ready()
    Client(machine.connect(RESP), authority.context()).shake().ping()
    Client(machine.connect(7480), authority.context()).shake()
    status, errors = check_config(machine, "--tls.cert=server.pem", "--tls.key=other.key")
    assert status == 2 and "not the key of the first certificate" in errors, errors


def test_a_bundle_of_many_authorities_admits_their_clients(machine, authority):
    authority.issue("app")
    with open(f"{machine.dir}/bundle.pem", "w") as bundle:
        for i in range(3):
            authority.openssl("req", "-x509", "-newkey", *EC, "-noenc", "-subj", f"/CN={i}", "-keyout", "k",
                              "-out", "c")
            with open(f"{machine.dir}/c") as other:
                bundle.write(other.read() * 100)
        with open(authority.pem) as own:
            bundle.write(own.read())
        assert bundle.tell() > 128 << 10
    machine.start(*flags(authority.settings(**{"tls.client_ca": bundle.name}))).ready()
    Client(machine.connect(RESP), authority.context("app")).shake().ping()


def test_a_certificate_that_may_not_sign_serves_with_a_warning(machine, authority):
    authority.issue("server", machine.address, key=("rsa:2048",), purpose="serverAuth\nkeyUsage=keyEncipherment")
    machine.start(*flags(authority.settings()), *control_flags(machine)).ready()
    for version in VERSIONS:
        Client(machine.connect(7480), authority.context(version=version)).shake()
        Client(machine.connect(RESP), authority.context(version=version)).shake().ping()
    assert "lacks digitalSignature" in warnings(machine)[0]


def test_binary_files_are_named(machine, authority):
    authority.openssl("x509", "-in", "server.pem", "-outform", "der", "-out", "cert.der")
    authority.openssl("pkey", "-in", "server.key", "-outform", "der", "-out", "key.der")
    authority.openssl("pkcs12", "-export", "-in", "server.pem", "-inkey", "server.key", "-passout", "pass:x",
                      "-out", "p12")
    with open(f"{machine.dir}/huge", "w") as huge:
        huge.truncate(1 << 32)
    for setting, name, message in (("cert", "cert.der", "in DER format; PEM is needed: openssl x509"),
                                   ("key", "key.der", "a key in DER format"), ("key", "p12", "a PKCS#12 file"),
                                   ("client-ca", "p12", "a PKCS#12 file"), ("client-ca", "huge", "longer than 4 MiB")):
        status, errors = check_config(machine, "--tls.cert=server.pem", "--tls.key=server.key",
                                      f"--tls.{setting}={name}")
        assert status == 2 and f"{name}: {message}" in errors, errors


@pytest.mark.parametrize("version", VERSIONS)
def test_the_log_explains_a_server_name_with_an_underscore(machine, authority, version):
    node = machine.start(*flags(authority.settings())).ready()
    context = authority.context(version=version)
    context.check_hostname = False
    with pytest.raises(ssl.SSLError, match="alert"):
        context.wrap_socket(machine.connect(RESP), server_hostname="redis_cache")
    rack.wait_for(lambda: "a server name with an underscore" in node.log(), 20, "the cause")
    context.wrap_socket(machine.connect(RESP), server_hostname="redis-cache").close()


@pytest.mark.skipif(not shutil.which("javac"), reason="Java is not installed")
def test_the_last_commands_of_a_java_client_run(machine, authority):
    node = machine.start(*flags(authority.settings())).ready()
    with open(f"{machine.dir}/Leaver.java", "w") as source:
        source.write(JAVA_CLIENT)
    subprocess.run(["java", source.name, machine.address, str(RESP), authority.pem], check=True, timeout=120)
    rack.wait_for(lambda: redis.Redis(machine.address).get("ran") == b"25", 20, "the commands")
    assert machine.counters()["tls_broken"] == 0 and "TLS: closed" not in node.log()
