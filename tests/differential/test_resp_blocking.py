"""Compares blocking pops that wait with Redis 7.4. Those that need not wait are in test_resp_collections.py."""
import contextlib
import random
import socket
import time

import pytest

import resp_ends
from resp_ends import command
from test_resp_pubsub import ENDS


class Server:
    """Redis or Slipring. Waiters use the first node, and `pusher` the last one."""

    def __init__(self, address, nodes):
        self.address, self.ends = address, []
        self.pusher = self.connect(nodes - 1)
        self.observer = self.connect()
        self.pusher.ask("FLUSHALL")
        self.await_blocked(0)

    def connect(self, node=0):
        self.ends.append(resp_ends.End((self.address[0], self.address[1] + node)))
        self.ends[-1].socket.settimeout(10)
        return self.ends[-1]

    def await_blocked(self, count):
        deadline = time.monotonic() + 10
        while b"blocked_clients:%d\r\n" % count not in (info := self.observer.ask("INFO", "clients")):
            assert time.monotonic() < deadline, info
            time.sleep(0.001)

    def block(self, *commands, before=(), others=0):
        """The first command waits. Its first try is over when a later request for the key has been answered."""
        end = self.connect()
        end.ask_all(before)
        end.socket.sendall(b"".join(args if isinstance(args, bytes) else command(*args) for args in commands))
        self.await_blocked(others + 1)
        self.observer.ask("DEL", "{t}none")
        return end

    def contents(self):
        return self.pusher.ask_all([args for key in ("{t}a", "{t}b") for args in (
            ["LRANGE", key, 0, -1], ["ZRANGE", key, 0, -1, "WITHSCORES"])])


def open_pair(request):
    """A cluster with one leader takes the place of the node with one writer."""
    target = request.config.getoption("--target") if resp_ends.replicas and request.param == "one_writer" else None
    made = resp_ends.Pair(node_options=ENDS[request.param], start=resp_ends.start_workers, target=target)
    made.nodes, made.workers = 1 + (request.param == "two_nodes"), int(ENDS[request.param][1])
    return made


@pytest.fixture(scope="module", params=ENDS)
def pair(request):
    made = open_pair(request)
    yield made
    made.close()


@pytest.fixture
def compare(pair):
    """Runs a scenario at both servers, and returns its result."""
    def run(scenario):
        results = []
        for address, nodes in ((pair.redis_address, 1), (pair.node_address, pair.nodes)):
            server = Server(address, nodes)
            try:
                results.append((scenario(server), server.contents()))
            finally:
                for end in server.ends:
                    end.close()
        assert results[1] == results[0]
        return results[0][0]
    return run


def tagged(line):
    return [f"{{t}}{word}" if word in ("a", "b", "c") else word for word in line.split()]


LIST_POPS = ["BLPOP a 0", "BRPOP b a a 0", "BLMOVE a b LEFT RIGHT 0", "BRPOPLPUSH a a 9",
             "BLMPOP 0 2 b a RIGHT COUNT 2"]
SORTED_POPS = ["BZPOPMIN a 0", "BZPOPMAX b a 1e9", "BZMPOP 0 1 a MAX COUNT 5"]
CREATIONS = [*[(pop, "RPUSH a x y z") for pop in LIST_POPS], *[(pop, "ZADD a 1 x 2.5 y") for pop in SORTED_POPS],
             ("BLPOP a 0", "RPUSH c x y; RENAME c a"), ("BLPOP a 0", "RPUSH c x y; COPY c a"),
             ("BLPOP a 0", "RPUSH c x; RPOPLPUSH c a"), ("BZPOPMIN a 0", "SADD c x; ZUNIONSTORE a 1 c"),
             ("BLPOP a 0", "MULTI; RPUSH a gone; DEL a; EXEC; MULTI; LPUSH a x; LPUSH a y; EXEC"),
             ("BLPOP a 0", "SET a text; DEL a; ZADD a 1 x; FLUSHALL; RPUSH a x"),
             ("BRPOPLPUSH a b 0", "SET b text; RPUSH a x")]


@pytest.mark.parametrize("proto", ("2", "3"))
def test_a_new_key_ends_the_wait(compare, proto):
    for pop, creation in CREATIONS:
        def scenario(server, pop=pop, creation=creation):
            waiter = server.block(tagged(pop), ["ECHO", "next"], before=[["HELLO", proto]])
            replies = [server.pusher.ask(*tagged(line)) for line in creation.split(";")]
            return waiter.reply(), waiter.reply(), replies
        assert compare(scenario)[1] == b"$4\r\nnext\r\n"


def test_waiters_for_one_name_in_several_databases(compare):
    def scenario(server):
        waiters = [server.block(tagged(pop), before=[["SELECT", database]], others=i) for i, (database, pop) in
                   enumerate(((0, "BLPOP a 0"), (2, "BLPOP b a 0"), (15, "BLMOVE a b LEFT LEFT 0"), (3, "BRPOP a 0")))]
        server.pusher.ask_all([["SELECT", 4], ["RPUSH", "{t}a", "copied"], ["SELECT", 2], ["FLUSHDB"]])
        replies = []
        for waiter, database in ((2, 15), (1, 2), (0, 0)):
            server.pusher.ask_all([["SELECT", database], ["RPUSH", "{t}a", database, "stays"]])
            replies += [waiters[waiter].reply(), server.contents()]
        server.pusher.ask_all([["SELECT", 4], ["COPY", "{t}a", "{t}a", "DB", 3]])
        return waiters[3].reply(), replies
    assert compare(scenario)[0].endswith(b"copied\r\n")


def test_keys_of_all_workers_and_nodes(compare):
    def scenario(server):
        waiters = [server.block(["BLPOP", f"k{i}", 0], others=i) for i in range(12)]
        server.pusher.ask_all([["RPUSH", f"k{i}", i] for i in range(12)])
        return [waiter.reply() for waiter in waiters]
    compare(scenario)


def test_one_command_waits_for_keys_of_many_slots(compare):
    keys = [f"k{i}" for i in range(70)]

    def scenario(server):
        end, replies = server.connect(), []
        for pop, push in (("BLPOP", ["RPUSH", "x"]), ("BRPOP", ["RPUSH", "x"]), ("BZPOPMAX", ["ZADD", 1, "x"])):
            for key in ("k0", "k7", "k69"):
                waiter = server.block([pop, *keys, 0], ["ECHO", "next"])
                server.pusher.ask(push[0], key, *push[1:])
                replies += [waiter.reply(), waiter.reply()]
            server.pusher.ask_all([[push[0], key, *push[1:]] for key in ("k40", "k3", "k9")])
            replies += end.ask_all([[pop, *keys, 0.01]] * 4)
        server.pusher.ask_all([["SET", "k5", "text"], ["RPUSH", "k2", "x"]])
        end.socket.sendall(b"BLPOP k1 k2 k5 0\r\nBLPOP k1 k2 k5 0\r\nBLPOP k1 k2 never\r\n")
        return replies + [end.reply() for _ in range(3)]
    compare(scenario)


@pytest.mark.parametrize("proto", ("2", "3"))
def test_timeouts(compare, proto):
    def scenario(server):
        end, began = server.connect(), time.monotonic()
        end.ask("HELLO", proto)
        replies = end.ask_all([tagged(line) for line in (
            "BLPOP a 0.05", "BLMOVE a b LEFT LEFT .05", "BZMPOP 0.05 1 a MIN", "BZPOPMIN a b 0.3")])
        assert time.monotonic() - began >= 0.44
        return replies
    compare(scenario)


def test_waiters_are_served_once_each(compare, pair):
    """Only a worker knows which of its waiters is the oldest."""
    def scenario(server):
        waiters = [server.block(["BLPOP", "{t}a", 0], others=i) for i in range(8)]
        server.pusher.ask("RPUSH", "{t}a", *range(5))
        server.await_blocked(3)
        server.pusher.ask("RPUSH", "{t}a", *range(5, 10))
        replies = [waiter.reply() for waiter in waiters]
        return replies if pair.workers == 1 else sorted(replies)
    compare(scenario)


def test_lists_and_sorted_sets_have_separate_waiters(compare):
    def scenario(server):
        for_list, for_sorted = server.block(tagged("BLPOP a 0")), server.block(tagged("BZPOPMIN a 0"), others=1)
        server.pusher.ask(*tagged("ZADD a 1 x"))
        first = for_sorted.reply()
        server.pusher.ask(*tagged("RPUSH a y"))
        return first, for_list.reply()
    compare(scenario)


def test_a_move_wakes_the_next_waiter(compare):
    def scenario(server):
        ends = [server.block(tagged(line), others=i)
                for i, line in enumerate(("BLPOP c 0", "BRPOPLPUSH b c 0", "BRPOPLPUSH a b 0"))]
        server.pusher.ask(*tagged("RPUSH a x"))
        return [end.reply() for end in ends]
    compare(scenario)


@pytest.mark.parametrize("how", ("close", "half_close", "reset"))
@pytest.mark.parametrize("behind", ([], [["SET", "after", 1]]))
def test_a_client_that_has_closed_takes_nothing(compare, how, behind):
    def scenario(server):
        gone, staying = server.block(tagged("BLPOP a 0"), *behind), server.block(tagged("BLPOP a 0"), others=1)
        if how == "half_close":
            gone.socket.shutdown(socket.SHUT_WR)
            assert gone.socket.recv(9) == b""
        if how == "reset":
            gone.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
        gone.close()
        server.await_blocked(1)
        server.pusher.ask(*tagged("RPUSH a x y"))
        return staying.reply(), server.pusher.ask("EXISTS", "after")
    assert compare(scenario)[0].endswith(b"x\r\n")


def test_typed_commands_and_silent_replies(compare):
    def scenario(server):
        waiter = server.block(b'CLIENT REPLY SKIP\r\nBLPOP "{t}a" 0\r\nSADD s m\r\nBRPOP {t}b {t}a 0\r\nSCARD s\r\n')
        assert b"flags=b " in server.observer.ask("CLIENT", "LIST")
        server.pusher.ask(*tagged("RPUSH a x y z"))
        return [waiter.reply() for _ in range(3)]
    compare(scenario)


def test_a_waiter_gets_messages(compare):
    def scenario(server):
        waiter = server.block(tagged("BLPOP a 0"), before=[["HELLO", 3], ["SUBSCRIBE", "news"]])
        server.pusher.ask("PUBLISH", "news", "text")
        message = waiter.reply()
        server.pusher.ask(*tagged("RPUSH a x"))
        return message, waiter.reply()
    compare(scenario)


def test_many_keys(compare):
    def scenario(server):
        waiter = server.block(["BLPOP", *[f"{{t}}{i}" for i in range(3000)], 0])
        server.pusher.ask("RPUSH", "{t}2999", "x")
        return waiter.reply()
    compare(scenario)


def test_consumers_share_all_elements(pair, request):
    pick = random.Random(f"{request.config.getoption('--seed')} {request.node.name}")
    server = Server(pair.node_address, pair.nodes)
    with contextlib.ExitStack() as stack:
        consumers = [stack.enter_context(contextlib.closing(server.connect(i % pair.nodes))) for i in range(6)]
        for consumer in consumers:
            consumer.socket.sendall(command("BLPOP", "{t}a", "{t}b", 0) * 100)
        pushed = 0
        while pushed < 600:
            count = min(pick.choice((1, 1, 2, 20)), 600 - pushed)
            server.pusher.ask("RPUSH", pick.choice(("{t}a", "{t}b")), *range(pushed, pushed + count))
            pushed += count
        taken = [int(resp_ends.tree(consumer.reply())[0][1]) for consumer in consumers for _ in range(100)]
    assert sorted(taken) == list(range(600))
    server.pusher.close()
    server.observer.close()


@pytest.mark.parametrize("creation", ("RPUSH a x y z", "MULTI; RPUSH a x y; RPUSH a z; EXEC",
                                      "RPUSH c x y z; RENAME c a", "RPUSH c x; BLMOVE c a LEFT LEFT 0; RPUSH a y z",
                                      "EVAL redis.call('RPUSH',KEYS[1],'x','y','z') 1 a"))
def test_on_a_single_node_waiters_are_served_before_the_writer_goes_on(compare, pair, creation):
    if pair.nodes > 1 or not pair.node_process:
        pytest.skip("a cluster has no order between its nodes")

    def scenario(server):
        replies = []
        for _ in range(15):
            waiters = [server.block(tagged("BLPOP a 0"), others=i) for i in range(2)]
            replies += server.pusher.ask_all([tagged(line) for line in f"{creation}; LPOP a 9".split(";")])
            replies += sorted(waiter.reply() for waiter in waiters)
        return replies
    assert compare(scenario)[-3] == b"*1\r\n$1\r\nz\r\n"


def test_waiters_that_share_their_checks_miss_no_element(compare):
    keys = [f"k{i}" for i in range(20)]

    def scenario(server):
        waiters = [server.connect() for _ in range(30)]
        for waiter in waiters:
            waiter.socket.sendall(command("BRPOP", *keys, keys[3], 0))
        server.await_blocked(len(waiters))
        late = server.connect()
        assert late.ask("BRPOP", *keys, 0.05) == b"*-1\r\n"
        server.pusher.ask_all([["RPUSH", keys[-1], *range(20)], ["RPUSH", keys[3], *range(10)]])
        return sorted(waiter.reply() for waiter in waiters), late.ask("BRPOP", *keys, 1)
    assert len(set(compare(scenario)[0])) == 30


def test_a_new_waiter_learns_of_another_type_that_an_older_one_ignores(compare, pair):
    keys = [f"k{i}" for i in range(8)]

    def scenario(server):
        older = server.block(["BLPOP", *keys, 0])
        server.pusher.ask("SET", keys[5], "text")
        time.sleep(1.1)  # a node shares a check for so long
        error = server.connect().ask("BLPOP", *keys, 1)
        server.pusher.ask("RPUSH", keys[7], "x")
        # Redis 7.4 fails the older waiter now, and leaves the element.
        assert older.reply() == b"*2\r\n$2\r\nk7\r\n$1\r\nx\r\n" or server.address == pair.redis_address
        return error
    assert compare(scenario).startswith(b"-WRONGTYPE")
