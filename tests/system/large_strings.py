"""For the tests of large strings: a connection that keeps bytes as they are, and values that show where they differ."""
import hashlib
import random
import socket
import threading

from authority import PATIENCE

MIB = 1 << 20
MOST = 64 * MIB
PAGE = 8154


class Error(str):
    pass


def pieces_of(*words):
    yield b"*%d\r\n" % len(words)
    for word in words:
        word = word if isinstance(word, bytes) else str(word).encode()
        yield from (b"$%d\r\n" % len(word), word, b"\r\n")


def command(*words):
    return b"".join(pieces_of(*words))


def noise(size, seed=0):
    return random.Random(seed).randbytes(size)


def brief(reply):
    """A failed comparison must not print megabytes."""
    if isinstance(reply, list | tuple):
        parts = [brief(part) for part in reply]
        return parts if len(parts) <= 30 else [*parts[:10], len(parts), brief(repr(parts).encode())]
    if isinstance(reply, bytes) and len(reply) > 80:
        return f"{len(reply)} bytes with SHA-1 {hashlib.sha1(reply).hexdigest()}"
    return reply


class Link:
    """Strings are bytes, and other lines str."""

    def __init__(self, address, plain=None):
        self.socket = plain or socket.create_connection(address, PATIENCE)
        self.file = self.socket.makefile("rb")

    def close(self):
        self.file.close()
        self.socket.close()

    def read(self):
        line = self.file.readline()
        if not line:
            raise ConnectionResetError
        kind, text = chr(line[0]), line[1:-2].decode()
        if kind == "_" or (kind in "$*" and text == "-1"):
            return None
        if kind == "$":
            value = self.file.read(int(text))
            if self.file.read(2) != b"\r\n":
                raise ConnectionResetError
            return value
        if kind in "*>%~":
            return [self.read() for _ in range(int(text) * (2 if kind == "%" else 1))]
        return {":": int, ",": float, "-": Error, "+": str}[kind](text)

    def ask_all(self, commands):
        """It reads while it writes, because a server need not keep any amount of replies."""
        writer = threading.Thread(target=self.socket.sendall, args=(b"".join(command(*it) for it in commands),))
        writer.start()
        try:
            return [self.read() for _ in commands]
        finally:
            writer.join()

    def ask(self, *words):
        self.socket.sendall(command(*words))
        return self.read()
