"""A Redis client that reads random keys, one at a time: moves_client.py HOST KEYS SECONDS.

For each read it prints the start (Unix time in seconds) and the latency (microseconds).
"""
from __future__ import annotations

import json
import random
import socket
import sys
import time


def main() -> None:
    host, keys, seconds = sys.argv[1], int(sys.argv[2]), float(sys.argv[3])
    seen: list[tuple[float, float]] = []
    with socket.create_connection((host, 6379), 5) as sock:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        end = time.time() + seconds
        while (begin := time.time()) < end:
            sock.sendall(b"GET key:%012d\r\n" % random.randrange(keys))
            head = b""
            while b"\r\n" not in head:
                head += sock.recv(65536)
            line, rest = head.split(b"\r\n", 1)
            left = int(line[1:]) + 2 - len(rest) if line[:1] == b"$" and line != b"$-1" else 0
            while left > 0:
                left -= len(sock.recv(left))
            seen.append((begin, (time.time() - begin) * 1e6))
    json.dump(seen, sys.stdout)


if __name__ == "__main__":
    main()
