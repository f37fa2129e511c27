"""For the tests of users: a connection that returns errors as values, a users file, and a sample of every command."""
import os
import re
import socket
from dataclasses import dataclass

from authority import PATIENCE, command
from rack import ROOT

ADMIN = "user admin on >pw ~* &* +@all"
OFF, OPEN = "user default off", "user default on nopass ~* &* +@all"
KEY, CHANNEL = "NOPERM No permissions to access a key", "NOPERM No permissions to access a channel"
DATABASE = "NOPERM No permissions to access database"
ABORTED = "EXECABORT Transaction discarded because of previous errors."


class Error(str):
    pass


class Link:
    """Texts are str, and a map is a list of names and values by turns. Every user's password is "pw"."""

    def __init__(self, address, user=None, plain=None):
        self.socket = plain or socket.create_connection(address, PATIENCE)
        self.file = self.socket.makefile("rb")
        if user:
            assert self.ask("AUTH", user, "pw") == "OK"

    def read(self):
        line = self.file.readline()
        if not line:
            raise ConnectionResetError
        kind, text = chr(line[0]), line[1:-2].decode()
        if kind == "_" or (kind in "$*" and text == "-1"):
            return None
        if kind in "$=":
            return self.file.read(int(text) + 2)[:-2].decode(errors="replace")
        if kind in "*~>%":
            return [self.read() for _ in range(int(text) * (2 if kind == "%" else 1))]
        return {":": int, ",": float, "-": Error, "+": str}[kind](text)

    def send(self, *commands):
        self.socket.sendall(b"".join(command(*(it if isinstance(it, bytes) else str(it) for it in words))
                                     for words in commands))

    def ask(self, *words):
        return self.ask_all([words])[0]

    def ask_all(self, commands):
        self.send(*commands)
        return [self.read() for _ in commands]

    def is_closed(self):
        """Raises TimeoutError for an open connection."""
        try:
            while True:
                self.read()
        except ConnectionResetError:
            return True


def pairs(parts):
    return dict(zip(parts[::2], parts[1::2]))


def write_users(path, *lines, mode=0o600):
    with open(path, "w") as file:
        file.write("".join(f"{line}\n" for line in lines))
    os.chmod(path, mode)
    return f"--auth.users-file={path}"


@dataclass
class Sample:
    name: str
    flags: set
    words: list
    keys: list      # the positions of keys among the words
    channels: list  # likewise

    def replacing(self, position, word):
        return [*self.words[:position], word, *self.words[position + 1:]]


def sample_of(name, arity, flags, first, last, step):
    """Its keys begin with own: and share a slot. A command that takes any number of keys or channels gets two."""
    words = [*name.split("|"), *["1"] * (abs(arity) - name.count("|") - 1)]
    numkeys = 1 if "NUMKEYS_1" in flags else 2 if "NUMKEYS_2" in flags else 0
    if "STREAMS" in flags:
        words = [name, *["group", "g", "c"] * ("WRITE" in flags), "streams", "", "", "0", "0"]
        places = [len(words) - 4, len(words) - 3]
    elif name == "msetex":
        words, places = [name, "2", "", "1", "", "1"], [2, 4]
    elif numkeys:
        words[numkeys:numkeys + 2] = ["2", "", ""]
        places = [*[first] * (first > 0), numkeys + 1, numkeys + 2]
    elif "PUBLISH" in flags:
        places = [1]
    elif re.fullmatch("[ps]?subscribe", name):
        words, places = [name, "", ""], [1, 2]
    else:
        words += ["1"] * step * (last < 0)
        places = list(range(first, last + 1 + len(words) * (last < 0),
                            step)) if first and "SHARDED" not in flags else []
    for place in places:
        words[place] = "own:*" if name == "psubscribe" else f"own:{{t}}{place}"
    has_channels = "PUBLISH" in flags or name.endswith("subscribe")
    return Sample(name, flags, words, [] if has_channels else places, places if has_channels else [])


def samples():
    with open(f"{ROOT}/lib/proto/resp/command.def") as table:
        entries = re.findall(r'^RESP_\w+\(\w+, "([^"]+)", (-?\d+), ([^,]+),\s+(-?\d+),\s+(-?\d+),\s+(-?\d+),',
                             table.read(), re.M)
    assert len(entries) > 300
    return [sample_of(name, int(arity), set(flags.split(" | ")), *map(int, places))
            for name, arity, flags, *places in entries if "CONTAINER" not in flags or name == "command"]
