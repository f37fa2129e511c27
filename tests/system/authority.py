"""Certificates for the TLS tests, and a client that decides how its records are cut and when they are sent."""
import contextlib
import ipaddress
import os
import socket
import ssl
import subprocess
import time

EC = ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")
DAY = 86400
PATIENCE = 60


class Authority:
    """NAME.pem and NAME.key in a folder, for itself and for all that it issues."""

    def __init__(self, folder, name="ca"):
        self.folder, self.name = str(folder), name
        self.pem = f"{folder}/{name}.pem"
        self.openssl("req", "-x509", "-newkey", *EC, "-noenc", "-days", "9", "-subj", f"/CN={name}", "-addext",
                     "keyUsage=critical,keyCertSign", "-keyout", f"{name}.key", "-out", self.pem)

    def openssl(self, *arguments):
        subprocess.run(["openssl", *arguments], cwd=self.folder, check=True, capture_output=True)

    def issue(self, name, *hosts, valid=(-DAY, 8 * DAY), key=EC, purpose=None):
        """A server's certificate if it has hosts. `valid` counts seconds from now."""
        names = ",".join(f"{'IP' if is_address(host) else 'DNS'}:{host}" for host in hosts)
        with open(f"{self.folder}/issue.conf", "w") as conf, open(f"{self.folder}/issued", "w"):
            conf.write("[ca]\ndefault_ca=own\n[own]\ndatabase=issued\nnew_certs_dir=.\nrand_serial=yes\npolicy=policy\n"
                       "default_md=sha256\nx509_extensions=more\n[policy]\ncommonName=supplied\n[more]\n"
                       f"extendedKeyUsage={purpose or ('serverAuth' if hosts else 'clientAuth')}\n"
                       + (f"subjectAltName={names}\n" if hosts else ""))
        start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + seconds)) for seconds in valid)
        self.openssl("req", "-newkey", *key, "-noenc", "-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", "csr")
        self.openssl("ca", "-batch", "-notext", "-config", "issue.conf", "-cert", self.pem, "-keyfile",
                     f"{self.name}.key", "-startdate", start, "-enddate", end, "-in", "csr", "-out", f"{name}.pem")
        os.chmod(f"{self.folder}/{name}.key", 0o600)

    def settings(self, name="server", **more):
        return {"tls.cert": f"{self.folder}/{name}.pem", "tls.key": f"{self.folder}/{name}.key", **more}

    def context(self, client=None, version=None):
        context = ssl.create_default_context(cafile=self.pem)
        if client:
            context.load_cert_chain(f"{self.folder}/{client}.pem", f"{self.folder}/{client}.key")
        if version:
            context.minimum_version = context.maximum_version = version
        return context


def is_address(host):
    with contextlib.suppress(ValueError):
        return ipaddress.ip_address(host)


class Client:
    """Nothing is sent or received except by a call that says so."""

    def __init__(self, plain, context, session=None):
        self.plain, self.incoming, self.outgoing = plain, ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname=plain.getpeername()[0],
                                    session=session)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        plain.settimeout(PATIENCE)

    def receive(self):
        if data := self.plain.recv(1 << 18):
            self.incoming.write(data)
        else:
            self.incoming.write_eof()

    def flight(self):
        """The bytes that the handshake would send next."""
        with contextlib.suppress(ssl.SSLWantReadError):
            self.tls.do_handshake()
        return self.outgoing.read()

    def shake(self, send=None):
        """Until the client's side is complete. In TLS 1.3 its last flight is then still unsent."""
        while True:
            try:
                self.tls.do_handshake()
                return self
            except ssl.SSLWantReadError:
                (send or self.plain.sendall)(self.outgoing.read())
                self.receive()

    def seal(self, *plaintexts):
        """Returns all unsent bytes. Each plaintext begins a record."""
        for plaintext in plaintexts:
            assert self.tls.write(plaintext) == len(plaintext)
        return self.outgoing.read()

    def close_notify(self):
        with contextlib.suppress(ssl.SSLWantReadError):
            self.tls.unwrap()
        return self.outgoing.read()

    def send(self, *plaintexts):
        self.plain.sendall(self.seal(*plaintexts))

    def read(self, size):
        """Returns less only after close_notify."""
        data = bytearray()
        while len(data) < size:
            try:
                part = self.tls.read(min(size - len(data), 1 << 14))
            except ssl.SSLWantReadError:
                self.receive()
                continue
            except ssl.SSLZeroReturnError:
                break
            if not part:
                break
            data += part
        return bytes(data)

    def expect(self, request, reply):
        self.send(request)
        assert self.read(len(reply)) == reply
        return self

    def ping(self):
        return self.expect(b"PING\r\n", b"+PONG\r\n")

    def name_of_server(self):
        return self.tls.getpeercert()["subject"][0][0][1]


def bulk(value):
    return b"$%d\r\n%s\r\n" % (len(value), value)


def command(*words):
    return b"*%d\r\n" % len(words) + b"".join(bulk(w if isinstance(w, bytes) else str(w).encode()) for w in words)
