"""Elements with overflow pages, on real nodes: readers, memory, disks, tools, clusters."""
import json
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

import clients
from large_strings import MIB, MOST, PAGE, Error, Link, brief, command, noise
from rack import ROOT, wait_for
from redis_peers import FAR, Peer, assert_equal, contents, loading
from test_cluster_persistence import ALL, PATIENCE
from test_collections import TWO, run
from test_eviction import fill_up
from test_large_collections import await_no_pages, pages
from test_large_strings import VALUE, found_cluster, link_to, repeating
from test_long_replies import slow_reader
from test_migrate import Migration
from test_persistence import data, memcached, start
from test_tls import RESP, tls_node

SAMPLES = f"{ROOT}/tests/released/overflow-1"
# The log has tiny pages, and the archive mostly zeros, so that the files are small. The samples never change.
LOGGED, ARCHIVED = VALUE[:300], VALUE[:300] + bytes(2 * MIB)


def store_samples(link, value):
    replies = link.ask_all([["HSET", "hash", "large", value, "small", 1], ["RPUSH", "list", "a", value],
                            ["RPUSH", "list", value[1:], "z"],
                            ["HSETEX", "dated", "PXAT", FAR, "FIELDS", 1, "large", value], ["HSET", "dated", "f", 1],
                            ["RPUSH", "one", value], ["PEXPIREAT", "one", FAR], ["SET", "", "of the empty key"],
                            ["ZADD", "sorted", 0.1, value], ["ZADD", "sorted", "-inf", value[1:], 7, "z"],
                            ["SELECT", 3], ["HSET", "", "", value], ["SELECT", 0]])
    assert not any(isinstance(reply, Error) for reply in replies), replies


def check_members(link, value):
    assert brief(link.ask("ZRANGE", "sorted", 0, -1, "WITHSCORES")) == brief(
        [value[1:], b"-inf", value, b"0.1", b"z", b"7"])
    assert link.ask("ZRANK", "sorted", value) == 1


def check_samples(link, value, has_members=True):
    if has_members:
        check_members(link, value)
    *replies, expiry = link.ask_all([
        ["HMGET", "hash", "large", "small"], ["LRANGE", "list", 0, -1], ["HMGET", "dated", "large", "f"],
        ["HPEXPIRETIME", "dated", "FIELDS", 2, "large", "f"], ["HLEN", "dated"], ["LRANGE", "one", 0, -1], ["GET", ""],
        ["DBSIZE"], ["SELECT", 3], ["HGETALL", ""], ["DBSIZE"], ["SELECT", 0], ["PEXPIRETIME", "one"]])
    assert brief(replies) == brief([[value, b"1"], [b"a", value, value[1:], b"z"], [value, b"1"], [FAR, -1], 2, [value],
                                    b"of the empty key", 5 + has_members, "OK", [b"", value], 1, "OK"])
    assert abs(expiry - FAR) < 60_000


def beside(name):
    """Nearly the longest value that a field with this name can have in a backup, and in the payload of an import."""
    return name[:min(MIB - 2000, MOST + MIB - 20000 - len(name))]


def store_long_members(link, value):
    """What needs feature level 11."""
    alike = value[:-1] + b"?"
    replies = link.ask_all([["SELECT", 5], ["ZADD", "sorted", 1, value], ["ZADD", "sorted", 1, alike],
                            ["SADD", "set", value, "a"], ["HSET", "hash", value, "", "a", 1],
                            ["HSET", "hash", alike, 2],
                            ["HSETEX", "dated", "PXAT", FAR, "FIELDS", 1, value, beside(value)],
                            ["XADD", "stream", 1, "f", value], ["XADD", "stream", 2, "f", "small"],
                            ["XADD", "stream", 3, alike, ""], ["XGROUP", "CREATE", "stream", "g", 1], ["SELECT", 0]])
    assert not any(isinstance(reply, Error) for reply in replies), replies


def check_long_members(link, value):
    alike = value[:-1] + b"?"
    replies = link.ask_all([["SELECT", 5], ["ZRANGE", "sorted", 0, -1], ["SISMEMBER", "set", value], ["SCARD", "set"],
                            ["HMGET", "hash", value, "a"], ["HGET", "hash", alike], ["HGETALL", "dated"],
                            ["HPEXPIRETIME", "dated", "FIELDS", 1, value], ["XRANGE", "stream", "-", "+"], ["DBSIZE"],
                            ["SELECT", 0]])
    assert brief(replies[1:-1]) == brief([
        sorted([value, alike]), 1, 2, [b"", b"1"], b"2", [value, beside(value)], [FAR],
        [[b"1-0", [b"f", value]], [b"2-0", [b"f", b"small"]], [b"3-0", [alike, b""]]], 5])


# --- readers and writers --------------------------------------------------------------------------------------------

def check_one_version(writer, reader):
    size = 3 * MIB

    def write(count):
        value = bytes([count % 251]) * size
        writer.ask_all([["HSET", "h", "f", value], ["LSET", "l", 0, value]])

    writer.ask("RPUSH", "l", bytes(size))
    write(0)
    seen = set()
    with repeating(write):
        while len(seen) < 12:
            one, (_, other), (third,) = reader.ask_all([["HGET", "h", "f"], ["HGETALL", "h"], ["LRANGE", "l", 0, -1]])
            assert all(value.count(value[:1]) == len(value) == size for value in (one, other, third))
            seen.add(one[0])


@pytest.mark.parametrize("mode, writers", [("off", "one"), ("batch", "all")])
def test_a_reader_beside_a_writer_sees_one_version(machine, mode, writers):
    start(machine, mode, *TWO, f"--writers={writers}", "--memory=256M")
    check_one_version(link_to(machine), link_to(machine))


@pytest.mark.parametrize("change", [["HSET", "k", "f", VALUE[::-1]], ["HDEL", "k", "f"], ["DEL", "k"]],
                         ids=lambda words: words[0])
def test_a_slow_reader_gets_one_moment_and_the_replies_behind_it(machine, change):
    start(machine, "off", "--memory=128M")
    link = link_to(machine)
    link.ask("HSET", "k", "f", VALUE)
    reader = Link(None, slow_reader(machine))
    reader.socket.sendall(command("HGET", "k", "f") + command("HSTRLEN", "k", "f"))
    reader.file.peek(1)
    assert not isinstance(link.ask(*change), Error)
    assert brief([reader.read(), reader.read()]) == brief([VALUE, len(VALUE)])


def test_a_waiting_client_gets_a_large_job(machine):
    _, client = start(machine, "batch", *TWO, "--writers=all", "--memory=256M")
    mover, taker = link_to(machine), link_to(machine)
    mover.socket.sendall(command("BLMOVE", "{q}new", "{q}taken", "RIGHT", "LEFT", 0))
    taker.socket.sendall(command("BRPOP", "other", "{q}taken", 0))
    wait_for(lambda: client.info()["blocked_clients"] == 2, PATIENCE, "both waiters")
    client.lpush("{q}new", job := VALUE[:5 * MIB])
    assert brief([mover.read(), taker.read()]) == brief([job, [b"{q}taken", job]])
    await_no_pages(machine)


@pytest.mark.long
@pytest.mark.parametrize("transport", clients.TRANSPORTS)
def test_each_transport_carries_them_with_and_without_tls(transport, tmp_path):
    with tls_node(transport, tmp_path, memory="600M") as node, node.sockets:
        for link in (Link(None, node.socket(6379)),
                     Link(None, node.context.wrap_socket(node.socket(RESP), server_hostname=node.end.host))):
            commands = ["HSET", "h", "f", VALUE], ["HGET", "h", "f"], ["LPUSH", "l", VALUE], ["RPOP", "l"]
            replies = [link.ask(*words) for words in commands]  # two threads must not share a TLS socket
            assert brief(replies[1::2]) == brief([VALUE, VALUE])


def test_a_consumer_gets_a_backlog_that_exceeds_one_reply(machine):
    start(machine, "off", "--memory=128M")
    link, job = link_to(machine), VALUE[:6 * MIB]
    link.ask_all([["XGROUP", "CREATE", "x", "g", 0, "MKSTREAM"], *[["XADD", "x", i + 1, "f", job] for i in range(8)]])
    entries = [[b"%d-0" % (i + 1), [b"f", job]] for i in range(8)]
    for read in (lambda last: link.ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", ">")[0][1],
                 lambda last: link.ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", last)[0][1],
                 lambda last: link.ask("XREAD", "BLOCK", 100, "STREAMS", "x", "none", last, 0)[0][1],
                 lambda last: link.ask("XAUTOCLAIM", "x", "g", "d", 0, b"(" + last)[1]):
        taken = []
        while len(taken) < len(entries):
            taken += read(taken[-1][0] if taken else b"0")
        assert brief(taken) == brief(entries)
    assert brief(link.ask("XREAD", "STREAMS", "x", 0)) == brief([[b"x", entries]])


def test_the_way_back_to_level_10_stays_open_until_the_setting_goes(machine):
    with open(f"{machine.dir}/level.yaml", "w") as file:
        file.write("cluster: {min_feature_level: 10}\n")
    start(machine, "off", f"--config={file.name}")
    link, value = link_to(machine), VALUE[:2 * MIB]
    assert link.ask("ZADD", "sorted", 1, value) == 1
    refused = [["ZADD", "sorted", 2, value + b"x"], ["SADD", "set", value], ["HSET", "hash", value, 1],
               ["XADD", "stream", 1, "f", value]]
    assert all("remove the setting cluster.min_feature_level" in link.ask(*words) for words in refused)
    with open(file.name, "w") as file:
        file.write("cluster: {}\n")
    run(machine, "reload")
    assert link.ask_all([*refused, ["ZRANK", "sorted", value]]) == [1, 1, 1, b"1-0", 0]


def test_other_protocols_read_only_what_fits_into_a_value(machine):
    _, client = start(machine, "off")
    client.hset("fits", mapping=dict.fromkeys(range(5), 1))
    client.execute_command("HEXPIRE", "fits", 1000, "FIELDS", 1, 0)  # gives it pages
    client.hset("large", "f", VALUE[:2 * MIB])
    client.hset("fits", "f", value := VALUE[:MIB - 500])
    with machine.connect(11211) as sock, sock.makefile("rb") as stream:
        sock.sendall(b"get fits\r\n")
        assert value in stream.read(int(stream.readline().split()[3]))
    assert memcached(machine, b"get large\r\n") == b"SERVER_ERROR object too large for cache\r\n"
    assert "backup" in machine.cli("export", "-", input="large\n").stderr


# --- memory ---------------------------------------------------------------------------------------------------------

@pytest.mark.parametrize("store, remove", [
    (["HSET", "k", "f"], ["HSET", "k", "f", "short"]), (["HSET", "k", "f"], ["HDEL", "k", "f"]),
    (["HSET", "k", "f"], ["HPEXPIREAT", "k", 1, "FIELDS", 1, "f"]), (["RPUSH", "k"], ["LPOP", "k"]),
    (["RPUSH", "k"], ["LSET", "k", 0, "short"]), (["RPUSH", "k"], ["LTRIM", "k", 1, 0]),
    (["RPUSH", "k", "a"], ["LTRIM", "k", 0, 0])], ids=lambda words: words[0])
def test_the_pages_go_in_the_same_step(machine, store, remove):
    """A slow reader keeps the sweep away from the collection, so only the step itself can have freed them."""
    start(machine, "off", "--memory=128M")
    link, reader = link_to(machine), Link(None, slow_reader(machine))
    link.ask(*store, VALUE)
    wait_for(lambda: pages(machine) == len(VALUE) // PAGE + 2, PATIENCE, "all pages")
    reader.socket.sendall(command(*(["HVALS", "k"] if store[0] == "HSET" else ["LRANGE", "k", -1, -1])))
    reader.file.peek(1)
    assert not isinstance(link.ask(*remove), Error)
    wait_for(lambda: pages(machine) <= 1, 10, "the end of the overflow pages")
    assert brief(reader.read()) == brief([VALUE])


def test_an_expired_field_is_hidden_and_purged(machine):
    _, client = start(machine, "off")
    client.hset("k", "stays", 1)
    client.execute_command("HSETEX", "k", "PX", 300, "FIELDS", 1, "goes", VALUE[:3 * MIB])
    wait_for(lambda: client.hgetall("k") == {b"stays": b"1"}, PATIENCE, "the expiry")
    wait_for(lambda: pages(machine) == 1, PATIENCE, "the purge")


@pytest.mark.parametrize("remove", [["ZPOPMAX", "k"], ["ZREMRANGEBYSCORE", "k", 2, 2], ["ZREM", "k", VALUE[:5 * MIB]]],
                         ids=lambda words: words[0])
@pytest.mark.parametrize("policy", ["none", "volatile"])
def test_a_full_node_frees_the_pages_of_a_member(machine, policy, remove):
    _, client = start(machine, "off", f"--eviction={policy}")
    link = link_to(machine)
    assert link.ask("ZADD", "k", 1, "small", 2, VALUE[:5 * MIB]) == 2
    fill_up(client)
    assert link.ask("ZADD", "k", 3, VALUE[1:8 * MIB]).startswith("OOM")
    assert not isinstance(reply := link.ask(*remove), Error), reply
    wait_for(lambda: pages(machine) == 2, PATIENCE, "the end of the overflow pages")
    assert link.ask("ZRANGE", "k", 0, -1) == [b"small"]


def test_a_pop_without_room_for_its_reply_changes_nothing(machine):
    start(machine, "off", "--memory=128M")
    link, reader = link_to(machine), Link(None, slow_reader(machine))
    assert [link.ask("RPUSH", "k", VALUE) for _ in range(3)] == [1, 2, 3]
    for words in ["LPOP", "k", 2], ["EVAL", "return {redis.call('lpop', 'k'), redis.call('lpop', 'k')}", 0]:
        assert isinstance(reply := link.ask(*words), Error) and link.ask("LLEN", "k") == 3, brief(reply)
    assert isinstance(link.ask_all([["MULTI"], ["LPOP", "k"], ["RPOP", "k"], ["EXEC"]])[3], Error)
    reader.socket.sendall(command("LPOP", "k"))
    reader.file.peek(1)
    assert link.ask("LPOP", "k").startswith("TRYAGAIN") and link.ask("LLEN", "k") == 2
    link.socket.sendall(command("BLPOP", "k", 0))  # it waits until the other reply has gone
    assert brief([reader.read(), link.read(), link.ask("LLEN", "k")]) == brief([VALUE, [b"k", VALUE], 1])


def test_what_can_be_pushed_can_be_popped(machine):
    start(machine, "off", "--eviction=none")
    link = link_to(machine)
    assert "raise the setting memory" in link.ask("RPUSH", "k", VALUE[:17 * MIB])
    size = next(size for size in range(16 * MIB, 12 * MIB, -MIB // 8) if link.ask("RPUSH", "k", VALUE[:size]) == 1)
    assert brief([link.ask("LMOVE", "k", "l", "LEFT", "LEFT"), link.ask("LPOP", "l")]) == brief([VALUE[:size]] * 2)


@pytest.mark.parametrize("options", [(), (*TWO, "--writers=one", "--table=rte_hash"),
                                     pytest.param(("--persistence.mode=batch",), marks=pytest.mark.long)])
def test_a_full_cache_makes_room_and_evicts_whole_hashes(machine, options):
    machine.start("--memory=128M", "--eviction=all", *options).ready()
    link, sizes = link_to(machine), {f"large{i}": (2, 24, 5, 13)[i % 4] * MIB for i in range(24)}
    for first in range(0, 150_000, 5000):
        link.ask("MSET", *(word for i in range(first, first + 5000) for word in (f"small{i}", VALUE[:1000])))
    for key, size in sizes.items():
        assert link.ask("HSET", key, "data", VALUE[:size], "size", size) == 2
    found = [brief(link.ask("HMGET", key, "data", "size")) for key in sizes]
    whole = [brief([VALUE[:size], b"%d" % size]) for size in sizes.values()]
    assert all(one in (other, [None, None]) for one, other in zip(found, whole))
    assert [None, None] in found and found[-1] == whole[-1]


@pytest.mark.parametrize("policy", ["none", "volatile"])
def test_a_full_node_that_protects_keys_refuses_jobs_and_hands_them_out(machine, policy):
    _, client = start(machine, "off", f"--eviction={policy}")
    link, job = link_to(machine), VALUE[:8 * MIB]
    link.ask_all([["RPUSH", "queue", job], ["HSET", "k", "f", job]])
    fill_up(client)
    for words in ["HSET", "k", "f", VALUE[:12 * MIB]], ["RPUSH", "queue", job], ["RPUSH", "new", job]:
        assert link.ask(*words).startswith("OOM")
    assert brief([link.ask("HGET", "k", "f"), link.ask("BLPOP", "queue", 1)]) == brief([job, [b"queue", job]])
    wait_for(lambda: link.ask("RPUSH", "queue", VALUE[:3 * MIB]) == 1, PATIENCE, "room")


# --- stored data, and tools -----------------------------------------------------------------------------------------

def test_the_samples_of_format_1_are_read(machine):
    shutil.copytree(f"{SAMPLES}/n1.data", f"{machine.dir}/n1.data")
    _, client = start(machine, "batch", *TWO, "--writers=all")
    check_samples(link_to(machine), LOGGED, has_members=False)
    client.flushall()
    run(machine, "restore", f"{SAMPLES}/cache.backup")
    check_samples(link_to(machine), ARCHIVED, has_members=False)


def test_the_samples_of_large_members_are_read(machine):
    shutil.unpack_archive(f"{SAMPLES}/members.tar.xz", machine.dir)
    _, client = start(machine, "batch")
    check_members(link_to(machine), ARCHIVED)
    client.flushall()
    run(machine, "restore", f"{SAMPLES}/members.backup")
    check_members(link_to(machine), ARCHIVED)


@pytest.mark.parametrize("size, pages_before", [(3 * MIB, 512), (1000, 64),
                                                pytest.param(MOST, 512, marks=pytest.mark.long)])
def test_they_survive_a_kill_a_backup_and_an_export(machine, size, pages_before):
    node, client = start(machine, "always", *TWO, "--memory=1200M", f"--resp.page-size={pages_before}")
    client.hset("hash", "large", noise(size, 1))
    client.save()
    store_samples(link_to(machine), value := noise(size))
    store_long_members(link_to(machine), value)
    node.kill()
    assert data(machine, "verify").returncode == 0
    _, client = start(machine, "batch", *TWO, "--writers=all", "--memory=1500M")
    for save, load in (["backup"], "restore"), (["export", "--rdb"], "import"):
        check_samples(link_to(machine), value)
        check_long_members(link_to(machine), value)
        assert machine.cli(*save, f"{machine.dir}/saved.{load}", timeout=400).returncode == 0  # up to 1.2 GB
        client.flushall()
        run(machine, load, f"{machine.dir}/saved.{load}")
    check_samples(link_to(machine), value)
    check_long_members(link_to(machine), value)
    client.flushall()
    await_no_pages(machine)


@pytest.mark.long
def test_a_restore_counts_an_element_that_does_not_fit_and_leaves_no_part(machine):
    node, client = start(machine, "off", "--memory=256M")
    link_to(machine).ask_all([["RPUSH", "large", "a", VALUE, "z"], ["RPUSH", "fits", VALUE[:2 * MIB]]])
    run(machine, "backup", f"{machine.dir}/backup")
    node.kill()
    _, client = start(machine, "off", "--memory=24M", "--eviction=none")
    result = machine.cli("restore", f"{machine.dir}/backup", "--json")
    assert result.returncode != 0 and json.loads(result.stdout)["refused"] == 1, result
    assert client.keys() == [b"fits"]


def test_a_restore_outlasts_the_wait_for_room(machine):
    """The gathered pieces have an expiry, so the node hopes to evict them for seconds before it refuses."""
    node, _ = start(machine, "off", "--memory=256M")
    link_to(machine).ask_all([["RPUSH", f"list{number}", VALUE[:8 * MIB]] for number in range(5)])
    run(machine, "backup", f"{machine.dir}/backup")
    node.kill()
    _, client = start(machine, "off", "--memory=54M")
    result = machine.cli("restore", f"{machine.dir}/backup", "--json")
    assert result.returncode == 1 and json.loads(result.stdout)["refused"] == 1, result
    assert [client.lrange(key, 0, -1) == [VALUE[:8 * MIB]] for key in client.keys()] == [True] * 4


def test_they_move_from_valkey_and_back(machine):
    source = Peer(machine, "valkey")
    start(machine, "off", *TWO, "--memory=512M")
    store_samples(source.link, VALUE[:MIB] + bytes(2 * MIB))
    store_long_members(source.link, VALUE[:MIB] + bytes(MIB))
    run(machine, "import", source.save())
    assert_equal(contents(link_to(machine)), contents(source.link))
    link_to(machine).ask("FLUSHALL")
    migration = Migration(machine, source.url)
    migration.await_text("All keys are copied")
    source.link.ask_all([["LPUSH", "list", VALUE[:5 * MIB]], ["HSET", "hash", "large", VALUE], ["APPEND", "", "more"]])
    migration.finish()
    assert "all equal" in run(machine, "migrate", "--verify", source.url)
    run(machine, "export", "--rdb", "--rdb-version=80", f"{machine.dir}/back.rdb")
    assert_equal(contents(loading(machine, "valkey", f"{machine.dir}/back.rdb").link), contents(source.link))


# --- clusters -------------------------------------------------------------------------------------------------------

@pytest.mark.long
def test_a_reader_and_a_writer_on_other_nodes(machine):
    cluster = found_cluster(machine)
    for node in ALL:
        check_one_version(link_to(machine, node), link_to(machine, node % 3 + 1))
        cluster.ask("DEL", "h", "l")
    await_no_pages(machine, *ALL)


@pytest.mark.long
@pytest.mark.parametrize("policy", ["all", "none"])
def test_many_workers_take_large_jobs_through_all_nodes(machine, policy):
    found_cluster(machine, eviction=policy)

    def work(number):
        link, taken = link_to(machine, number % 3 + 1), []
        for turn in range(4):
            assert isinstance(link.ask("LPUSH", "queue", bytes([4 * number + turn]) * (5 * MIB)), int)
            job = link.ask("BRPOP", "queue", 60)[1]
            assert job.count(job[:1]) == len(job) == 5 * MIB
            taken.append(job[0])
        return taken

    with ThreadPoolExecutor(12) as pool:
        assert sorted(sum(pool.map(work, range(12)), [])) == list(range(48))
    await_no_pages(machine, *ALL)


@pytest.mark.long
def test_they_survive_the_loss_of_each_node_and_its_disk(machine):
    cluster = found_cluster(machine)
    cluster.ask("FLUSHALL")
    store_samples(link_to(machine), value := VALUE[:2 * MIB])
    store_long_members(link_to(machine), value)
    for victim in ALL:
        cluster.nodes[victim].kill()
        shutil.rmtree(f"{machine.dir}/n{victim}.data")
        cluster.seeds = ALL
        cluster.start(victim)
        cluster.settle()
        check_samples(link_to(machine, victim), value)
        check_long_members(link_to(machine, victim), value)
    run(machine, "-H", "n1", "backup", f"{machine.dir}/backup")
    cluster.ask("FLUSHALL")
    run(machine, "-H", "n2", "restore", f"{machine.dir}/backup")
    check_samples(link_to(machine, 3), value)
    check_long_members(link_to(machine, 3), value)
    cluster.ask("FLUSHALL")
    await_no_pages(machine, *ALL)
