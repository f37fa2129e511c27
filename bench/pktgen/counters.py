#!/usr/bin/python3
"""Prints a node's counters as NAME=NUMBER words: counters.py SOCKET|URL [TOKEN_FILE [CA_FILE]].

trial.lua runs this before and after each trial, so that both ends' counts can be compared.
"""
import http.client
import json
import socket
import ssl
import sys
import urllib.parse

WANTED = {"rx": "rx_frames", "tx": "tx_frames", "gets": "cmd_get", "hits": "get_hits", "sets": "cmd_set",
          "challenges": "challenges"}
SECONDS = 5


class UnixConnection(http.client.HTTPConnection):
    """HTTP over the socket in a node's run_dir."""

    def __init__(self, path: str) -> None:
        super().__init__("node", timeout=SECONDS)
        self.path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(SECONDS)
        self.sock.connect(self.path)


def connection(where: str, ca_file: str) -> http.client.HTTPConnection:
    url = urllib.parse.urlsplit(where)
    if url.scheme == "https":
        return http.client.HTTPSConnection(url.netloc, timeout=SECONDS,
                                           context=ssl.create_default_context(cafile=ca_file or None))
    return http.client.HTTPConnection(url.netloc, timeout=SECONDS) if url.scheme == "http" else UnixConnection(where)


def counters(where: str, token_file: str = "", ca_file: str = "") -> dict[str, int]:
    """Returns the counters under the keys of WANTED. Raises OSError or ValueError with a message for the user."""
    headers = {}
    if token_file:
        with open(token_file, encoding="utf-8") as file:
            headers["Authorization"] = f"Bearer {file.read().strip()}"
    client = connection(where, ca_file)
    try:
        client.request("GET", "/stats", headers=headers)
        answer = client.getresponse()
        body = answer.read()
    except (OSError, http.client.HTTPException) as error:
        raise OSError(f"{where}: the node's control plane does not answer: {error!r}") from None
    finally:
        client.close()
    if answer.status != 200:
        raise OSError(f"{where}: status {answer.status} {answer.reason}: {body.decode(errors='replace').strip()[:200]}")
    found = json.loads(body)["counters"]
    return {name: int(found[counter]) for name, counter in WANTED.items()}


if __name__ == "__main__":
    print(*(f"{name}={number}" for name, number in counters(*sys.argv[1:]).items()))
