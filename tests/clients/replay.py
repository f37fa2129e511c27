"""Replays a client's recorded requests, and expects the recorded replies: replay.py HOST PORT NAME

For clients that come with neither Debian nor npm. The lines of recordings/NAME.resp and NAME.memcached:

  # a comment          the first ones say where the conversation comes from
  = name               begins a check
  @ 2                  switches to this connection; the first one is 1
  > HMGET key a b      a Redis command or a memcached line; consecutive ones are sent in one write
  < [ "text" nil ]     a Redis reply (others: +OK, -ERR why, :1, { key value }), or a memcached line

Bytes that would be misread are written as in URLs (%0D), and an empty argument or line as "". Maps are sorted by key.
Values that differ between runs or servers are in angle brackets:

  <any>                in a reply: any text
  <590..600>           in a reply: a number in this range, such as a time to live
  <cas1>               a number that the server chooses; it must be the same wherever the name appears
  <now+1000>           in a request: Unix time in milliseconds, plus this offset
"""
import os
import re
import socket
import sys
import time
from urllib.parse import quote, unquote_to_bytes

from checks import Checks, bulk

RECORDINGS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "recordings")
PLACEHOLDER = re.compile(r"<([^<>]+)>")


def escape(data, keep=""):
    return quote(data, safe="!#$&'()*+,/:;=?@[]^{|}" + keep)


def unescape(text):
    return b"" if text == '""' else unquote_to_bytes(text)


def read_line(file):
    line = file.readline()
    assert line.endswith(b"\r\n"), f"closed after {line!r}"
    return line[:-2]


def read_value(file, length):
    data = file.read(length + 2)
    assert data[length:] == b"\r\n", f"a value of {length} bytes ends with {data[-20:]!r}"
    return data[:length]


def pack_resp(text):
    words = [unescape(word) for word in text.split()]
    return bulk(*words)


def read_resp(file):
    line = read_line(file)
    kind, rest = line[:1], line[1:]
    if line == b"$-1":
        return "nil"
    if kind in (b"$", b"="):
        return f'"{escape(read_value(file, int(rest)))}"'
    if kind in (b"*", b">") and rest != b"-1":
        return " ".join(["[" if kind == b"*" else "push [", *(read_resp(file) for _ in range(int(rest))), "]"])
    if kind == b"%":
        return " ".join(["{", *sorted(f"{read_resp(file)} {read_resp(file)}" for _ in range(int(rest))), "}"])
    return escape(line, " ")


def pack_memcached(text):
    return unescape(text) + b"\r\n"


def read_memcached(file):
    """A value follows its VA line in quotes. STAT lines are skipped, because each server has its own."""
    line = read_line(file)
    while re.fullmatch(rb"STAT \S+ .*", line):
        line = read_line(file)
    if line.startswith(b"VA "):
        return f'{escape(line, " ")} "{escape(read_value(file, int(line.split()[1])))}"'
    return escape(line, " ")


PROTOCOLS = {".resp": (pack_resp, read_resp), ".memcached": (pack_memcached, read_memcached)}


class Replay:
    def __init__(self, address, protocol):
        self.address = address
        self.pack, self.read = PROTOCOLS[protocol]
        self.files, self.numbers = {}, {}
        self.switch_to("1")

    def switch_to(self, connection):
        if connection not in self.files:
            self.files[connection] = socket.create_connection(self.address, 5).makefile("rwb", 65536)
        self.file = self.files[connection]

    def value_of(self, placeholder):
        name = placeholder[1]
        return str(int(time.time() * 1000) + int(name[4:]) if name.startswith("now+") else self.numbers[name])

    def number_fits(self, name, number):
        if ".." in name:
            low, high = map(int, name.split(".."))
            return low <= number <= high
        return self.numbers.setdefault(name, number) == number

    def matches(self, expected, reply):
        parts = PLACEHOLDER.split(expected)  # text and placeholder names alternate
        pattern = "".join(re.escape(part) if i % 2 == 0 else "(.*)" if part == "any" else r"(\d+)"
                          for i, part in enumerate(parts))
        found = re.fullmatch(pattern, reply)
        return found and all(name == "any" or self.number_fits(name, int(text))
                             for name, text in zip(parts[1::2], found.groups()))

    def run(self, lines):
        """Keeps reading after a wrong reply, so that the next check does not get the replies of this one."""
        wrong = []
        for number, sign, text in lines:
            if sign == ">":
                self.file.write(self.pack(PLACEHOLDER.sub(self.value_of, text)))
                continue
            self.file.flush()
            if sign == "@":
                self.switch_to(text)
            elif not self.matches(text, reply := self.read(self.file)):
                wrong.append(f"line {number} of the recording: {reply[:120]} instead of {text[:120]}")
        assert not wrong, "; ".join(wrong)


def load(name):
    """[(name of a check, [(line number, sign, text)])]"""
    sections = []
    with open(os.path.join(RECORDINGS, name)) as file:
        for number, line in enumerate(file, 1):
            sign, _, text = line.rstrip("\n").partition(" ")
            if sign == "=":
                sections.append((text, []))
            elif sign not in ("", "#"):
                assert sign in ("@", ">", "<"), f"{name}:{number}: a line cannot begin with {sign}"
                sections[-1][1].append((number, sign, text))
    return sections


def main(host, port, name):
    checks = Checks(name, "replayed")
    replay = Replay((host, int(port)), os.path.splitext(name)[1])
    for title, lines in load(name):
        with checks(title):
            replay.run(lines)
    checks.end()


if __name__ == "__main__":
    main(*sys.argv[1:])
