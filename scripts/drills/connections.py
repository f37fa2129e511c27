"""Strangers at TCP: floods, segments by somebody who cannot see the connection that he aims at, and a crowd that wastes the node's time."""
import itertools
import multiprocessing
import random
import re
import socket
import struct
import time

from kit import drill  # first: it finds the others

import rack
from attacks import growth, injector, mac_of, pour
from crowd import ACK, PSH, RESP_PORT, RST, SYN, Crowd
from frames import ethernet, ipv4, tcp

RATE, SECONDS = 20_000, 10
ENDS = ("closed", "resets_in", "timed_out", "idle", "aborted", "no_memory", "limit")


class Client:
    """One with the kernel's own TCP, which others are not to keep from being served."""

    def __init__(self, d, lab):
        self.d, self.lab = d, lab
        self.sock = connect(lab)
        self.before, self.buffers = held(lab), free_buffers(lab)
        self.alone, _ = self.ask(3)
        d.tell("the client alone", f"{self.alone:.0f} replies/s")

    def ask(self, seconds):
        """One PING after the other: (replies/s, the longest wait for one)."""
        count, longest, begin = 0, 0, time.monotonic()
        at = begin
        while at < begin + seconds:
            self.sock.sendall(b"PING\r\n")
            if (said := self.sock.recv(100)) != b"+PONG\r\n":
                raise ConnectionError(f"the node said {said!r}")
            now = time.monotonic()
            count, longest, at = count + 1, max(longest, now - at), now
        return count / (at - begin), longest

    def is_served_under(self, what, attack):
        """It asks on, in a process of its own, while attack() goes on. Returns by how much counters have grown."""
        before, (mine, its) = self.lab.counters(), multiprocessing.Pipe(False)
        child = multiprocessing.get_context("fork").Process(target=lambda: its.send(self.ask(SECONDS - 1)))
        child.start()
        its.close()
        attack()
        child.join()
        rate, longest = mine.recv()
        grown = growth(before, self.lab.counters())
        self.d.tell(f"{what}: segments received", grown.get("tcp_segments_in", 0) - round((SECONDS - 1) * rate))
        self.d.check(f"the client is served under {what}", rate > self.alone / 10, f"{rate:.0f} replies/s, {rate / self.alone:.0%} of before")
        self.d.within("its longest wait", longest, 1)
        return grown


def connect(lab):
    sock = lab.socket(socket.AF_INET, socket.SOCK_STREAM)
    sock.settimeout(10)
    sock.connect((lab.address(), RESP_PORT))
    return sock


def held(lab):
    """(connections of n1, bytes of their memory)"""
    figures = lab.counters()
    return (figures["tcp_accepted"] - sum(figures[f"tcp_{end}"] for end in ENDS),
            figures["tcp_memory_taken"] - figures["tcp_memory_given"])


def free_buffers(lab):
    """Packet buffers of n1 that nobody holds."""
    return int(re.search(r'^slipring_port_buffers_free{.*} (\d+)$', lab.cli("metrics").stdout, re.M)[1])


def syns(lab, dice):
    target = lab.address()
    for _ in range(RATE):
        source = f"198.18.{dice.randrange(256)}.{dice.randrange(1, 255)}"
        segment = tcp(b"", source, target, RESP_PORT, dice.randrange(1024, 65536), SYN, dice.randrange(1 << 32))
        yield ethernet(ipv4(segment, source, target, protocol=6), target=mac_of("n1"))


def blind(lab, dice, source, port):
    """Whoever knows the ports sweeps the numbers in steps of the window: some are inside of it (RFC 5961 1.2)."""
    target = lab.address()
    for (flags, payload), step in itertools.product(((RST, b""), (SYN, b""), (PSH | ACK, b"FLUSHALL\r\n")), range(1 << 16)):
        stamp = struct.pack("!HBBII", 0x0101, 8, 10, dice.randrange(1 << 32), 0)
        segment = tcp(payload, source, target, RESP_PORT, port, flags, step << 16, dice.randrange(1 << 32), options=stamp)
        yield ethernet(ipv4(segment, source, target, protocol=6), target=mac_of("n1"))


@drill("tcp-flood", "a SYN flood, then blind segments for a connection, while its client keeps sending requests", 35)
def tcp_flood(d):
    dice, out, client = random.Random(1), injector(d.lab), Client(d, d.lab)
    frames = list(syns(d.lab, dice))
    grown = client.is_served_under("SYNs", lambda: pour(SECONDS, RATE, frames, out.send))
    d.check("SYN cookies were sent once the half-open table was full", grown.get("tcp_cookies_sent", 0) > RATE, grown.get("tcp_cookies_sent", 0))
    connect(d.lab).close()  # a new one gets in
    frames = list(blind(d.lab, dice, *client.sock.getsockname()))
    grown = client.is_served_under("blind segments", lambda: pour(SECONDS, RATE, frames, out.send))
    d.check("RSTs with a sequence number inside the window were among them", grown.get("drop_tcp_rst", 0) > 0, grown.get("drop_tcp_rst", 0))
    d.tell("challenges and RSTs sent", f"{grown.get('tcp_challenges', 0)}, {grown.get('tcp_resets_out', 0)}")
    d.within("connections and their memory are back to the baseline", d.until(lambda: held(d.lab) == client.before, 10), 10)
    d.within("packet buffers, too", d.until(lambda: free_buffers(d.lab) == client.buffers, 10), 10)
    client.sock.close()
    out.close()


# --- a crowd ----------------------------------------------------------------------------------

IDLE, IDLERS = 100_000, 1000  # connections; so many of them do each kind of mischief
LIMIT = 5  # seconds of half a request, or of a closed window
VALUE = 100_000


def resident(lab):
    """Bytes of the daemon's memory."""
    with open(f"/proc/{lab.pid()}/statm") as f:
        return int(f.read().split()[1]) * 4096


def mischief(crowd, members, begin, each):
    """What all of them say first, and what each says to a segment of `length` bytes, for as long as a client asks."""
    end = time.monotonic() + SECONDS
    for i in members:
        begin(i)
    while time.monotonic() < end:
        crowd.hear(each, 0.05)


def half_requests(crowd, members):
    mischief(crowd, members, lambda i: crowd.say(i, b"*2\r\n$3\r\nGET\r\n$5\r\nla"), lambda i, length: None)


def closed_windows(crowd, members):
    mischief(crowd, members, lambda i: crowd.say(i, b"GET large\r\n", window=0), lambda i, length: crowd.say(i, window=0))


def slow_readers(crowd, members):
    mischief(crowd, members, lambda i: crowd.say(i, b"GET large\r\n", window=100), lambda i, length: crowd.say(i, window=100))


def single_bytes(crowd, members):
    def begin(i):
        for byte in b"*1\r\n$4\r\nPING\r\n":
            crowd.say(i, bytes([byte]))

    def again(i, length):
        if length == len(b"+PONG\r\n"):
            begin(i)
    mischief(crowd, members, begin, again)


@drill("tcp-crowd", "100 000 connections from as many addresses; some never read or never finish a request, while a client keeps sending", 120)
def tcp_crowd(d):
    with rack.lab("crowd", no_huge=True, settings={"memory": "64M", "tcp.connections": IDLE + 1000, "tcp.partial": f"{LIMIT}s",
                                                   "tcp.zero_window": f"{LIMIT}s"}) as lab:
        client, crowd = Client(d, lab), Crowd(lab, IDLE)
        client.sock.sendall(b"*3\r\n$3\r\nSET\r\n$5\r\nlarge\r\n$%d\r\n%b\r\n" % (VALUE, bytes(VALUE)))
        d.check("a large value is stored", client.sock.recv(100) == b"+OK\r\n")
        memory, begin = resident(lab), time.monotonic()
        crowd.open()
        d.within(f"{IDLE} connections are open and idle", d.until(lambda: not crowd.hear(crowd.greet, 0) and held(lab) == (client.before[0] + IDLE, 0), 10), 10)
        d.tell("opened with raw frames, each with one request", f"{IDLE / (time.monotonic() - begin):.0f} a second")
        each = (resident(lab) - memory) / IDLE
        d.check("process memory per connection", each < 512, f"{each:.0f} bytes (less than 512)")
        members = iter(range(IDLE))
        for attack in (half_requests, closed_windows, slow_readers, single_bytes):
            some = list(itertools.islice(members, IDLERS))
            grown = client.is_served_under(attack.__name__.replace("_", " "), lambda: attack(crowd, some))
            ended = grown.get("tcp_limit", 0) + grown.get("tcp_no_memory", 0)
            if attack in (half_requests, closed_windows):
                d.check("each of them was closed", ended == IDLERS, ended)
        d.within("all have gone, and connections and their memory are back to the baseline",
                 d.until(lambda: crowd.leave() or held(lab) == client.before, 60), 60)
        d.within("packet buffers, too", d.until(lambda: free_buffers(lab) == client.buffers, 10), 10)
        client.sock.close()
        crowd.close()
