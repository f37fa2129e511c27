"""slipring migrate, from real Redis and Valkey servers and clusters to real nodes."""
import contextlib
import json
import os
import random
import signal
import subprocess
import threading
import time

import pytest

import local
from authority import PATIENCE, Authority
from large_strings import Link
from rack import wait_for
from redis_peers import FAR, Peer, assert_equal, contents, fill, run_all
from test_collections import TWO
from test_large_strings import link_to
from test_rdb import cluster_of, node_of, succeed

LIBRARY = "#!lua name=billing\nredis.register_function('charge', function() return 1 end)"


class Migration:
    def __init__(self, machine, *arguments):
        self.path = f"{machine.dir}/migration{len(machine.nodes)}"
        with open(self.path, "w") as output:
            self.process = subprocess.Popen([f"{local.BUILD}/slipring", "migrate", *arguments], stdout=output,
                                            stderr=output, env={**os.environ, "SLIPRING_RUN_DIR": machine.dir})
        machine.nodes.append(self)

    def log(self):
        with open(self.path) as output:
            return output.read()

    def await_text(self, text, count=1):
        with contextlib.suppress(AssertionError):
            wait_for(lambda: self.log().count(text) >= count or self.process.poll() is not None, PATIENCE)
        assert self.log().count(text) >= count, self.log()

    def finish(self):
        """Until the migration has noticed the last writes, it may still call a former state safe."""
        def is_done():
            lines = self.log().splitlines()
            return self.process.poll() is not None or [it for it in lines if "copying" in it or "following" in it or
                                                       "waiting for" in it][-1].startswith("following")
        time.sleep(1)
        wait_for(is_done, PATIENCE, "the end of the copy")
        self.process.send_signal(signal.SIGINT)
        assert self.process.wait(PATIENCE) == 0 and "Safe to switch" in self.log(), self.log()

    def kill(self):
        self.process.kill()
        self.process.wait()


def random_write(chance, has_databases):
    def key(kind):
        return f"{{{tag}}}{kind}{chance.randrange(6)}"
    tag, word = chance.randrange(30), chance.randrange(50)
    any_key = key(chance.choice("slhzx"))
    return chance.choice([
        ["SET", key("s"), word], ["INCR", key("s")], ["MSET", key("s"), 1, key("s"), 2], ["DEL", any_key],
        ["RPUSH", key("l"), word], ["LMOVE", key("l"), key("l"), "LEFT", "RIGHT"], ["HSET", key("h"), word, word],
        ["ZADD", key("z"), word, word], ["ZUNIONSTORE", key("z"), 2, key("z"), key("z")], ["ZPOPMIN", key("z")],
        ["SORT", key("l"), "STORE", key("l")], ["RENAME", key("h"), key("h")], ["PEXPIREAT", any_key, FAR + word],
        ["PERSIST", any_key], ["SET", key("s"), word, "PX", 20], ["HPEXPIREAT", key("h"), FAR, "FIELDS", 1, word],
        ["XADD", key("x"), "MAXLEN", 20, "*", "f", word], ["XGROUP", "CREATE", key("x"), "g", 0],
        ["XREADGROUP", "GROUP", "g", word, "COUNT", 2, "STREAMS", key("x"), ">"],
        ["EVAL", "redis.call('set', KEYS[1], ARGV[1])", 1, key("s"), word], ["PUBLISH", "news", word],
        ["MSETEX", 2, key("s"), 1, key("s"), 2, "PXAT", FAR], ["RESTORE", key("s"), 0, b"\0\1v\x09\0" + bytes(8)],
        *[["SELECT", word % 3], ["MOVE", any_key, word % 3], ["COPY", any_key, any_key, "DB", word % 3, "REPLACE"]]
        * has_databases])


@contextlib.contextmanager
def random_writes(*peers):
    """Each write goes to all peers, of which a cluster's refuse all but one."""
    def write():
        chance, links = random.Random(92), [Link(peer.address) for peer in peers]
        while not stop.wait(0.002):
            commands = [random_write(chance, len(peers) == 1) for _ in range(10)]
            for link in links:
                with contextlib.suppress(OSError):
                    link.ask_all(commands)
    stop, writer = threading.Event(), threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        stop.set()
        writer.join()


def assert_copied(machine, url, sources, target):
    assert_equal(contents(target, times=False), contents(*(peer.link for peer in sources), times=False))
    assert "all equal" in succeed(machine.cli("migrate", "--verify", url))


def calls(link):
    lines = link.ask("INFO", "commandstats").decode().split()[2:]
    return {line.split(":")[0][8:]: int(line.split("calls=")[1].split(",")[0]) for line in lines}


@pytest.mark.long
@pytest.mark.parametrize("name", ["7.4", "valkey"])
def test_random_writes_a_broken_connection_and_a_killed_node_end_equal(machine, name):
    source = Peer(machine, name, "--user", "mover", "on", "nopass", "~*", "+@all")
    cluster = cluster_of(machine, **{"resp.cluster": "forward" if name == "7.4" else "off"})
    fill(source.link, 12000)
    with random_writes(source):
        migration = Migration(machine, "--node", f"{machine.address}:6379,{machine.address}:6380",
                              source.url.replace("//", "//mover:any@"))
        migration.await_text("All keys are copied")
        assert source.link.ask("CLIENT", "KILL", "TYPE", "replica") == 1
        assert source.link.ask("CLIENT", "KILL", "USER", "mover") == 1
        migration.await_text("connecting again")
        cluster.nodes[1].kill()
        migration.await_text("a node of the target has left")
    migration.finish()
    assert b"sync_partial_ok:1" in source.link.ask("INFO", "stats") and not os.path.exists(source.dump)
    assert "all equal" in succeed(machine.cli("-H", "n3", "migrate", "--verify", source.url))
    assert_equal(contents(link_to(machine, 3), times=False), contents(source.link, times=False))


def test_a_restarted_target_and_a_lost_backlog_are_copied_again(machine):
    source = Peer(machine, "8.6", "--repl-backlog-size", 16384)
    node_of(machine, *TWO)
    fill(source.link, 100)
    with random_writes(source):
        migration = Migration(machine, source.url)
        migration.await_text("All keys are copied")
        machine.nodes[1].kill()
        target = node_of(machine, *TWO)
        migration.await_text("has left, joined or restarted, so all keys are copied again")
    wait_for(lambda: target.ask("EXISTS", "sketch"), PATIENCE)
    migration.process.send_signal(signal.SIGSTOP)
    run_all(source.link, [["CLIENT", "KILL", "TYPE", "replica"], ["DEL", "sketch"]])
    run_all(source.link, [["SET", "gap", bytes(99999)]] * 30)
    migration.process.send_signal(signal.SIGCONT)
    migration.await_text("no longer has the changes")
    migration.finish()
    assert_copied(machine, source.url, [source], target)


@pytest.mark.parametrize("options", [(), ("--mirror",)])
def test_a_source_that_restarts_empty_does_not_empty_the_target(machine, options):
    source, target = Peer(machine, "7.4"), node_of(machine)
    fill(source.link, 100)
    copied = contents(source.link)
    migration = Migration(machine, *options, source.url)
    migration.await_text("Safe to switch")
    source.link.ask("DEL", "sketch")
    wait_for(lambda: not target.ask("EXISTS", "sketch"), PATIENCE)
    source.link.ask("SET", "sketch", 1)  # while the key rests, so that it is read after the restart
    source.kill()
    source.start()
    migration.await_text("has restarted")
    assert migration.process.wait(PATIENCE) == 4 and "--mirror" in migration.log()
    target.ask("DEL", "sketch")
    del copied[0, b"sketch"]
    assert_equal(contents(target), copied)


def test_flushes_and_swaps_are_followed(machine):
    source, target = Peer(machine, "7.0", "--repl-diskless-sync", "no"), node_of(machine)
    fill(source.link, 100)
    migration = Migration(machine, source.url)
    migration.await_text("Safe to switch")
    run_all(source.link, [["SELECT", 3], ["FLUSHDB"], ["SET", "after", 1], ["SELECT", 0], ["SWAPDB", 0, 15]])

    def names(link):  # a value cannot be read while its key may vanish
        return [link.ask("SELECT", database) and sorted(link.ask("KEYS", "*")) for database in (15, 3, 0)]
    wait_for(lambda: names(target) == names(source.link), PATIENCE, "the keys after the swap")
    wait_for(lambda: contents(target) == contents(source.link), PATIENCE, "the swap")
    run_all(source.link, [["FLUSHALL"], ["SET", "last", 1]])
    migration.finish()
    assert_copied(machine, source.url, [source], target)


def test_the_last_deletion_is_copied_before_the_end(machine):
    source, target = Peer(machine, "7.4"), node_of(machine)
    source.link.ask("HSET", "h", 1, 1, 2, 2, 3, 3)
    migration = Migration(machine, "--database=0", source.url)  # where a deletion is no write
    migration.await_text("Safe to switch")
    source.link.ask("HDEL", "h", 1)
    wait_for(lambda: target.ask("HLEN", "h") == 2, PATIENCE)
    source.link.ask("HDEL", "h", 2)  # while the key rests
    migration.process.send_signal(signal.SIGINT)
    assert migration.process.wait(PATIENCE) == 0 and target.ask("HKEYS", "h") == [b"3"]


@pytest.mark.long
def test_a_hot_key_is_named_and_read_once_a_second_and_the_source_is_only_read(machine):
    source, target = Peer(machine, "7.4"), node_of(machine)
    migration = Migration(machine, source.url)
    migration.await_text("Safe to switch")
    began = time.monotonic()
    wait_for(lambda: source.link.ask("INCR", "hot") and 'key "hot" never settles' in migration.log(), PATIENCE)
    assert calls(source.link)["dump"] <= time.monotonic() - began + 1 and "Not safe to switch" in migration.log()
    migration.process.send_signal(signal.SIGINT)
    wait_for(lambda: source.link.ask("INCR", "hot") and migration.process.poll() is not None, PATIENCE)
    assert migration.process.returncode == 130 and "still written" in migration.log() and target.ask("GET", "hot")
    assert {it.split("|")[0] for it in calls(source.link)} <= {
        "incr", "client", "ping", "info", "cluster", "replconf", "psync", "scan", "dump", "pexpiretime"}


def member(machine, number):
    return Peer(machine, "7.4", "--cluster-enabled", "yes", "--cluster-announce-ip", machine.address,
                "--bind-source-addr", machine.address, port=7000 + number)


def redis_cluster(machine):
    peers = [member(machine, i) for i in range(3)]
    for i, (peer, first, last) in enumerate(zip(peers, (0, 5000, 11000), (4999, 10999, 16383))):
        run_all(peer.link, [["CLUSTER", "SET-CONFIG-EPOCH", i + 1], ["CLUSTER", "ADDSLOTSRANGE", first, last],
                            ["CLUSTER", "MEET", *peers[0].address]])
    wait_for(lambda: all(b"cluster_state:ok" in peer.link.ask("CLUSTER", "INFO") for peer in peers), PATIENCE)
    return peers


def test_a_redis_cluster_with_a_moving_slot_and_a_flush_of_one_primary(machine):
    peers, target = redis_cluster(machine), node_of(machine)
    old, new = peers[2].link, peers[0].link
    for peer in peers:
        peer.link.ask_all([["SET", f"key{i}", i] for i in range(3000)])
    run_all(old, [["SET", f"{{a}}{i}", i] for i in range(10)])
    slot, ids = old.ask("CLUSTER", "KEYSLOT", "a"), [it.ask("CLUSTER", "MYID") for it in (old, new)]
    run_all(new, [["CLUSTER", "SETSLOT", slot, "IMPORTING", ids[0]]])
    run_all(old, [["CLUSTER", "SETSLOT", slot, "MIGRATING", ids[1]],
                  ["MIGRATE", *peers[0].address, "", 0, 5000, "KEYS", "{a}1", "{a}2"]])
    with random_writes(*peers):
        migration = Migration(machine, peers[1].url)
        migration.await_text("All keys are copied")
        assert target.ask("MGET", "{a}0", "{a}1") == [b"0", b"1"]
        rest = old.ask("CLUSTER", "GETKEYSINSLOT", slot, 99)
        run_all(old, [["MIGRATE", *peers[0].address, "", 0, 5000, "KEYS", *rest]])
        for link in new, old, peers[1].link:
            run_all(link, [["CLUSTER", "SETSLOT", slot, "NODE", ids[1]]])
        run_all(new, [["SET", "{a}0", "moved"]])
        run_all(peers[1].link, [["FLUSHALL"]])
    migration.finish()
    assert 1500 < target.ask("DBSIZE") < 3000
    assert_copied(machine, peers[0].url, peers, target)


def test_a_failover_of_the_source_takes_back_what_it_has_lost(machine):
    peers, replica, target = redis_cluster(machine), member(machine, 3), node_of(machine)
    old = peers[2]
    run_all(old.link, [["SET", "{a}kept", 1]])
    replica.link.ask("CLUSTER", "MEET", *old.address)
    wait_for(lambda: replica.link.ask("CLUSTER", "REPLICATE", old.link.ask("CLUSTER", "MYID")) == "OK", PATIENCE)
    wait_for(lambda: replica.link.ask("DBSIZE") == 1 and b"state:ok" in replica.link.ask("CLUSTER", "INFO"), PATIENCE)
    wait_for(lambda: all(b"slave" in it.link.ask("CLUSTER", "NODES") for it in peers), PATIENCE)
    migration = Migration(machine, old.url)
    run_all(replica.link, [["CONFIG", "SET", "masterauth", "wrong"], ["CLIENT", "KILL", "TYPE", "master"]])
    run_all(old.link, [["SET", "{a}lost", 1]])
    wait_for(lambda: target.ask("EXISTS", "{a}lost"), PATIENCE)
    old.kill()
    run_all(replica.link, [["CLUSTER", "FAILOVER", "TAKEOVER"], ["SET", "{a}new", 1]])
    migration.await_text("all keys are copied again")
    migration.finish()
    assert sorted(target.ask("KEYS", "*")) == [b"{a}kept", b"{a}new"]


@pytest.mark.long
def test_tls_and_users_on_both_sides(machine):
    authority, secret = Authority(machine.dir), f"{machine.dir}/password"
    authority.issue("server", machine.address)
    authority.issue("client")
    with open(os.open(secret, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write("ours")
    source = Peer(machine, "7.4", "--tls-port", 7443, "--tls-cert-file", f"{machine.dir}/server.pem", "--tls-key-file",
                  f"{machine.dir}/server.key", "--tls-ca-cert-file", authority.pem)
    target = node_of(machine, "--resp.password-file", secret, *(f"--{k}={v}" for k, v in authority.settings().items()))
    fill(source.link, 20000)
    run_all(source.link, [["ACL", "SETUSER", "mover", "on", ">p@ss/%", "~*", "+@read", "+info", "+select", "+psync",
                           "+replconf"]])
    url, node = f"rediss://mover:p%40ss%2F%25@{machine.address}:7443", f"rediss://:ours@{machine.address}:6579"
    certificate = ("--cert", f"{machine.dir}/client.pem", "--key", f"{machine.dir}/client.key")
    for arguments, advice in [((url, *certificate), "--ca FILE"), ((url, "--ca", authority.pem), "--cert"),
                              ((url.replace("rediss", "redis"),), "use rediss://"),
                              ((url.replace("%25", ""), "--ca", authority.pem, *certificate), "WRONGPASS"),
                              ((source.url,), "SLIPRING_PASSWORD"), ((url + "/3",), "all databases")]:
        result = machine.cli("migrate", *arguments)
        assert result.returncode != 0 and advice in result.stderr and "p%40" not in result.stderr, result
    facts = json.loads(succeed(machine.cli("migrate", "--finish", "--json", "--node", node, "--ca", authority.pem,
                                           *certificate, url)))
    assert facts["followed"] and target.ask("AUTH", "ours") == "OK"
    assert_equal(contents(target), contents(source.link))


@pytest.mark.long
def test_a_certificate_without_the_hosts_name_needs_an_option_that_spares_the_target(machine):
    authority = Authority(machine.dir)
    authority.issue("server", "cache.test")
    source = Peer(machine, "7.4", "--tls-port", 7443, "--tls-cert-file", f"{machine.dir}/server.pem", "--tls-key-file",
                  f"{machine.dir}/server.key", "--tls-auth-clients", "no")
    target = node_of(machine, *(f"--{k}={v}" for k, v in authority.settings().items()))
    url, ca, sni = f"rediss://{machine.address}:7443", ("--ca", authority.pem), ("--sni", "cache.test")
    for options, advice in (ca, "with --sni"), (sni, "--ca FILE"), ((*ca, "--sni", "other.test"), "does not match"):
        result = machine.cli("migrate", *options, url)
        assert result.returncode == 4 and advice in result.stderr
    for options in (*sni, *ca), ("--insecure",):
        source.link.ask("SET", "by", options[0])
        result = machine.cli("migrate", "--finish", "--mirror", *options, url)
        assert succeed(result) and f"{options[0]}: " in result.stderr and target.ask("GET", "by") == options[0].encode()
        result = machine.cli("migrate", "--verify", *options, "--node", f"rediss://{machine.address}:6579", url)
        assert result.returncode == 4 and "the target, " in result.stderr and "NOT trusted" in result.stderr
    assert "rediss://" in machine.cli("migrate", "--insecure", source.url).stderr


def test_the_source_keeps_its_idle_times_and_settings_and_its_user_is_warned(machine):
    source, target = Peer(machine, "8.8", "--maxmemory-policy", "allkeys-lfu"), node_of(machine)
    fill(source.link, 100)
    run_all(source.link, [["CONFIG", "SET", "min-replicas-to-write", 1, "lfu-log-factor", 0, "lfu-decay-time", 0]])
    before = source.link.ask("OBJECT", "FREQ", "sketch")
    result = machine.cli("migrate", "--finish", source.url)
    assert succeed(result) and "min-replicas-to-write" in result.stderr and "NO-TOUCH" not in result.stderr
    assert source.link.ask("OBJECT", "FREQ", "sketch") == before and calls(source.link)["config|set"] == 1
    assert_copied(machine, source.url, [source], target)
    old = Peer(machine, "7.0", "--maxmemory-policy", "allkeys-lru", port=7001)
    said = machine.cli("migrate", "--dry-run", old.url).stderr
    assert "may evict hot keys" in said and "min-replicas" not in said and "PSYNC" not in said


def test_a_dry_run_needs_no_node_and_says_what_that_of_the_file_says(machine):
    source = Peer(machine, "8.8", "--rename-command", "PSYNC", "")
    fill(source.link, 2000)
    run_all(source.link, [["ARSET", "array", 0, "a"], ["FUNCTION", "LOAD", LIBRARY]])
    live, saved = machine.cli("migrate", "-n", source.url), machine.cli("import", "-n", source.save())
    assert (live.returncode, live.stdout) == (1, saved.stdout) and ", 2 cannot" in live.stdout
    assert live.stderr.endswith(saved.stderr) and "does not allow PSYNC" in live.stderr
    assert succeed(machine.cli("migrate", "-n", "-S", "-d", 3, source.url)).startswith("2 can be stored")


def test_one_database_is_mirrored_while_the_others_are_in_use(machine):
    source, target = Peer(machine, "7.4"), node_of(machine)
    run_all(source.link, [["SELECT", 3], ["SET", "flushed", 1], ["SELECT", 0]])
    run_all(target, [["SET", "own", 1], ["SELECT", 3], ["SET", "stale", 1]])
    migration = Migration(machine, "--mirror", "--database", "3", source.url)
    wait_for(lambda: target.ask("KEYS", "*") == [b"flushed"], PATIENCE)
    run_all(source.link, [["FLUSHALL"], ["SET", "moved", 1], ["MOVE", "moved", 3]])
    assert source.link.ask_all([["SET", "not copied", 1], ["WAIT", 1, 1500]]) == ["OK", 0]
    with random_writes(source):
        migration.finish()
        assert "nobody writes to database 3 of the source" in migration.log()
        assert succeed(machine.cli("migrate", "--verify", "--database", 3, source.url)) == "1 compared, all equal\n"
    assert sorted(contents(target)) == [(0, b"own"), (3, b"moved")]


@pytest.mark.parametrize("name, flags", [("7.4", ("--rename-command", "PSYNC", "")), ("6.2", ()),
                                         ("7.0", ("--user", "default", "on", "nopass", "~*", "+@all", "-@admin"))])
def test_a_source_without_psync_is_copied_once_and_an_old_one_is_followed(machine, name, flags):
    source, target = Peer(machine, name, *flags), node_of(machine)
    fill(source.link, 2000)
    result = machine.cli("migrate", *["--finish"] * (not flags), source.url)
    assert ("does not allow PSYNC" in result.stderr) == ("one copy by SCAN" in succeed(result)) == bool(flags)
    assert_equal(contents(target, counts=name != "6.2"), contents(source.link, counts=name != "6.2"))


def test_a_target_with_keys_needs_an_option_and_verify_names_differences(machine):
    source, target = Peer(machine, "7.4"), node_of(machine)
    run_all(source.link, [["MSET", "same", 1, "value", 1, "expiry", 1, "missing", 1], ["RPUSH", "order", 1, 2]])
    run_all(target, [["SELECT", 9], ["SET", "own", 1], ["SELECT", 0]])
    result = machine.cli("migrate", source.url)
    assert result.returncode == 4 and 'not empty: it has the key "own" of database 9' in result.stderr
    run_all(target, [["MSET", "same", 1, "value", 2], ["SET", "expiry", 1, "EX", 999], ["RPUSH", "order", 2, 1]])
    result = machine.cli("migrate", "--verify", source.url)
    assert result.returncode == 1 and result.stdout.startswith("6 compared, 5 different")
    assert sorted(line.split("key ")[1] for line in result.stderr.splitlines()) == [
        '"expiry" has another expiry', '"missing" is missing on the target', '"order" has another value',
        '"own" of database 9 is only on the target', '"value" has another value']
    migration = Migration(machine, "--overwrite", source.url)
    migration.await_text("Safe to switch")
    succeed(machine.cli("migrate", "--verify", "--overwrite", source.url))
    run_all(source.link, [["FLUSHALL"], ["SET", "new", 1]])
    assert migration.process.wait(PATIENCE) == 4 and "was flushed" in migration.log() and len(contents(target)) >= 6
    succeed(machine.cli("migrate", "--mirror", "--finish", source.url))
    assert_copied(machine, source.url, [source], target)
    assert "are the same" in machine.cli("migrate", f"redis://{machine.address}").stderr
    assert "is no Slipring" in machine.cli("migrate", "--node", source.url, f"redis://{machine.address}").stderr


def test_a_refusal_is_not_taken_for_an_empty_database_or_a_single_server(machine):
    peers, users = redis_cluster(machine), f"{machine.dir}/users"
    with open(os.open(users, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write("user default on nopass ~* +@all\nuser narrow on >x ~* +@all -select\n")
    target = node_of(machine, "--aclfile", users)
    for rule, needed in ("-cluster", "CLUSTER SLOTS is needed"), ("-info", "INFO is needed"):
        run_all(peers[0].link, [["ACL", "SETUSER", "mover", "on", ">x", "~*", "+@all", "-cluster", rule]])
        result = machine.cli("migrate", "--finish", peers[0].url.replace("//", "//mover:x@"))
        assert result.returncode == 4 and needed in result.stderr
    run_all(target, [["SELECT", 1], ["SET", "hidden", 1]])
    result = machine.cli("export", "--rdb", "--node", f"narrow:x@{machine.address}", f"{machine.dir}/out.rdb")
    assert result.returncode == 4 and "database 1: NOPERM" in result.stderr


def test_a_second_number_for_database_0_neither_doubles_nor_deletes_keys(machine):
    source, target = Peer(machine, "7.4"), node_of(machine, "--resp.database", 3)
    target.ask("SET", "once", 1)
    assert succeed(machine.cli("export", "--rdb", f"{machine.dir}/out.rdb")).startswith("1 exported")
    result = machine.cli("migrate", "--mirror", "--finish", source.url)
    assert result.returncode == 4 and "resp.database" in result.stderr and target.ask("GET", "once") == b"1"


def test_an_unsupported_key_stops_it_and_so_does_a_full_target(machine):
    source, target = Peer(machine, "7.4", "--databases", 20), node_of(machine, "--memory", "16M")
    run_all(source.link, [["SELECT", 17], ["SET", "far", 1], ["SELECT", 0], ["MSET", "", 1, "near", 1]])
    result = machine.cli("migrate", source.url)
    assert result.returncode == 4 and "cannot be stored" in result.stderr
    target.ask("MSET", "near", "copied", "deleted since", 1)
    result = machine.cli("migrate", *result.stderr.split("repeat with")[1].split(), "--finish", source.url)
    assert "all its keys, except for what was left out" in result.stdout
    assert ", 1 key left out" in succeed(result) and 'key "far" of database 17 is left out' in result.stderr
    assert sorted(target.ask("KEYS", "*")) == [b"", b"near"]
    run_all(source.link, [["SET", i, bytes(1000)] for i in range(30000)])
    result = machine.cli("migrate", "--mirror", "--skip-unsupported", "--finish", source.url)
    assert result.returncode == 4 and "has evicted keys" in result.stderr and "Safe" not in result.stdout
