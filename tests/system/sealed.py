"""Sealed frames once more, from doc/reference/PROTOCOL.md and with OpenSSL's ciphers; and a relay that records them."""
import contextlib
import hashlib
import os
import select
import socket
import struct
import threading
import time

from cryptography.hazmat.primitives.ciphers.aead import AESGCM, ChaCha20Poly1305

import native

AES, CHACHA = 1, 2


class Sender:
    def __init__(self, key, algorithm=AES, sender=None):
        self.algorithm, self.id = algorithm, sender or os.urandom(16)
        self.key_id = hashlib.blake2b(b"slipring key id v1", key=key, digest_size=16).digest()[:8]
        self.key = hashlib.blake2b(b"slipring sealed frame v1" + bytes([algorithm]) + self.id, key=key,
                                   digest_size=32).digest()
        self.cipher = (AESGCM if algorithm == AES else ChaCha20Poly1305)(self.key)

    def seal(self, frame, counter, time_ms):
        header = b"SR\2\0" + struct.pack("<I16s8sQQ", self.algorithm, self.id, self.key_id, counter, time_ms)
        return header + self.cipher.encrypt(struct.pack("<IQ", 0, counter), frame, header)

    def open(self, packet):
        assert packet[:4] == b"SR\2\1" and packet[4] & 1
        return Response(self.cipher.decrypt(packet[4:16], packet[16:], packet[:16]))


class Response:
    def __init__(self, text):
        self.sequence, both, self.epoch, self.flags, count, self.error = struct.unpack_from("<QQIBBBx", text)
        self.counter, self.boot, self.results, at = both % (1 << 48), both >> 48, [], 24
        if self.flags & native.CHALLENGE:
            self.cookie, self.uptime_ms, self.node = struct.unpack("<QQQ", text[at:])
        for _ in range(count):
            self.results.append(native.Result(text, at))
            at = self.results[-1].end


class Client(Sender):
    def __init__(self, key, address, algorithm=AES):
        super().__init__(key, algorithm)
        self.sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.sock.settimeout(20)
        self.sock.connect(address)
        self.counter = self.cookie = self.started = 0

    def packet(self, *operations):
        """Its client id is 0, so only the envelope keeps a write from running twice."""
        self.counter += 1
        frame = native.header(self.counter, self.cookie, len(operations), flags=native.AUTH) + b"".join(operations)
        return self.seal(frame, self.counter, int(1000 * (time.monotonic() - self.started)) if self.cookie else 0)

    def receive(self):
        response = self.open(self.sock.recv(2048))
        if response.flags & native.CHALLENGE:
            self.cookie, self.started = response.cookie, time.monotonic() - response.uptime_ms / 1000
        return response

    def exchange(self, packet):
        self.sock.send(packet)
        return self.receive()

    def call(self, *operation, **fields):
        for _ in range(3):
            response = self.exchange(self.packet(native.operation(*operation, **fields)))
            if not response.flags & native.CHALLENGE:
                assert response.counter == self.counter
                return response.results[0] if response.results else response
        raise AssertionError("only challenges")


class Relay:
    """Stands between clients and one worker. `pass_up` and `pass_down` may drop or replace a packet."""

    def __init__(self, target, front):
        self.target, self.requests, self.responses, self.backs = target, [], [], {}
        self.pass_up = self.pass_down = lambda packet: packet
        self.front = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.front.bind(front)
        self.host, self.last, self.is_running = front[0], None, True

    def forward(self, sock):
        packet, source = sock.recvfrom(2048)
        if sock is self.front:
            if source not in self.backs:
                self.backs[source] = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            self.last = self.backs[source]
            self.requests.append(packet)
            if packet := self.pass_up(packet):
                self.last.sendto(packet, self.target)
        else:
            self.responses.append(packet)
            if packet := self.pass_down(packet):
                self.front.sendto(packet, next(client for client, back in self.backs.items() if back is sock))

    def run(self):
        while self.is_running:
            for sock in select.select([self.front, *self.backs.values()], [], [], 0.02)[0]:
                self.forward(sock)


@contextlib.contextmanager
def relay(target, front):
    made = Relay(target, front)
    thread = threading.Thread(target=made.run)
    thread.start()
    try:
        yield made
    finally:
        made.is_running = False
        thread.join()
