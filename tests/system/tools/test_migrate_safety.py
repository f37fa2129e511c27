"""slipring migrate says "Safe to switch" only when it is true: replicas, failovers, scripts, functions, the audit."""
import contextlib
import json
import os
import random
import signal
import socket
import threading
import time

import pytest

from authority import PATIENCE
from large_strings import Link
from rack import wait_for
from redis_peers import FAR, Peer, assert_equal, contents, fill, run_all
from test_large_strings import link_to
from test_migrate import LIBRARY, Migration, calls, random_write
from test_rdb import cluster_of, node_of, succeed

SAFE = "Safe to switch"
BEYOND_QUIET = 4  # seconds after which a source without writes would be called safe


def server(machine, port, *flags, name="7.4"):
    return Peer(machine, name, "--replica-announce-ip", machine.address, "--repl-ping-replica-period", 1, *flags,
                port=port)


def await_link(replica):
    wait_for(lambda: b"link_status:down" not in replica.link.ask("INFO", "replication"), PATIENCE, "the replica")


def pair(machine, *flags, name="7.4"):
    primary = server(machine, 7000, *flags, name=name)
    primary.link.ask("SET", "first", 1)
    replica = server(machine, 7001, "--replicaof", *primary.address, *flags, name=name)
    await_link(replica)
    return primary, replica


def sentinel_of(machine, primary, name="7.4", quorum=1):
    return Peer(machine, name, "--sentinel", port=7002,
                config=f"sentinel monitor main {machine.address} {primary.address[1]} {quorum}\n"
                       "sentinel down-after-milliseconds main 5000\nsentinel failover-timeout main 10000\n")


def named_port(link):
    return int(link.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main")[1])


def fail_over(sentinel):
    def has_switched():
        return named_port(sentinel.link) != former or not sentinel.link.ask("SENTINEL", "FAILOVER", "main")
    former = named_port(sentinel.link)
    wait_for(has_switched, PATIENCE, "the failover")


def cut_off(replica):
    run_all(replica.link, [["CONFIG", "SET", "masterauth", "wrong"], ["CLIENT", "KILL", "TYPE", "master"]])


def reconnect(replica):
    run_all(replica.link, [["CONFIG", "SET", "masterauth", ""]])


@contextlib.contextmanager
def frozen(process):
    process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def repeating(action):
    def repeat():
        while not stop.wait(0.01):
            action()
    stop, thread = threading.Event(), threading.Thread(target=repeat)
    thread.start()
    try:
        yield
        assert thread.is_alive()
    finally:
        stop.set()
        thread.join()


@contextlib.contextmanager
def copied_under_writes(machine, written, *arguments, write=("INCR", "orders")):
    """The source is written until the block ends."""
    link = Link(written.address)
    with repeating(lambda: link.ask(*write)):
        migration = Migration(machine, "--finish", *arguments)
        migration.await_text("All keys are copied")
        yield migration


def assert_withheld(migration, reason):
    migration.await_text(reason)
    time.sleep(BEYOND_QUIET)
    assert SAFE not in migration.log() and migration.process.poll() != 0, migration.log()


def assert_refused(migration, reason):
    assert migration.process.wait(PATIENCE) == 4, migration.log()
    assert reason in migration.log() and SAFE not in migration.log(), migration.log()


def assert_ends_equal(migration, primary, target, **detail):
    assert migration.process.wait(PATIENCE) == 0 and SAFE in migration.log(), migration.log()
    assert_equal(contents(target, times=False, **detail), contents(primary.link, times=False, **detail))


# --- the quiet time -------------------------------------------------------------------------------------------------

def test_the_quiet_time_counts_from_the_start(machine):
    source, target = server(machine, 7000), node_of(machine)
    began = time.monotonic()
    source.link.ask("SET", "order", 1)
    assert_ends_equal(Migration(machine, "--finish", source.url), source, target)
    assert time.monotonic() - began > 2


@pytest.mark.long
def test_a_clients_deletions_are_writes_and_expiries_are_not(machine):
    source, target, keys = server(machine, 7000), node_of(machine), iter(range(20000))
    run_all(source.link, [it for i in range(20000) for it in (
        ["SET", i, 1], ["SET", f"s{i}", 1, "PX", 9 + 5 * i], ["HSET", "h", i, 1],
        ["HPEXPIRE", "h", 9 + 5 * i, "FIELDS", 1, i])])
    with repeating(lambda: source.link.ask("GETDEL", next(keys))):
        migration = Migration(machine, "--finish", source.url)
        assert_withheld(migration, "All keys are copied")
    assert migration.process.wait(PATIENCE) == 0 and source.link.ask("EXISTS", "s19999"), migration.log()
    assert target.ask("EXISTS", *range(20000)) == len(list(keys)) and "taken for expiry" not in migration.log()
    assert "taken for expiry" in machine.cli("migrate", "--finish", "--mirror", "--database=0", source.url).stderr


@pytest.mark.long
def test_a_large_key_does_not_rest_once_the_source_is_quiet(machine):
    source, target = server(machine, 7000), node_of(machine)
    members = [b"%0100d" % random.Random(i).getrandbits(300) for i in range(100000)]
    with copied_under_writes(machine, source, source.url) as migration:
        run_all(source.link, [["RPUSH", "large", *members]])
        while not target.ask("EXISTS", "large"):
            assert migration.process.poll() is None
        with frozen(migration.process):  # the copy seems to take so long that the rest would exceed all patience
            time.sleep(PATIENCE / 8)
        source.link.ask("RPUSH", "large", "last")
    assert_ends_equal(migration, source, target)


# --- replicas -------------------------------------------------------------------------------------------------------

@pytest.mark.parametrize("is_lost_at_start", [False, pytest.param(True, marks=pytest.mark.long)])
def test_a_replica_without_its_primary_is_waited_for(machine, is_lost_at_start):
    (primary, replica), target = pair(machine), node_of(machine)
    if is_lost_at_start:
        cut_off(replica)
        migration = Migration(machine, "--finish", replica.url)
    else:
        with copied_under_writes(machine, primary, replica.url) as migration:
            cut_off(replica)
    primary.link.ask("SET", "unseen", 1)
    reason = f"no contact with its primary, {machine.address}:7000"
    assert_withheld(migration, reason)
    result = machine.cli("migrate", "--verify", replica.url)
    assert result.returncode == 4 and reason in result.stderr and not result.stdout
    reconnect(replica)
    assert_ends_equal(migration, primary, target)
    assert "all equal" in succeed(machine.cli("migrate", "--verify", replica.url))


@pytest.mark.long
def test_a_link_that_is_up_but_silent_proves_nothing(machine):
    (primary, replica), target = pair(machine), node_of(machine)
    with frozen(primary.process):
        migration = Migration(machine, "--finish", replica.url)
        migration.await_text("All keys are copied")
        verification = Migration(machine, "--verify", replica.url)
        assert_withheld(migration, "is a replica of")
        assert b"link_status:up" in replica.link.ask("INFO") and "all equal" not in verification.log()
    assert_ends_equal(migration, primary, target)


def test_a_stale_replica_without_psync_is_not_copied(machine):
    (_, replica), target = pair(machine), node_of(machine)
    cut_off(replica)
    run_all(replica.link, [["ACL", "SETUSER", "default", "-psync"]])
    assert_refused(Migration(machine, replica.url), "no contact with its primary")
    assert target.ask("DBSIZE") == 0


def test_a_replica_that_is_detached_stops_the_migration(machine):
    (primary, replica), _ = pair(machine), node_of(machine)
    with copied_under_writes(machine, primary, replica.url) as migration:
        replica.link.ask("REPLICAOF", "NO", "ONE")
        assert_refused(migration, "is no longer a replica")


@pytest.mark.long
def test_a_primary_that_restarts_empty_does_not_empty_the_target_through_its_replica(machine):
    (primary, replica), target = pair(machine), node_of(machine)
    migration = Migration(machine, replica.url)
    migration.await_text(SAFE)
    primary.kill()
    primary.start()
    assert migration.process.wait(PATIENCE) == 4 and "may have lost keys" in migration.log()
    assert target.ask("GET", "first") == b"1"


@pytest.mark.long
@pytest.mark.parametrize("password", ["", "secret"])
def test_a_promoted_replica_takes_safety_back_until_it_is_stopped(machine, password):
    (primary, replica), _ = pair(machine), node_of(machine)
    for peer in primary, replica:
        peer.link.ask("CONFIG", "SET", "requirepass", password)
    migration = Migration(machine, primary.url.replace("//", f"//:{password}@"))
    migration.await_text(SAFE)
    replica.link.ask("REPLICAOF", "NO", "ONE")
    migration.await_text(f"Not safe to switch: the replica {machine.address}:7001 has left")
    time.sleep(BEYOND_QUIET)
    assert migration.log().count(SAFE) == 1 and "auth" not in calls(replica.link)
    replica.kill()
    migration.await_text(SAFE, 2)
    assert "cannot be asked whether it was promoted" in migration.log()


# --- Sentinel -------------------------------------------------------------------------------------------------------

@pytest.mark.long
@pytest.mark.parametrize("is_before_start", [False, True])
def test_a_primary_that_a_sentinel_has_replaced_is_not_safe(machine, is_before_start):
    (old, new), target = pair(machine), node_of(machine)
    sentinel = sentinel_of(machine, old)
    if is_before_start:
        fail_over(sentinel)
        migration = Migration(machine, "--finish", old.url)
    else:
        with copied_under_writes(machine, old, old.url) as migration:
            fail_over(sentinel)
    new.link = Link(new.address)  # the Sentinel has closed the former one
    with repeating(lambda: new.link.ask("INCR", "new orders")):
        assert_withheld(migration, f"{machine.address}:7001")
    assert target.ask("GET", "first")


@pytest.mark.parametrize("name", ["valkey", pytest.param("6.2", marks=pytest.mark.long)])
def test_a_sentinel_as_the_source_is_followed_and_a_forged_greeting_is_not(machine, name):
    (old, new), target = pair(machine, name=name), node_of(machine)
    sentinel = sentinel_of(machine, old, name)
    with copied_under_writes(machine, old, sentinel.url) as migration:
        fail_over(sentinel)
        old.link.ask("SET", "lost", 1)
        new.link = Link(new.address)
        run_all(new.link, [["SET", "new", 1]])
    link, greeting = Link(new.address), f"{machine.address},7008,{'a' * 40},9,other,{machine.address},7009,9"
    with repeating(lambda: link.ask("PUBLISH", "__sentinel__:hello", greeting)):
        assert_ends_equal(migration, new, target, counts=False)
    assert f"names {machine.address}:7001 as the primary" in migration.log() and ":7009" not in migration.log()
    assert "all equal" in succeed(machine.cli("migrate", "--verify", sentinel.url))


@pytest.mark.long
def test_a_forged_greeting_only_delays_the_switch(machine):
    source, target = server(machine, 7000), node_of(machine)
    with socket.create_server((machine.address, 7009)) as named:
        with copied_under_writes(machine, source, source.url) as migration:
            for host in machine.address, "\x1b[2J", "x" * 999, ",,":
                source.link.ask("PUBLISH", "__sentinel__:hello", f"h,1,id,9,main,{host},7009,9")
        assert_ends_equal(migration, source, target)
        assert f"greeting names {machine.address}:7009" in migration.log() and "\x1b" not in migration.log()
        named.setblocking(False)
        pytest.raises(BlockingIOError, named.accept)


@pytest.mark.long
def test_sentinels_may_know_the_source_by_another_address_but_not_by_two(machine):
    def greet():
        for link in links:
            link.ask("PUBLISH", "__sentinel__:hello", "h,1,id,9,main,inside.test,6379,9")
    tunnelled, replaced, _ = server(machine, 7000), server(machine, 7001), node_of(machine)
    links, first = [Link(it.address) for it in (tunnelled, replaced)], f"h,1,id,8,main,{machine.address},7001,8"
    with copied_under_writes(machine, replaced, "--database=0", replaced.url) as doubting:
        replaced.link.ask("PUBLISH", "__sentinel__:hello", first)
        greet()
    with repeating(greet):
        result = machine.cli("migrate", "--finish", "--database=1", tunnelled.url)
        assert SAFE in succeed(result) and "inside.test:6379 is taken for another address" in result.stderr
        assert_withheld(doubting, "names inside.test:6379")


@pytest.mark.long
@pytest.mark.parametrize("is_source, reason", [(False, "no longer greet"), (True, "Not safe to switch: the Sentinel")])
def test_a_silent_sentinel_may_have_chosen_another_primary(machine, is_source, reason):
    primary, target = server(machine, 7000), node_of(machine)
    sentinel = sentinel_of(machine, primary)
    with copied_under_writes(machine, primary, (sentinel if is_source else primary).url) as migration:
        greeted = calls(primary.link).get("publish", 0)
        wait_for(lambda: calls(primary.link).get("publish", 0) > greeted, PATIENCE)
        sentinel.kill()
    assert_withheld(migration, reason)
    sentinel.start()
    assert_ends_equal(migration, primary, target)


def test_a_sentinel_needs_its_quorum_and_may_have_other_primaries_and_another_password(machine, monkeypatch):
    def dry_run(*options):
        return machine.cli("migrate", "--dry-run", *options, sentinel.url.replace("//", "//mover:x@"))
    primary = server(machine, 7000, "--user", "mover", "on", ">x", "~*", "+@all")
    sentinel = sentinel_of(machine, primary, quorum=2)
    wait_for(lambda: "NOQUORUM" in dry_run().stderr, PATIENCE)
    run_all(sentinel.link, [["SENTINEL", "SET", "main", "quorum", 1], ["ACL", "SETUSER", "default", ">own"],
                            ["SENTINEL", "MONITOR", "other", machine.address, 7005, 1]])
    assert "WRONGPASS" in dry_run().stderr
    monkeypatch.setenv("SLIPRING_SENTINEL_PASSWORD", "own")
    for result in dry_run(), dry_run("--sentinel-master", "mian"):
        assert result.returncode == 2 and all(it in result.stderr for it in ("--sentinel-master", "main", "other"))
    primary.link.ask("SET", "k", 1)
    assert succeed(dry_run("--sentinel-master", "main")).startswith("1 can be stored")


# --- what the stream does not name ----------------------------------------------------------------------------------

@pytest.mark.long
def test_scripts_that_are_replicated_as_text_cause_a_second_copy(machine):
    source, target = server(machine, 7000, "--lua-replicate-commands", "no", name="6.2"), node_of(machine)
    script = ("EVAL", "local n = redis.call('incr', KEYS[1]) redis.call('set', n, 1) redis.call('del', n - 9)", 1, "id")
    with copied_under_writes(machine, source, source.url, write=script) as migration:
        migration.await_text("replicates scripts as text")
        assert_refused(Migration(machine, "--overwrite", "--database=5", source.url), "lua-replicate-commands")
    assert_ends_equal(migration, source, target, counts=False)
    assert migration.log().count("so all keys are copied again") == 1


def test_functions_stop_it_also_if_they_come_later_or_cannot_be_listed(machine):
    source, target = server(machine, 7000), node_of(machine)
    with copied_under_writes(machine, source, source.url) as migration:
        run_all(source.link, [["FUNCTION", "LOAD", LIBRARY]])
    assert_refused(migration, 'the library "billing" cannot be stored')
    assert 'lacks the library "billing"' in machine.cli("migrate", "--verify", source.url).stderr
    run_all(source.link, [["ACL", "SETUSER", "default", "-function"]])
    target.ask("FLUSHALL")
    assert_refused(Migration(machine, source.url), "libraries: 1; FUNCTION LIST is denied")
    migration = Migration(machine, "--finish", "--skip-unsupported", source.url)
    assert_ends_equal(migration, source, target)
    assert "functions left out" in migration.log()


# --- the audit ------------------------------------------------------------------------------------------------------

@pytest.mark.parametrize("count, damage, options, finding", [
    (20000, ["DEL", "key7"], (), '"key7" is missing on the target'),
    *(pytest.param(*it, marks=pytest.mark.long) for it in [
        (120000, ["DEL", "key7"], (), '"key7" is missing on the target'),
        (120000, ["SET", "more", 1], (), '"more" is only on the target'),
        (20000, ["RENAME", "key7", "other"], (), '"other" is only on the target'),
        (20000, ["RENAME", "key7", "own"], ("--overwrite",), '"key7" is missing on the target'),
        (500, ["APPEND", "key7", 1], (), '"key7" has another value'),
        (500, ["PEXPIREAT", "key7", FAR], (), '"key7" has another expiry')])])
def test_a_difference_that_no_command_explains_is_found(machine, count, damage, options, finding):
    source, target = server(machine, 7000), node_of(machine)
    run_all(source.link, [["SET", f"key{i}", i] for i in range(count)])
    with copied_under_writes(machine, source, *options, source.url) as migration:
        run_all(target, [damage])
    assert_refused(migration, finding)


@pytest.mark.long
@pytest.mark.parametrize("mode", ["forward", "redirect", "off"])
def test_a_large_cache_with_expiry_and_skipped_keys_needs_only_counts_and_a_sample(machine, mode):
    source, _ = server(machine, 7000), cluster_of(machine, **{"resp.cluster": mode, "workers": 2})
    fill(source.link, 100)
    run_all(source.link, [["SET", "", 1], ["SELECT", 3], ["SET", "distant", 1, "PXAT", 1 << 62], ["SELECT", 0],
                          *(["SET", i, i, "PX", 1 + 50 * i] for i in range(120000))])
    result = machine.cli("-H", "n2", "migrate", "--finish", "--skip-unsupported", "--json", source.url, timeout=300)
    assert 500 < json.loads(succeed(result))["sampled"] < 1100 and "numbers of keys" not in result.stderr
    assert sum(link_to(machine, n).ask("GET", 119999) == b"119999" for n in (1, 2, 3)) > 0


@pytest.mark.long
def test_one_copy_under_writes_fails(machine):
    source, _ = server(machine, 7000, "--rename-command", "PSYNC", ""), node_of(machine)
    with repeating(lambda: source.link.ask("INCR", "orders")):
        for options in (), ("--finish",):
            result = machine.cli("migrate", "--mirror", *options, source.url)
            assert result.returncode == 4 and "keys have changed during the copy" in result.stderr
            assert SAFE not in result.stdout


@pytest.mark.long
def test_users_with_few_rights_reach_safety_and_learn_what_was_denied(machine):
    source, users = server(machine, 7000), f"{machine.dir}/users"
    with open(os.open(users, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write("user default on nopass ~* +@all\nuser writer on >x ~* +@all -@read +scan\n")
    target, url = node_of(machine, "--aclfile", users), source.url.replace("//", "//mover:x@")
    fill(source.link, 100)
    run_all(source.link, [
        "ACL SETUSER mover on >x ~* +@read +info +select +psync +replconf +command|getkeys".split()])
    migration = Migration(machine, "--finish", url)
    assert_ends_equal(migration, source, target)
    assert "refuses CLIENT NO-TOUCH" in migration.log() and "denied" not in migration.log()
    migration = Migration(machine, "--finish", "--mirror", "--node", f"writer:x@{machine.address}", url)
    assert_ends_equal(migration, source, target)
    assert all(it in migration.log() for it in ("denied: a sample of the values", "DBSIZE", "A check was denied"))


# --- random faults --------------------------------------------------------------------------------------------------

class Deployment:
    """Two servers and a Sentinel, an application that writes until it reads "safe", and an operator who begins again
    after each refusal."""

    def __init__(self, machine, chance, source):
        self.machine, self.chance, self.writes = machine, chance, random.Random(chance.random())
        name = chance.choice(["7.4", "8.8", "valkey"])
        self.servers = pair(machine, "--repl-backlog-size", 16384, name=name)
        fill(self.servers[0].link, 100)
        self.sentinel = sentinel_of(machine, self.servers[0], name)
        self.url = dict(zip(("primary", "replica", "sentinel"), (*self.servers, self.sentinel)))[source].url
        self.guide, self.migration = Link(self.sentinel.address), None
        self.keep_migrating()

    def keep_migrating(self):
        """Returns whether the migration has ended with success."""
        if self.migration is None or self.migration.process.poll() in (3, 4):
            self.migration = Migration(self.machine, "--finish", "--mirror", self.url)
        assert self.migration.process.poll() in (None, 0, 3, 4), self.migration.log()
        return self.migration.process.poll() == 0

    def write(self):
        with contextlib.suppress(OSError), contextlib.closing(
                Link((self.machine.address, named_port(self.guide)))) as link:
            if link.ask("PING") and SAFE not in self.migration.log():
                link.ask_all([random_write(self.writes, True) for _ in range(10)])

    def roles(self):
        """A Sentinel closes the connections of a server that it reconfigures."""
        for peer in self.servers:
            peer.link = Link(peer.address)
        return self.servers[::1 if named_port(self.sentinel.link) == 7000 else -1]

    def suffer(self, fault):
        primary, replica = self.roles()
        if fault == "failover":
            fail_over(self.sentinel)
        elif fault == "flush":
            primary.link.ask(*self.chance.choice([["FLUSHDB"], ["FLUSHALL"], ["SWAPDB", 0, 1]]))
        elif fault == "lost link":
            cut_off(replica)
            time.sleep(self.chance.uniform(3, 5))
            self.roles()
            reconnect(replica)
        elif fault == "freeze":
            with frozen(self.chance.choice(self.servers).process):
                time.sleep(self.chance.uniform(2, 4))
        elif fault == "restart":
            replica.kill()
            replica.start()
        else:
            with frozen(self.migration.process):
                for peer in self.servers:
                    peer.link.ask_all([["CLIENT", "KILL", "TYPE", it] for it in ("replica", "normal")])
                time.sleep(self.chance.choice([0, 2]))


@pytest.mark.long
@pytest.mark.parametrize("source", ["primary", "replica", "sentinel"])
def test_safe_means_equal_under_random_writes_and_faults(machine, source):
    chance, target = random.Random(os.environ["TEST_SEED"] + source), node_of(machine)
    deployment = Deployment(machine, chance, source)
    with repeating(deployment.write):
        for fault in chance.sample(["failover", "flush", "lost link", "freeze", "restart", "broken connections"], 5):
            time.sleep(chance.uniform(0.5, 4))
            if deployment.keep_migrating() or SAFE in deployment.migration.log():
                break
            print(fault)
            with contextlib.suppress(ConnectionError):
                deployment.suffer(fault)
        time.sleep(chance.uniform(0.5, 4))
    with contextlib.suppress(AssertionError):
        wait_for(deployment.keep_migrating, 2 * PATIENCE)
    assert deployment.keep_migrating(), deployment.migration.log()
    assert_ends_equal(deployment.migration, deployment.roles()[0], target)
