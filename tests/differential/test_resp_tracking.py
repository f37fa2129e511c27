"""Client-side caching: compares the replies and invalidations of Redis 7.4 and a Slipring node.

The node may send invalidations slightly later than Redis, and one per key. The tests therefore read until the expected
ones have arrived, and compare them as sets. A short wait checks that no others arrive.

    /usr/bin/python3 -m pytest tests/differential/test_resp_tracking.py
"""
import random
import select
import shlex
import socket
import time

import pytest

import resp_ends

CHANNEL = "__redis__:invalidate"
WAIT_S = 0.05  # gives the node time to send an invalidation that Redis does not send
ENDS = {"one_worker": ("--workers", "1"), "three_workers": ("--workers", "3"),
        "one_writer": ("--workers", "3", "--one-writer")}


class Client:
    """A connection that separates invalidations from replies."""

    def __init__(self, address):
        self.end, self.notices, self.resp3 = resp_ends.End(address), [], False
        self.id = int(self.end.ask("CLIENT", "ID")[1:])

    def is_notice(self, reply):
        return reply.startswith((b">2\r\n$10\r\ninvalidate", b">2\r\n$21\r\ntracking-redir-broken",
                                 b"*3\r\n$7\r\nmessage\r\n"))

    def ask(self, *args):
        self.end.socket.sendall(resp_ends.command(*args))
        while True:
            reply = self.end.reply()
            if not self.is_notice(reply):
                return reply
            self.notices.append(reply)

    def listen(self, seconds):
        """Collects the push messages that arrive within this time."""
        end = time.monotonic() + seconds
        while self.end.left or select.select([self.end.socket], [], [], max(0, end - time.monotonic()))[0]:
            self.notices.append(self.end.reply())

    def invalidated(self):
        """Returns the invalidated keys. None stands for all keys, and a client id for a broken redirection."""
        keys = set()
        for notice in self.notices:
            what = resp_ends.tree(notice.replace(b">", b"*", 1))[0][-1]
            keys |= set(what) if isinstance(what, list) else {what}
        self.notices = []
        return keys


class Both:
    """The same clients at both ends, by name."""

    def __init__(self, pair):
        self.pair, self.clients = pair, {}

    def of(self, name):
        if name not in self.clients:
            self.clients[name] = [Client(address) for address in (self.pair.redis_address, self.pair.node_address)]
        return self.clients[name]

    def named(self, reply, end):
        """Replaces client ids, which differ between the servers, with the clients' names."""
        for name, ends in self.clients.items():
            reply = reply.replace(b":%d\r\n" % ends[end].id, b"@%s\r\n" % name.encode())
        return reply

    def ask(self, name, *args):
        """`@x` in a command is the id of client x."""
        replies = [client.ask(*[self.of(arg[1:])[end].id if arg.startswith("@") else arg for arg in args])
                   for end, client in enumerate(self.of(name))]
        if args[0] == "HELLO":
            return
        if args[-1] in ("GETREDIR", "TRACKINGINFO"):
            replies = [self.named(reply, end) for end, reply in enumerate(replies)]
        assert replies[0] == replies[1], f"{name}: {args}\n redis:    {replies[0]!r}\n slipring: {replies[1]!r}"

    def settle(self):
        """Checks that both servers sent each client the same invalidations, and returns them by client."""
        time.sleep(WAIT_S)
        keys = {}
        for name, (redis, node) in self.clients.items():
            # Redis broadcasts at the end of a turn of its event loop, which may be the turn of the first PING.
            redis.ask("PING")
            redis.ask("PING")
            node.listen(0)
            theirs, ours = redis.invalidated(), node.invalidated()
            broken = {redis.id: node.id for redis, node in self.clients.values()}
            theirs = {broken.get(what, what) if isinstance(what, int) else what for what in theirs}
            end = time.monotonic() + 5
            while not theirs <= ours and time.monotonic() < end:
                node.listen(0.01)
                ours |= node.invalidated()
            assert theirs == ours, f"invalidations for {name}: redis {theirs}, slipring {ours}"
            keys[name] = ours
        return keys

    def run(self, script):
        """Runs lines of `client command`, or `client < keys` for the invalidations expected by then."""
        for line in script.strip().splitlines():
            name, *args = shlex.split(line)
            if args[0] == "<":
                keys = self.settle()[name]
                assert keys == {None if arg == "all" else arg for arg in args[1:]}, line
            else:
                self.ask(name, *args)

    def close(self):
        for client in self.clients.values():
            for end in client:
                end.end.close()


@pytest.fixture(scope="module", params=ENDS)
def pair(request):
    pair = resp_ends.Pair(node_options=ENDS[request.param], start=resp_ends.start_workers)
    pair.redis.close()
    pair.node.close()
    yield pair
    pair.close()


@pytest.fixture
def both(pair):
    both = Both(pair)
    both.ask("first", "FLUSHALL")
    yield both
    both.close()


def test_collections(both):
    both.run("""
        a HELLO 3
        a CLIENT TRACKING ON
        a SMEMBERS {t}s
        a ZCARD {t}z
        b SADD {t}s m
        a < {t}s
        a SISMEMBER {t}s m
        b SADD {t}s m
        b SREM {t}s other
        b ZPOPMIN {t}z
        a <
        b ZUNIONSTORE {t}z 1 {t}s
        a < {t}z
        a ZINTER 2 {t}z {t}other
        b SMOVE {t}s {t}other m
        a < {t}s {t}other
        a ZINCRBY {t}z 1 m
        a < {t}z
        a GETBIT {t}b 1
        a ZSCORE {t}z m
        b SETBIT {t}b 1 1
        b EVAL "redis.call('zrem', KEYS[1], 'm')" 1 {t}z
        a < {t}b {t}z
    """)


def test_a_name_is_tracked_in_all_databases(both):
    both.run("""
        a HELLO 3
        a SELECT 2
        a CLIENT TRACKING ON
        c HELLO 3
        c CLIENT TRACKING ON BCAST PREFIX k
        a GET k
        b SELECT 2
        b SET k 1
        a < k
        a GET k
        b SELECT 0
        b SET k 1
        a < k
        a SMEMBERS ks
        b SELECT 3
        b SADD ks m
        c < ks
        a GET k
        b FLUSHDB
        a < all
    """)


def test_keys_that_were_read(both):
    both.run("""
        a HELLO 3
        a CLIENT TRACKING ON
        a GET k
        b SET k 1
        a < k
        b SET k 2
        a <
        a MGET k l m
        b MSET k 1 l 2 n 3
        a < k l
        a STRLEN k
        a SET k 3
        a < k
        a EXISTS k
        b EXPIRE k 100
        a < k
        a TTL k
        b PERSIST k
        a < k
        a TYPE k
        b GETEX k
        b TOUCH k
        a <
        b APPEND k x
        a < k
        a GETEX k
        b DEL k
        b DEL k
        a <
        a GET k
        b FLUSHALL
        a < all
        b SET k 1
        a <
        a GET k
        a CLIENT TRACKING OFF
        b SET k 1
        a <""")


@pytest.mark.timed
def test_keys_that_expire(both):
    both.run("b SET k 1 PX 30\na HELLO 3\na CLIENT TRACKING ON\na GET k")
    time.sleep(0.3)
    both.run("b GET k\na < k")


def test_optin(both):
    both.run("""
        a HELLO 3
        a CLIENT TRACKING ON OPTIN
        a GET k
        b SET k 1
        a <
        a CLIENT CACHING YES
        a GET k
        a GET l
        b MSET k 1 l 1
        a < k
        a CLIENT CACHING YES
        a MULTI
        a PTTL k
        a GET l
        a EXEC
        a GET m
        b MSET k 1 l 1 m 1
        a < k l""")


def test_optout(both):
    both.run("""
        a HELLO 3
        a CLIENT TRACKING ON OPTOUT
        a GET k
        a CLIENT CACHING NO
        a GET l
        b MSET k 1 l 1
        a < k""")


def test_noloop(both):
    both.run("""
        a HELLO 3
        a CLIENT TRACKING ON NOLOOP
        a MGET k l
        a SET k 1
        b SET l 1
        a < l
        a GET k
        b SET k 1
        a < k
        a GET k
        a DEL k
        a <""")
    for client in both.of("a"):
        client.end.ask_all([["SET", "k", "1"], ["GET", "k"]])
    both.settle()
    both.run("""
        b SET k 2
        a < k""")


def lua(*commands):
    """A script of commands such as "GET {t}a", which names only {t}a as its key."""
    calls = (", ".join(f"'{word}'" for word in command.split()) for command in commands)
    return f"""EVAL "{' '.join(f'redis.call({call})' for call in calls)}" 1 {{t}}a"""


@pytest.mark.parametrize("option, own", (("", "{t}a"), ("NOLOOP", "")))
def test_keys_that_a_script_has_read(both, option, own):
    """The holder of one of rueidis' locks reads after its own write, and its waiter after one that has failed."""
    both.run(f"""
        a HELLO 3
        a CLIENT TRACKING ON {option}
        a {lua("INCR {t}a")}
        b MSET {{t}}a 1 {{t}}b 1
        a <
        a {lua("GET {t}a", "SET {t}a 2")}
        a < {own}
        a {lua("SET {t}a 3", "GET {t}a")}
        a <
        a {lua("GET {t}a", "PEXPIRE {t}a 100000", "GET {t}a")}
        a < {own}
        a <
        b SET {{t}}a 4
        a < {{t}}a
        a MULTI
        a {lua("SET {t}a 5 NX", "GET {t}a", "PUBLISH news x")}
        a GET {{t}}b
        a EXEC
        a <
        b DEL {{t}}a {{t}}b
        a < {{t}}a {{t}}b""")


def test_a_script_tracks_the_keys_that_it_reads_and_not_those_that_it_names(both):
    """So does Redis from 7.2 on."""
    reader, writer = both.of("a")[1], both.of("b")[1]
    reader.ask("HELLO", "3")
    reader.ask("CLIENT", "TRACKING", "ON")
    reader.ask(*shlex.split(lua("LLEN {t}list", "HGET {t}hash f", "EXISTS {t}b", "INCR {t}c", "SADD {t}set x")))
    writer.ask("MSET", *(word for key in ("a", "c", "set", "list", "hash", "b") for word in (f"{{t}}{key}", "1")))
    while len(reader.notices) < 3:
        reader.notices.append(reader.end.reply())
    reader.listen(WAIT_S)
    assert reader.invalidated() == {"{t}list", "{t}hash", "{t}b"}


def test_a_script_that_reads_too_many_keys_to_name_them_empties_the_cache(both):
    client = both.of("a")[1]
    client.ask("HELLO", "3")
    client.ask("CLIENT", "TRACKING", "ON")
    script = "for i = 1, 300 do redis.call('GET', KEYS[1] .. i) end return 7"
    assert client.ask("EVAL", script, "1", "{t}" + "k" * 1000) == b":7\r\n"
    client.ask("PING")
    assert None in client.invalidated()


def test_a_pop_that_waits_invalidates_nothing_before_its_reply(both):
    for reader, pusher in zip(both.of("a"), both.of("b")):
        reader.ask("HELLO", "3")
        reader.ask("CLIENT", "TRACKING", "ON")
        reader.ask("LRANGE", "{t}to", "0", "-1")
        reader.end.socket.sendall(resp_ends.command("BLMOVE", "{t}from", "{t}to", "LEFT", "LEFT", "0"))
        while b"blocked_clients:1\r" not in pusher.ask("INFO", "clients"):
            time.sleep(0.001)
        pusher.ask("RPUSH", "{t}from", "x")
        assert reader.end.reply() == b"$1\r\nx\r\n"
    assert both.settle()["a"] == {"{t}to"}


def test_a_receiver_that_has_quit_is_gone_although_its_socket_is_open(both):
    both.run(f"""
        s SUBSCRIBE {CHANNEL}
        a HELLO 3
        a CLIENT TRACKING ON REDIRECT @s
        a GET k
        s QUIT
        b PUBSUB NUMSUB {CHANNEL}
        b SET k 1""")
    time.sleep(WAIT_S)
    for client in both.of("a"):
        client.ask("PING")
        assert [b"tracking-redir-broken" in notice for notice in client.notices] == [True]


def test_bcast(both):
    both.run("""
        a HELLO 3
        a CLIENT TRACKING ON BCAST
        c HELLO 3
        c CLIENT TRACKING ON BCAST PREFIX user: PREFIX b
        d HELLO 3
        d CLIENT TRACKING ON BCAST NOLOOP
        b MSET user:1 x b x other x
        a < user:1 b other
        b MSET user:1 x b x other x
        c < user:1 b
        d SET d 1
        d <
        b FLUSHALL
        c < all""")


def test_redirect(both):
    both.run(f"""
        s PING
        a CLIENT TRACKING ON REDIRECT @s
        a CLIENT GETREDIR
        a GET k
        b SET k 1
        s <
        s SUBSCRIBE {CHANNEL}
        a GET k
        b SET k 1
        s < k
        b FLUSHALL
        s < all
        s UNSUBSCRIBE
        s PING
        a GET k
        b SET k 1
        s <""")


def test_redirect_over_resp3(both):
    both.run("""
        s HELLO 3
        a HELLO 3
        a CLIENT TRACKING ON REDIRECT @s
        a GET k
        b SET k 1
        s < k
        a GET k""")
    for end in both.clients.pop("s"):
        end.end.socket.shutdown(socket.SHUT_WR)
        assert end.end.socket.recv(1) == b"", "the server closes the connection too"
        end.end.close()
    time.sleep(WAIT_S)
    for name in "b":
        both.ask(name, "SET", "k", "1")
    time.sleep(WAIT_S)
    for end in both.clients["a"]:
        select.select([end.end.socket], [], [], 10)
        end.listen(0)
        assert len(end.notices) == 1 and b"tracking-redir-broken" in end.notices.pop()
        assert b"broken_redirect" in end.ask("CLIENT", "TRACKINGINFO")


# Avoids the same prefix twice in one command, which Redis 7.0.15 answers twice. Overlapping prefixes (CLIENT TRACKING
# ON BCAST PREFIX a PREFIX ab) are tested below.
def options(random_):
    chosen = []
    for _ in range(random_.choice([0, 0, 1, 1, 2, 3])):
        chosen += random_.choice([["BCAST"], ["OPTIN"], ["optout"], ["NOLOOP"], ["FOO"], ["PREFIX"],
                                  ["REDIRECT", random_.choice(["0", "x", "77777", "-1"])]])
    return chosen + random_.choice([[], [], ["BCAST", "PREFIX", random_.choice(["a", "ab", "b", "", "c"])]])


def test_random_options(both, request):
    seed = request.config.getoption("--seed")
    print(f"seed {seed}")
    random_ = random.Random(seed)
    for i in range(30):
        name = f"random{i}"
        both.run(f"{name} HELLO {random_.choice('23')}")
        for _ in range(30):
            both.ask(name, *random_.choice([
                ["CLIENT", "TRACKING", random_.choice(["ON", "ON", "on", "OFF", "x"]), *options(random_)],
                ["CLIENT", "TRACKINGINFO"], ["CLIENT", "GETREDIR"],
                ["CLIENT", "CACHING", random_.choice(["yes", "no", "x"])], ["PING"],
                ["GET", "nothing"], ["MULTI"], ["EXEC"], ["SUBSCRIBE", CHANNEL], ["UNSUBSCRIBE"], ["UNSUBSCRIBE", "a"],
                ["RESET"]]))


def test_caching_inside_a_transaction_ends_with_it(both):
    both.run("""
        a HELLO 3
        a CLIENT TRACKING ON OPTOUT
        a MULTI
        a CLIENT CACHING NO
        a CLIENT TRACKINGINFO
        a EXEC
        a CLIENT TRACKINGINFO
    """)


def test_overlapping_prefixes(both):
    both.run("""
        a CLIENT TRACKING ON BCAST PREFIX foo
        a CLIENT TRACKING ON BCAST PREFIX fo
        a CLIENT TRACKING ON BCAST PREFIX bar PREFIX ba
        a CLIENT TRACKING ON BCAST PREFIX baz
        a CLIENT TRACKINGINFO""")


def test_a_prefix_does_not_end_the_error_that_names_it(both):
    for prefix in ("x\r\n+OK\r\n", "x\r\n+OK\r\n:1\r\n", "x\r\n+OK\r\n\0behind"):
        both.ask("a", "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", prefix)
        both.ask("a", "PING")
