"""A transaction within the scope is one step, whatever commands without keys it has."""
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from test_cluster_persistence import ALL, Cluster
from test_persistence import fill, start
from users import ADMIN, KEY, OPEN, Link, write_users

TWO = ("--workers=2", "--float-lcores")
STRICT = "--resp.non-atomic=none"  # so whatever runs is atomic
ANYWHERE = [["DBSIZE"], ["INFO"], ["CLIENT", "ID"], ["CLIENT", "LIST"], ["CONFIG", "GET", "maxmemory"], ["HELLO", 2],
            ["WAIT", 0, 0], ["SCRIPT", "LOAD", "return 1"], ["COMMAND", "COUNT"], ["LASTSAVE"], ["AUTH", "default", ""]]
LISTINGS = [["KEYS", "*"], ["SCAN", 0], ["RANDOMKEY"]]


def run(link, *commands, watch="l"):
    return link.ask_all([["WATCH", watch], ["MULTI"], *commands, ["EXEC"]])[-1]


def observe(reader, command, writer):
    """Returns the replies that a reader gets while the writer runs."""
    seen = set()
    with ThreadPoolExecutor(1) as pool:
        job = pool.submit(writer)
        while not seen or not job.done():
            seen.add(reader.ask(*command))
        job.result()
    return seen


def check_one_step(connect):
    link = connect()
    link.ask_all([["FLUSHALL"], ["SET", "other", 1], ["RPUSH", "l", 1, 2]])

    def refill():
        for inner in 5 * (ANYWHERE + LISTINGS):
            replies = run(link, inner, ["DEL", "l"], ["DBSIZE"], inner, ["RPUSH", "l", 1, 2], ["DBSIZE"], *LISTINGS)
            assert replies[1:3] + replies[4:6] == [1, 1, 2, 2], replies
            assert sorted(replies[6]) == ["l", "other"]
            if inner[0] == "SCAN" and replies[3][0] != "0":  # a call ends early if the machine stalls
                assert replies[3][1] in ([], ["other"])
            elif inner in LISTINGS:
                assert replies[3] == [["other"], ["0", ["other"]], "other"][LISTINGS.index(inner)]
    assert observe(connect(), ["LLEN", "l"], refill) == {2}


@pytest.mark.parametrize("writers", ["one", "all"])
def test_on_a_node(machine, writers):
    start(machine, "off", *TWO, STRICT, f"--writers={writers}")
    check_one_step(lambda: Link((machine.address, 6379)))


def test_through_every_node_of_a_cluster(machine):
    cluster = Cluster(machine)
    cluster.settings.update({"persistence.mode": "off", "cluster.lease-time": "500ms"})
    cluster.start(*ALL, options=(STRICT,))
    cluster.settle()
    for node in ALL:
        check_one_step(lambda: Link((machine.address, 6378 + node)))
    assert "a flush cannot be atomic" in run(Link((machine.address, 6379)), ["DEL", "l"], ["FLUSHDB"])


@pytest.mark.parametrize("mode, writers, flush", [("off", "one", "FLUSHALL"), ("off", "all", "FLUSHDB"),
                                                  ("batch", "one", "FLUSHDB"), ("batch", "all", "FLUSHALL")])
def test_a_final_flush_is_part_of_the_step(machine, mode, writers, flush):
    node, client = start(machine, mode, *TWO, STRICT, f"--writers={writers}")
    address, kept = (machine.address, 6379), int(flush == "FLUSHDB")
    link = Link(address)
    client.set("other", 1)

    def write_and_flush():
        for count in [1] * 100 + [20000]:  # the last one is a long step, which is installed in slices
            replies = run(link, ["SELECT", 1], ["SET", "l", 1], ["SELECT", 0], ["RPUSH", "l", *range(count)],
                          ["MSET", *(f"{{l}}{i // 2}" for i in range(2 * count))], [flush], ["DBSIZE"])
            assert replies[3:] == [count, "OK", "OK", 0], replies
            assert link.ask_all([["DBSIZE"], ["KEYS", "*"]]) == [0, []]
    assert observe(Link(address), ["EXISTS", "l", "{l}0"], write_and_flush) == {0}
    link.ask("SET", "later", 1)
    if mode != "off":
        node.kill()
        start(machine, mode)
    assert Link(address).ask_all([["KEYS", "*"], ["DBSIZE"], ["SELECT", 1], ["DBSIZE"]]) == [["later"], 1, "OK", kept]


@pytest.mark.parametrize("eviction", ["all", "volatile", "none"])
def test_a_full_cache_is_listed_and_flushed(machine, eviction):
    start(machine, "batch", "--memory=32M", STRICT, f"--eviction={eviction}")
    link = Link((machine.address, 6379))
    for part in range(10):
        link.ask_all([["SET", f"{part}:{i}", bytes(8000)] for i in range(500)])
    count, keys, *rest = run(link, ["DBSIZE"], ["KEYS", "*"], ["LLEN", "l"], ["FLUSHDB"], ["DBSIZE"])
    assert 1000 < count == len(keys) < 5000 and rest == [0, "OK", 0]


@pytest.mark.parametrize("memory, fits", [("256M", True), ("40M", False)])
def test_keys_of_many_megabytes_are_returned_or_kept(machine, memory, fits):
    _, client = start(machine, "off", f"--memory={memory}")
    fill(client, 12000, prefix="k" * 1000)
    reply = Link((machine.address, 6379)).ask_all([["MULTI"], ["KEYS", "*"], ["FLUSHDB"], ["EXEC"]])[-1]
    assert len(set(reply[0])) == 12000 if fits else reply[:9] == "EXECABORT"
    assert client.dbsize() == (0 if fits else 12000)
    assert machine.counters()["exec_non_atomic"] == 0


def test_rights_hold_within_the_transaction(machine):
    start(machine, "off", write_users(f"{machine.dir}/users", ADMIN, "user app on >pw ~app:* +@all"))
    admin, app = (Link((machine.address, 6379), name) for name in ("admin", "app"))
    admin.ask("SET", "secret", 1)
    assert run(app, ["SADD", "app:s", 1], ["KEYS", "*"], ["SCAN", 0], watch="app:s") == [1, ["app:s"], ["0", ["app:s"]]]
    assert run(admin, ["HELLO", 3, "AUTH", "admin", "wrong"], ["ZINCRBY", "z", 1, "m"])[1] == "1"
    assert run(admin, ["AUTH", "app", "pw"], ["GET", "secret"]) == ["OK", KEY]
    admin.ask("AUTH", "admin", "pw")
    assert run(admin, ["AUTH", "app", "pw"], ["SCARD", "app:s"], ["ACL", "WHOAMI"]) == ["OK", 1, "app"]


@pytest.mark.parametrize("writers", ["one", "all"])
def test_a_login_gives_the_rest_of_the_step_its_rights(machine, writers):
    users = write_users(f"{machine.dir}/users", ADMIN, OPEN, "user app on >pw ~{l}app +@all -select -flushdb")
    start(machine, "off", *TWO, STRICT, f"--writers={writers}", users)
    link = Link((machine.address, 6379), "admin")
    script = ["EVAL", "return redis.call('scard', 'l')", 1, "{l}app"]
    replies = run(link, ["SADD", "l", 1], ["AUTH", "app", "wrong"], script, ["AUTH", "app", "pw"], ["SADD", "l", 2],
                  ["SELECT", 1], script, ["KEYS", "*"], ["SADD", "{l}app", 1], ["KEYS", "*"])
    assert [replies[i] for i in (0, 2, 3, 4, 7, 8, 9)] == [1, 1, "OK", KEY, [], 1, ["{l}app"]]
    assert "WRONGPASS" in replies[1] and "NOPERM" in replies[5] and "ACL failure" in replies[6]
    assert link.ask("SCARD", "{l}app") == 1
    assert run(link, ["HELLO", 2, "AUTH", "admin", "pw"], script, watch="{l}app")[1] == 1
    assert "NOPERM" in run(link, ["AUTH", "app", "pw"], ["FLUSHDB"])[1] and link.ask("DBSIZE") == 2
    assert machine.counters()["resp_logins_failed"] == 1


def test_a_wrong_password_is_counted_although_the_step_fails(machine):
    start(machine, "off", write_users(f"{machine.dir}/users", ADMIN, OPEN))
    link = Link((machine.address, 6379), "admin")
    link.ask_all([["WATCH", "l"], ["SET", "l", 1]])
    assert run(link, ["AUTH", "admin", "wrong"], ["GET", "l"]) is None
    link.ask("AUTH", "admin", "wrong")
    assert machine.counters()["resp_logins_failed"] == 2


def test_a_random_key_is_not_one_that_is_added_later(machine):
    start(machine, "off", *TWO, "--writers=all", STRICT)
    link = Link((machine.address, 6379))
    writes = [["SET", f"{{l}}{i}", 1] for i in range(20)]
    for key in "abcdefgh":  # in either shard
        link.ask_all([["FLUSHALL"], ["SET", key, 1]])
        assert run(link, *[["RANDOMKEY"]] * 5, *writes)[:5] == [key] * 5
    assert len(set(run(link, *[["RANDOMKEY"]] * 100, *(["DEL", key] for _, key, _ in writes))[:100])) > 10


@pytest.mark.parametrize("writers", ["one", "all"])
def test_the_keys_of_a_slot_before_a_write(machine, writers):
    start(machine, "off", *TWO, STRICT, f"--writers={writers}", "--resp.cluster=redirect")
    link = Link((machine.address, 6379))
    slot = link.ask_all([["MSET", "{l}kept", 1, "{l}gone", 1], ["CLUSTER", "KEYSLOT", "l"]])[1]
    asks = [["CLUSTER", "COUNTKEYSINSLOT", slot], ["CLUSTER", "COUNTKEYSINSLOT", slot + 1],
            *(["CLUSTER", "GETKEYSINSLOT", slot, most] for most in (9, 1))]
    replies = run(link, *asks, ["DEL", "{l}gone"], *asks, *(["SET", f"{{l}}{i}", 1] for i in range(9)))
    assert replies[:2] + [sorted(replies[2]), len(replies[3])] == [2, 0, ["{l}gone", "{l}kept"], 1]
    assert replies[5:9] == [1, 0, ["{l}kept"], ["{l}kept"]]


@pytest.mark.parametrize("eviction", ["all", "volatile", "none"])
def test_a_full_cache_is_listed_before_a_write(machine, eviction):
    start(machine, "batch", *TWO, "--writers=all", "--memory=64M", STRICT, f"--eviction={eviction}")
    link = Link((machine.address, 6379))
    for part in range(10):
        link.ask_all([["SET", f"{{l}}{part}:{i}", bytes(8000)] for i in range(500)])
    keys, count = run(link, ["KEYS", "*"], ["DEL", *link.ask("KEYS", "*")])
    assert 1000 < count == len(set(keys)) == len(keys) < 5000


def test_a_listing_before_many_writes(machine):
    start(machine, "batch", *TWO, "--writers=all")
    link = Link((machine.address, 6379))
    keys = [f"{{l}}{i:012}" for i in range(70000)]
    write = ["MSET", *(word for key in keys[:40000] for word in (key, 1))]
    none, _, listed, count = run(link, ["KEYS", "*"], write, ["KEYS", "*"], ["DEL", *keys[:30000]])
    assert (none, sorted(listed), count) == ([], keys[:40000], 30000)
    write = ["MSET", *(word for key in keys for word in (key, 1))]
    assert "EXECABORT" in run(link, ["RANDOMKEY"], write) and link.ask("DBSIZE") == 10000


def test_an_iteration_finds_keys_whose_types_change(machine):
    start(machine, "off", *TWO, "--writers=all", STRICT)
    link = Link((machine.address, 6379))
    link.ask_all([["SET", key, 1] for key in ["l", *range(200)]])
    cursor, seen, writes = 0, [], ["RPUSH", "SET"]
    while cursor != "0":
        (cursor, keys), *_ = run(link, ["SCAN", cursor], ["DEL", "l"], [writes[0], "l", 1])
        seen += keys
        writes.reverse()
    assert len(set(seen)) == 201


def test_each_command_counts_once(machine):
    _, client = start(machine, "off")
    run(Link((machine.address, 6379)), ["INCR", "l"], ["LASTSAVE"], ["INCR", "l"], ["DBSIZE"])
    stats = client.info("commandstats")
    assert [stats[f"cmdstat_{name}"]["calls"] for name in ("incr", "lastsave", "dbsize", "exec")] == [2, 1, 1, 1]


def test_random_keys_of_one_step_differ(machine):
    fill(start(machine, "off")[1], 1000)
    script = "local keys = {} for i = 1, 50 do keys[i] = redis.call('randomkey') end return keys"
    *keys, of_script = run(Link((machine.address, 6379)), *[["RANDOMKEY"]] * 50, ["EVAL", script, 0])
    assert len(set(keys)) > 25 and len(set(of_script)) > 25


@pytest.mark.long
def test_on_a_card(lab):
    def connect():
        plain = lab.socket(kind=socket.SOCK_STREAM)
        plain.settimeout(60)
        plain.connect((lab.address("n1"), 6379))
        return Link(None, plain=plain)
    check_one_step(connect)
