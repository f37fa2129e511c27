"""Strings of more than 1 MiB on real nodes: uploads, readers, limits, other protocols, disks, full caches, clusters."""
import contextlib
import json
import os
import shutil
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import clients
import local
from large_strings import MIB, MOST, PAGE, Error, Link, brief, command, noise
from rack import ROOT, wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster
from test_collections import TWO, run
from test_eviction import fill_up
from test_large_collections import await_no_pages, pages
from test_logins import slipring
from test_long_replies import slow_reader
from test_persistence import data, memcached, start
from test_tls import RESP, tls_node

SAMPLES = f"{ROOT}/tests/released/strings-1"
VALUE = noise(24 * MIB)


def link_to(machine, node=1):
    return Link((machine.address, 6378 + node))


def resident_mib(node):
    with open(f"/proc/{node.pid}/statm") as file:
        return int(file.read().split()[1]) * os.sysconf("SC_PAGESIZE") // MIB


def beginning_of_set(key, size, sent):
    return command("SET", key, "")[:-6] + b"$%d\r\n" % size + VALUE[:sent]


@contextlib.contextmanager
def repeating(action):
    stop = threading.Event()

    def repeat():
        count = 0
        while not stop.is_set():
            action(count := count + 1)

    with ThreadPoolExecutor() as pool:
        done = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
            done.result()


# --- readers and writers --------------------------------------------------------------------------------------------

def check_one_version(writer, reader):
    size = 5 * MIB

    def write(count):
        value = bytes([count % 251]) * size
        assert writer.ask(*(["SET", "k"] if count % 3 == 0 else ["SETRANGE", "k", 0]), value) in ("OK", size)

    write(0)
    seen = set()
    with repeating(write):
        while len(seen) < 12:
            for value in reader.ask_all([["GET", "k"], ["GETRANGE", "k", 0, -1]]) + reader.ask("MGET", "k", "k"):
                assert value.count(value[:1]) == len(value) == size
                seen.add(value[0])


@pytest.mark.parametrize("mode, writers", [("off", "one"), ("batch", "all")])
def test_a_reader_beside_a_writer_sees_one_version(machine, mode, writers):
    start(machine, mode, *TWO, f"--writers={writers}", "--memory=512M")
    check_one_version(link_to(machine), link_to(machine))


@pytest.mark.parametrize("change", [["DEL", "k"], ["SET", "k", VALUE[::-1]], ["SETRANGE", "k", 20 * MIB, bytes(MIB)],
                                    ["FLUSHALL"]], ids=lambda words: words[0])
def test_a_slow_reader_gets_one_moment_and_delays_no_writer(machine, change):
    _, client = start(machine, "off", "--memory=512M")
    client.set("k", VALUE)
    slow = Link(None, slow_reader(machine))
    slow.socket.sendall(command("GET", "k") + command("SET", "next", VALUE[:100_000]) + command("PING"))
    assert slow.file.peek(1)
    assert not isinstance(link_to(machine).ask(*change), Error)
    assert brief([slow.read() for _ in range(3)]) == brief([VALUE, "OK", "PONG"])
    client.flushall()
    await_no_pages(machine)


def test_replies_behind_a_large_one_keep_their_order_up_to_the_end(machine):
    _, client = start(machine, "off")
    client.set("k", value := VALUE[:2 * MIB])
    requests = [["GET", "k"], ["SET", "a", VALUE[:5000]], ["APPEND", "k", "x"], *[["GET", "none"]] * 200, ["GET", "k"],
                ["SET", "k", value], ["GETSET", "k", value]]
    for ending in (b"QUIT\r\n", b""):
        link = link_to(machine)
        with ThreadPoolExecutor() as pool:
            pool.submit(lambda link=link, ending=ending: (
                link.socket.sendall(b"".join(command(*it) for it in requests) + ending),
                ending or link.socket.shutdown(socket.SHUT_WR)))
            assert brief([link.read() for _ in requests]) == brief(
                [value, "OK", len(value) + 1, *[None] * 200, value + b"x", "OK", value])
        assert link.file.read() == b"+OK\r\n" * bool(ending)


def test_writes_have_their_events_and_invalidate_caches(machine):
    start(machine, "off", "--resp.notify-keyspace-events=EA")
    writer, listener, cache = link_to(machine), link_to(machine), link_to(machine)
    listener.ask("PSUBSCRIBE", "*")
    cache.ask_all([["HELLO", 3], ["CLIENT", "TRACKING", "ON"]])
    for words, events in ((["SET", "k", VALUE[:2 * MIB], "EX", 1000], [b"set", b"expire"]),
                          (["APPEND", "k", "x"], [b"append"]), (["SETRANGE", "k", 5, "x"], [b"setrange"]),
                          (["SETBIT", "k", 24 * MIB, 1], [b"setbit"]), (["BITOP", "NOT", "k", "k"], [b"set"]),
                          (["BITFIELD", "k", "INCRBY", "u8", 0, 1, "INCRBY", "u8", 8 * PAGE, 1], [b"setbit"]),
                          (["GETDEL", "k"], [b"del"])):
        cache.ask("GET", "k")
        assert not isinstance(writer.ask(*words), Error)
        assert [listener.read()[2].split(b":")[1] for _ in events] == events
        assert cache.read() == [b"invalidate", [b"k"]]
    assert listener.ask("PING") == [b"pong", b""]


@pytest.mark.parametrize("transport", clients.TRANSPORTS)
def test_each_transport_carries_64_mib_with_and_without_tls(transport, tmp_path):
    value = noise(MOST)
    with tls_node(transport, tmp_path, memory="600M") as node, node.sockets:
        for link in (Link(None, node.socket(6379)),
                     Link(None, node.context.wrap_socket(node.socket(RESP), server_hostname=node.end.host))):
            assert link.ask("SET", "k", value := value[::-1]) == "OK"
            assert brief(link.ask("GET", "k")) == brief(value)


# --- uploads --------------------------------------------------------------------------------------------------------

def test_an_upload_that_is_cut_off_leaves_nothing(machine):
    node, client = start(machine, "batch", "--memory=256M")
    client.set("k", "old")
    before = resident_mib(node)
    whole = command("SET", "k", VALUE, "EX", 100)
    for text in (whole[:30], whole[:9 * MIB], whole[:-12], whole[:-1], b"MULTI\r\nDEL k\r\n" + whole,
                 command("MSET", "k", VALUE[:3 * MIB], "other", VALUE)[:-9],
                 command("RPUSH", "list", *[VALUE[:30_000]] * 500)[:-1]):
        with machine.connect() as sock:
            sock.sendall(text)
    wait_for(lambda: client.info()["connected_clients"] == 1, PATIENCE, "the end of the connections")
    assert (client.keys(), client.get("k"), pages(machine)) == ([b"k"], b"old", 0)
    if "asan" not in local.BUILD:
        wait_for(lambda: resident_mib(node) < before + 16, PATIENCE, "free memory")


def test_stalled_uploads_hold_what_they_have_sent_and_delay_nobody(machine):
    node, client = start(machine, "off", *TWO, "--memory=512M")
    client.set("k", "old")
    before = resident_mib(node)
    stalled = [link_to(machine) for _ in range(20)]
    for link, sent in zip(stalled, [20 * MIB] + [1000] * 19):
        link.socket.sendall(beginning_of_set("k", MOST if sent == 1000 else len(VALUE), sent))
    wait_for(lambda: resident_mib(node) > before + 15, PATIENCE, "the first bytes")
    assert resident_mib(node) < before + 40 or "asan" in local.BUILD
    assert client.get("k") == b"old" and client.set("k", "new") and client.set("other", bytes(MOST))
    stalled[0].socket.sendall(VALUE[20 * MIB:] + b"\r\n")
    assert stalled[0].read() == "OK" and client.get("k") == VALUE


@pytest.mark.long
def test_uploads_take_turns_within_their_memory(machine):
    node, _ = start(machine, "off", *TWO, "--memory=256M", "--resp.step-memory=32M")

    def upload(_):
        return link_to(machine).ask_all([["SET", "k", VALUE, "XX"]] * 2)

    before, peak = resident_mib(node), []
    with repeating(lambda _: peak.append(resident_mib(node))), ThreadPoolExecutor(16) as pool:
        assert list(pool.map(upload, range(16))) == [[None, None]] * 16
    assert max(peak) < before + 110 or "asan" in local.BUILD


@pytest.mark.long
def test_an_upload_gives_up_when_others_keep_using_all_memory(machine):
    _, client = start(machine, "off", "--memory=256M", "--resp.step-memory=32M")
    client.mset({"a": "old", "b": "old", "c": "old"})
    holders = [link_to(machine), link_to(machine)]
    for holder in holders:
        assert holder.ask_all([["MULTI"], ["SET", "held", VALUE]]) == ["OK", "QUEUED"]
    with ThreadPoolExecutor() as pool:
        uploads = [pool.submit(link_to(machine).ask_all, [words, ["PING"]])
                   for words in (["SET", "a", VALUE, "EX", 100], ["MSET", "b", "new", "c", VALUE])]
        while not all(upload.done() for upload in uploads):  # an idle holder would be closed
            assert [holder.ask("PING") for holder in holders] == ["QUEUED"] * 2
            time.sleep(1)
        for replies in (upload.result() for upload in uploads):
            assert "raise resp.step_memory" in replies[0] and replies[1] == "PONG"
    assert holders[0].ask("EXEC")[0] == "OK" and client.keys() == [b"held"]


@pytest.mark.parametrize("size, options, remedy", [
    (MOST + 1, ["--memory=1G"], "maximum allowed size"), (17 * MIB, [], "raise the setting memory"),
    (17 * MIB, [*TWO, "--writers=all", "--memory=128M"], "raise the setting memory"),
    (20 * MIB, ["--memory=1G", "--resp.step-memory=16M"], "raise resp.step_memory")])
def test_a_value_that_cannot_fit_is_refused_before_it_has_come(machine, size, options, remedy):
    node, client = start(machine, "off", *options)
    client.set("k", "old")
    link = link_to(machine)
    link.socket.sendall(beginning_of_set("k", size, 0))
    assert remedy in link.read() and remedy in node.log()
    assert client.get("k") is None  # nobody reads the old value for the new one
    link.socket.sendall(bytes(size) + b"\r\n")
    client.mset({"a": "old", "b": "old", "c": "old"})
    for first in ("short", VALUE[:2 * MIB]):
        assert remedy in link.ask("MSET", "a", first, "b", bytes(size), "c", "new")
        assert client.keys() == []
    replies = link.ask_all([["MULTI"], ["SET", "a", "new"], ["SET", "b", bytes(size)], ["EXEC"], ["DBSIZE"]])
    assert remedy in replies[2] and replies[3].startswith("EXECABORT") and replies[4] == 0


@pytest.mark.long
def test_other_arguments_keep_their_limit(machine):
    start(machine, "off", "--memory=1G")
    link, large = link_to(machine), VALUE[:MIB + 1]
    for words in (["ECHO", large], ["GET", large], ["EVAL", large, 0], ["SCRIPT", "LOAD", large]):
        replies = link.ask_all([words, ["DBSIZE"]])
        assert isinstance(replies[0], Error) and "1 MiB" in replies[0] and replies[1] == 0, brief(words)
    assert "65 MiB" in link.ask("RPUSH", "k", *[VALUE[:MIB // 2]] * 131)
    assert "arguments" in link.ask("RPUSH", "k", *[""] * (2 * MIB))
    assert link.ask("DBSIZE") == 0


# --- other protocols, and stored data -------------------------------------------------------------------------------

def test_other_protocols_and_exports_refuse_a_large_string(machine):
    _, client = start(machine, "off", *TWO)
    client.set("k", value := VALUE[:MIB + 1])
    for line in (b"get k", b"gets k", b"gat 0 k", b"mg k v", b"mg k v T0", b"mg k v N30"):
        assert memcached(machine, line + b"\r\n") == b"SERVER_ERROR object too large for cache\r\n"
    for line in (b"mg k s f", b"mg k s f T0"):
        assert memcached(machine, line + b"\r\n") == b"HD s%d f0\r\n" % len(value)
    for line in (b"append k 0 0 1\r\nx", b"prepend k 0 0 1\r\nx", b"ms k 1 MA N0\r\nx", b"incr k 1"):
        assert memcached(machine, line + b"\r\n").startswith((b"NOT_STORED", b"NS", b"CLIENT_ERROR"))
    with machine.connect(11211) as sock:
        sock.sendall(bytes([0x80, 0, 0, 1, *bytes(7), 1, *bytes(12)]) + b"k")
        assert sock.recv(8)[6:] == b"\x00\x03"  # the status "too large"
    for arguments, text in ((["get", "k"], "1 MiB"), (["export", "-"], "backup")):
        result = machine.cli(*arguments, input="k\n")
        assert result.returncode == 2 and text in result.stderr and not result.stdout
    assert "over 1 MiB" in http(machine, "/v1/cache/k")
    client.set("small", 1)
    with slipring.Cache(machine.address, timeout=PATIENCE) as cache, pytest.raises(slipring.SomeFailed) as failed:
        cache.mget(["small", "k"])
    assert failed.value.values == {"small": b"1"} and type(failed.value.errors["k"]) is slipring.TooLarge
    assert client.get("k") == value


def http(machine, path):
    with socket.socket(socket.AF_UNIX) as sock:
        sock.connect(f"{machine.dir}/n1.sock")
        sock.sendall(f"GET {path} HTTP/1.0\r\nHost: node\r\n\r\n".encode())
        return sock.makefile().read()


def test_a_forged_head_is_a_missing_key(machine):
    _, client = start(machine, "off")
    for length, page_len, count in (2 * MIB, PAGE, 258), (1 << 40, 1, 1), (2 * MIB, 1 << 31, 1), (5, 5, 1):
        head = b"\xf5TRE" + bytes(12) + b"".join(number.to_bytes(size, "little") for number, size in (
            (length, 8), (page_len, 4), (count, 4), (count, 4), (0, 8)))
        for words, reply in ((["GET"], None), (["GETDEL"], None), (["BITCOUNT"], 0), (["APPEND", "x"], 1)):
            assert memcached(machine, b"set k %d 0 44\r\n%s\r\n" % (0x53545232, head)) == b"STORED\r\n"
            assert client.execute_command(words[0], "k", *words[1:]) == reply


def store_samples(client):
    """The samples never change. They are mostly zeros, so that their files are small."""
    client.setrange("ranges", 0, VALUE[:PAGE + 9])
    client.setrange("ranges", 2 * MIB, VALUE[:3 * PAGE])
    client.append("ranges", "end")
    client.setbit("bits", 9 * MIB, 1)
    client.setbit("bits", 7, 1)
    client.pexpireat("bits", 1 << 42)
    client.copy("bits", "bits", destination_db=3)


def check_samples(machine):
    ranges = VALUE[:PAGE + 9].ljust(2 * MIB, b"\0") + VALUE[:3 * PAGE] + b"end"
    bits = b"\x01".ljust(9 * MIB // 8, b"\0") + b"\x80"
    replies = link_to(machine).ask_all([["MGET", "ranges", "bits"], ["SELECT", 3], ["GET", "bits"], ["DBSIZE"],
                                        ["PEXPIRETIME", "bits"]])
    assert brief(replies[:4]) == brief([[ranges, bits], "OK", bits, 1]) and abs(replies[4] - (1 << 42)) < 60_000


def test_the_samples_of_format_1_are_read(machine):
    shutil.copytree(f"{SAMPLES}/n1.data", f"{machine.dir}/n1.data")
    _, client = start(machine, "batch", *TWO, "--writers=all")
    check_samples(machine)
    client.flushall()
    run(machine, "restore", f"{SAMPLES}/cache.backup")
    check_samples(machine)


@pytest.mark.long
def test_strings_survive_a_kill_and_a_backup(machine):
    node, client = start(machine, "always", *TWO, "--memory=600M")
    store_samples(client)
    client.set("most", value := noise(MOST))
    client.save()
    client.setrange("most", 0, "changed")
    node.kill()
    assert data(machine, "verify").returncode == 0
    node, client = start(machine, "batch", *TWO, "--writers=all", "--memory=600M")
    for _ in range(2):
        check_samples(machine)
        assert client.get("most") == b"changed" + value[7:]
        assert json.loads(run(machine, "backup", f"{machine.dir}/backup", "--json"))["items"] == 4
        client.flushall()
        run(machine, "restore", f"{machine.dir}/backup")
    client.flushall()
    await_no_pages(machine)


def test_a_bit_logs_one_page_and_the_head(machine):
    def logged():
        return data(machine, "dump").stdout.count("\n")

    node, client = start(machine, "always")
    client.set("k", VALUE[:2 * MIB])
    node.kill()
    before = logged()
    node, client = start(machine, "always")
    client.setbit("k", 8 * MIB, not client.getbit("k", 8 * MIB))
    node.kill()
    assert logged() == before + 2


# --- full caches ----------------------------------------------------------------------------------------------------

@pytest.mark.parametrize("options", [(), (*TWO, "--writers=one", "--table=rte_hash"),
                                     pytest.param(("--persistence.mode=batch",), marks=pytest.mark.long)])
def test_a_full_cache_makes_room_and_evicts_whole_strings(machine, options):
    machine.start("--memory=128M", *options).ready()
    link, sizes = link_to(machine), {f"large{i}": (2, 24, 5, 13)[i % 4] * MIB for i in range(24)}
    for first in range(0, 150_000, 5000):
        link.ask("MSET", *(word for i in range(first, first + 5000) for word in (f"small{i}", VALUE[:1000])))
    for key, size in sizes.items():
        assert link.ask("SET", key, VALUE[:size]) == "OK"
    found = [(value, size) for key, size in sizes.items() if (value := link.ask("GET", key)) is not None]
    assert 0 < len(found) < len(sizes) and all(value == VALUE[:size] for value, size in found)


@pytest.mark.parametrize("policy", ["none", "volatile"])
def test_a_full_node_that_protects_keys_refuses_and_keeps_them(machine, policy):
    _, client = start(machine, "off", f"--eviction={policy}")
    client.set("k", value := VALUE[:8 * MIB])
    fill_up(client)
    link = link_to(machine)
    for words in (["SET", "k", VALUE[:12 * MIB]], ["SET", "new", value], ["APPEND", "k", VALUE[:4 * MIB]]):
        assert link.ask(*words).startswith("OOM")
    assert client.get("k") == value and client.getdel("k") == value
    wait_for(lambda: link.ask("SET", "k", VALUE[:3 * MIB]) == "OK", PATIENCE, "room")


def test_strings_with_an_expiry_make_room_for_others(machine):
    _, client = start(machine, "off", "--eviction=volatile")
    client.set("kept", value := VALUE[:8 * MIB])
    for number in range(20):
        client.set(f"k{number}", VALUE[:(3 + number % 4 * 4) * MIB], ex=1000)
    assert client.get("kept") == value and client.dbsize() < 10


# --- clusters -------------------------------------------------------------------------------------------------------

def found_cluster(machine, **settings):
    cluster = Cluster(machine)
    cluster.settings.update({"workers": 2, "cluster.lease-time": "500ms", "memory": "512M", **settings})
    cluster.found()
    return cluster


@pytest.mark.long
def test_a_reader_and_a_writer_on_other_nodes(machine):
    found_cluster(machine)
    for node in ALL:
        check_one_version(link_to(machine, node), link_to(machine, node % 3 + 1))


@pytest.mark.long
def test_many_uploads_pass_through_other_nodes_at_once(machine):
    found_cluster(machine)

    def upload(number):
        return brief(link_to(machine, number % 3 + 1).ask_all([["SET", number % 4, VALUE], ["STRLEN", number % 4]]))

    with ThreadPoolExecutor(12) as pool:
        assert list(pool.map(upload, range(12))) == [["OK", len(VALUE)]] * 12


@pytest.mark.long
def test_acknowledged_appends_survive_the_loss_of_each_node(machine):
    cluster = found_cluster(machine)
    part, lengths = VALUE[:MIB + 7], dict.fromkeys("abcd", 0)

    def append(node, count):
        key = "abcd"[count % 4]
        if lengths[key] < 8 * MIB and not isinstance(reply := link_to(machine, node).ask("APPEND", key, part), Error):
            assert reply > lengths[key]
            lengths[key] = reply

    for victim in ALL:
        with repeating(lambda count, victim=victim: append(victim % 3 + 1, count)):
            wait_for(lambda: all(lengths.values()), PATIENCE, "the first appends")
            cluster.nodes[victim].kill()
            wait_for(lambda: min(lengths.values()) >= 8 * MIB, PATIENCE, "the last appends")
        shutil.rmtree(f"{machine.dir}/n{victim}.data")
        cluster.seeds = ALL
        cluster.start(victim)
        cluster.settle()
        run(machine, "-H", "n1", "backup", f"{machine.dir}/backup")
        cluster.ask("DEL", *lengths)
        run(machine, "-H", "n2", "restore", "--add", f"{machine.dir}/backup")
        for key, length in lengths.items():
            value = cluster.ask("GETDEL", key, node=victim)
            assert len(value) >= length and value == part * (len(value) // len(part))
            lengths[key] = 0
    await_no_pages(machine, *ALL)
