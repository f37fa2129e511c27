"""Three nodes, and Valkey with two replicas and three Sentinels, go through the same failures.

Clients must see the same at both, apart from the differences that are listed here with their reasons. Machines are
named by their parts in the story: A is the first master, B its successor, and C the third one.
"""
import contextlib
import os
import re
import select
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import local
from beside_valkey import VALKEY
from rack import wait_for
from test_cluster_persistence import ALL, PATIENCE
from test_sentinel import DATA, SENTINEL, Sentinels
from users import Error, Link, pairs


def listed(reasons):
    return {name for names in reasons.values() for name in names.split()}


REFUSED_COMMANDS = listed({
    "the nodes' settings configure Sentinel":
        "sentinel|config sentinel|flushconfig sentinel|monitor sentinel|remove sentinel|set",
    "the cluster keeps its members, and a removed node is forgotten without an order": "sentinel|reset",
    "they are Sentinels' own protocol, or test it":
        "publish sentinel|debug sentinel|info-cache sentinel|is-master-down-by-addr sentinel|is-primary-down-by-addr "
        "sentinel|simulate-failure",
    "the port is open, and they would reach the users, the clients or the process of the Redis port":
        "acl|cat acl|deluser acl|dryrun acl|genpass acl|getuser acl|list acl|load acl|log acl|save acl|setuser "
        "acl|users client|kill client|list client|pause client|unblock client|unpause shutdown",
    "they would describe the commands of the Redis port":
        "acl|help client|help command command|count command|docs command|getkeys command|getkeysandflags command|help "
        "command|info command|list"})
MISSING_FIELDS = listed({
    "no Sentinel polls the nodes":
        "link-pending-commands link-refcount last-ping-sent last-ok-ping-reply last-ping-reply info-refresh "
        "role-reported-time last-hello-message",
    "there are no such settings": "down-after-milliseconds failover-timeout parallel-syncs",
    "no Sentinel is elected to lead a failover": "voted-leader voted-leader-epoch"})
MISSING_INFO = listed({
    "no replica follows a byte stream with a backlog":
        "master_replid master_replid2 second_repl_offset repl_backlog_active repl_backlog_size "
        "repl_backlog_first_byte_offset repl_backlog_histlen replicas_waiting_psync replicas_repl_buffer_size "
        "replicas_repl_buffer_peak",
    "the Redis port has no FAILOVER command": "master_failover_state",
    "only Valkey has it": "type"})
OTHER_VALUES = listed({
    "a replica forwards writes": "slave_read_only",
    "older versions of go-redis connect to a Sentinel's name, so that is its address": "sentinel.name"})
OTHER_VALUES_WHILE_DOWN = listed({
    "Valkey shows what the replica reported last, if anything": "runid master-link-status master-host master-port"})
MISSING_EVENTS = listed({
    "one table decides a failover, so it has no steps":
        "+new-epoch +try-failover +vote-for-leader +elected-leader +failover-state-select-slave +selected-slave "
        "+failover-state-send-slaveof-noone +failover-state-wait-promotion +promoted-slave "
        "+failover-state-reconf-slaves +slave-reconf-sent +slave-reconf-inprog +slave-reconf-done +failover-end "
        "+config-update-from -failover-abort-not-elected +odown -odown",
    "a node knows its role from its start": "+reboot +convert-to-slave +role-change -role-change +fix-slave-config",
    "clients would wait for seconds, while the failover takes less than one": "+sdown:master -sdown:master"})

ARGUMENTS = {"auth": ["default", "any"], "client|caching": ["yes"], "client|no-evict": ["on"], "client|reply": ["on"],
             "client|setinfo": ["lib-name", "test"], "client|setname": ["test"], "client|tracking": ["on", "optin"],
             "psubscribe": ["*"], "subscribe": ["+switch-master"],
             **{f"sentinel|{name}": ["mymaster"] for name in (
                 "ckquorum", "get-master-addr-by-name", "get-primary-addr-by-name", "master", "primary", "replicas",
                 "sentinels", "slaves")},
             "sentinel|failover": ["unknown"]}
# Only their types can be compared. Entries are compared by their fields.
VARYING_REPLIES = {"client|id", "client|info", "hello", "info", "sentinel|ckquorum", "sentinel|failover",
                   "sentinel|help", "sentinel|master", "sentinel|masters", "sentinel|myid", "sentinel|primaries",
                   "sentinel|primary", "sentinel|replicas", "sentinel|sentinels", "sentinel|slaves"}
VARYING_NUMBERS = re.compile(r".*(offset|-time|epoch|seconds_ago)$|lag")


class Valkeys:
    def __init__(self, machine, stack):
        self.machine, self.stack, self.processes = machine, stack, {}
        for n in ALL:
            os.mkdir(f"{machine.dir}/{n}")
            with open(f"{machine.dir}/{n}/server.conf", "w") as file:
                file.write(f"replicaof {machine.address} {DATA}\n" * (n > 1) + "repl-diskless-sync-delay 0\n"
                           f"replica-announce-ip {machine.address}\n")
            with open(f"{machine.dir}/{n}/sentinel.conf", "w") as file:
                file.write(f"sentinel monitor mymaster {machine.address} {DATA} 2\n"
                           f"sentinel announce-ip {machine.address}\nsentinel down-after-milliseconds mymaster 2000\n"
                           "sentinel failover-timeout mymaster 5000\n")
            self.start(n)

    def start(self, n):
        folder = f"{self.machine.dir}/{n}"
        self.processes[n] = [self.stack.enter_context(subprocess.Popen(
            [VALKEY, f"{folder}/{name}.conf", *options, "--port", str(port + n - 1), "--bind", self.machine.address,
             "--dir", folder, "--logfile", f"{name}.log", "--protected-mode", "no"]))
            for name, port, options in (("server", DATA, ()), ("sentinel", SENTINEL, ("--sentinel",)))]
        self.stack.callback(self.kill, n)

    def kill(self, n):
        for process in self.processes[n]:
            process.kill()
            process.wait()


class Nodes(Sentinels):
    def kill(self, n):
        self.nodes[n].kill()


class Story:
    """Collects in `seen` what clients can observe."""

    def __init__(self, machines):
        self.machines, self.host, self.seen, self.parts = machines, machines.machine.address, {}, {}

    def link(self, n, port=SENTINEL):
        return Link((self.host, port + n - 1))

    def ask(self, n, port, *words):
        with (link := self.link(n, port)).socket, link.file:
            return link.ask(*words)

    def master(self, n):
        return int(self.ask(n, SENTINEL, "SENTINEL", "get-master-addr-by-name", "mymaster")[1]) - DATA + 1

    def entries(self, n, kind):
        reply = self.ask(n, SENTINEL, "SENTINEL", kind, "mymaster")
        # This flag is another Sentinel's opinion in an election, and Valkey may keep it afterwards.
        return {int(entry["port"]) % 20000 - DATA + 1: entry | {"flags": entry["flags"].replace(",master_down", "")}
                for entry in map(pairs, [reply] if kind == "master" else reply)}

    def is_settled(self, running):
        master = self.master(running[0])
        for n in running:
            for kind, absent in ("replicas", master), ("sentinels", n):
                role, entries = kind[:-1].replace("replica", "slave"), self.entries(n, kind)
                if {other: entry["flags"] for other, entry in entries.items()} != {
                        other: role if other in running else f"s_down,{role},disconnected"
                        for other in ALL if other != absent}:
                    return False
                if any(entry.get("master-link-status", "ok") != "ok" or not entry["runid"] or
                       int(entry.get("master-port", DATA + master - 1)) != DATA + master - 1
                       for other, entry in entries.items() if other in running):
                    return False
        masters = [self.entries(n, "master")[master] for n in running]
        return (master in running and all(entry["flags"] == "master" and entry["runid"] for entry in masters)
                and self.ask(master, DATA, "INFO", "replication").count("state=online") == len(running) - 1)

    def settle(self, *running):
        def check():
            with contextlib.suppress(ConnectionError, KeyError):
                return self.is_settled(running)
        wait_for(check, PATIENCE, "agreement")

    def observe(self, moment, witness, running):
        for kind in "master", "replicas", "sentinels":
            for n, entry in self.entries(witness, kind).items():
                self.seen[moment, "entry", kind.removesuffix("s"), n] = entry
        for n in running:
            self.observe_server(moment, n)
        self.seen[moment, "reply", "ckquorum", witness] = self.ask(
            witness, SENTINEL, "SENTINEL", "ckquorum", "mymaster").split(".")[0]

    def observe_server(self, moment, n):
        lines = dict(line.split(":", 1) for line in self.ask(n, DATA, "INFO", "replication").split() if ":" in line)
        for name in [name for name in lines if re.fullmatch(r"slave\d", name)]:
            row = dict(part.split("=") for part in lines.pop(name).split(","))
            self.seen[moment, "info", "slave", int(row["port"]) - DATA + 1] = row
        self.seen[moment, "info", "server", n] = lines
        role = self.ask(n, DATA, "ROLE")
        self.seen[moment, "reply", "role", n] = " ".join(map(str, role[:4])) if role[0] == "slave" else {
            f"{role[0]} of {host} {port}" for host, port, _ in [*role[2], (self.host, "", 0)]}

    @contextlib.contextmanager
    def watching(self, moment, witness, running):
        """The events at one Sentinel, and the fate of an idle client and of a subscriber at each running server."""
        listener, held = self.link(witness), {n: (self.link(n, DATA), self.link(n, DATA)) for n in running}
        listener.ask("PSUBSCRIBE", "*")
        for idle, subscriber in held.values():
            assert idle.ask("CLIENT", "SETNAME", moment) == "OK" and subscriber.ask("SUBSCRIBE", moment)[2] == 1
        yield
        time.sleep(1)  # the events of a handover come last
        listener.send(["PING"])
        self.seen[moment, "events", "", witness] = {" ".join(message[2:]) for message in iter(listener.read,
                                                                                              ["pong", ""])}
        for n, links in held.items():
            self.seen[moment, "closed", "", n] = [bool(select.select([link.socket], [], [], 0.2)[0]) for link in links]
        master = self.master(witness)
        self.seen[moment, "reply", "clients of the master", 0] = self.ask(master, DATA, "CLIENT", "LIST").count(
            f" name={moment} ")
        for _, subscriber in held.values():
            if not select.select([subscriber.socket], [], [], 0)[0] and subscriber is not held[master][1]:
                subscriber.ask("UNSUBSCRIBE")  # a node counts the subscribers of the whole cluster
        self.seen[moment, "reply", "subscribers", 0] = self.ask(master, DATA, "PUBSUB", "NUMSUB", moment)[1]

    def try_commands(self, names):
        for name in sorted(names - {"acl", "client", "sentinel"}):
            link = self.link(1)
            if name == "client|caching":
                link.ask("CLIENT", "TRACKING", *ARGUMENTS["client|tracking"])
            self.seen["start", "command", name, 0] = link.ask(*name.split("|"), *ARGUMENTS.get(name, ()))

    def run(self, commands):
        self.settle(*ALL)
        self.try_commands(commands)
        first = self.master(1)
        others = [n for n in ALL if n != first]
        self.observe("start", first, ALL)
        with self.watching("kill", others[0], others):
            self.machines.kill(first)
            self.settle(*others)
        second = self.master(others[0])
        third, = set(others) - {second}
        self.parts = {first: "A", second: "B", third: "C", 0: ""}
        self.observe("kill", second, others)
        with self.watching("return", second, others):
            self.machines.start(first)
            self.settle(*ALL)
        self.observe("return", second, ALL)
        with self.watching("replica", second, (first, second)):
            self.machines.kill(third)
            self.settle(first, second)
        self.observe("replica", second, (first, second))
        with self.watching("order", first, (first, second)):
            wait_for(lambda: self.ask(first, SENTINEL, "SENTINEL", "failover", "mymaster") == "OK", PATIENCE)
            wait_for(lambda: self.master(second) == first, PATIENCE, "the handover")
            self.settle(first, second)
        self.observe("order", first, (first, second))
        self.machines.kill(second)
        wait_for(lambda: "connected_slaves:0" in self.ask(first, DATA, "INFO", "replication"), PATIENCE, "no replica")
        self.observe_server("alone", first)
        return {(moment, kind, name, "" if kind == "events" else self.parts[n]): self.neutral(value)
                for (moment, kind, name, n), value in self.seen.items()}

    def neutral(self, value, name=""):
        """Replaces addresses by the parts of their machines, and numbers and ids that vary by a word."""
        if isinstance(value, dict):
            return {key: self.neutral(item, key) for key, item in value.items()}
        if isinstance(value, (list, set)):
            return type(value)(map(self.neutral, value))
        if not isinstance(value, str) or isinstance(value, Error):
            return value
        if VARYING_NUMBERS.fullmatch(name) and value.isdigit():
            return "number"
        text = re.sub(r"\b(2?)(63[78]\d)\b", lambda port: port[1] + self.parts.get(int(port[2]) - DATA + 1, "?"),
                      value.replace(self.host, "host"))
        return re.sub(r"\b[0-9a-f]{40}\b", "id", text)


@pytest.fixture(scope="module")
def stories():
    """What was seen at the nodes and at Valkey, and the names of Valkey's commands."""
    if not os.path.exists(VALKEY):
        pytest.skip("needs Valkey, which scripts/deps test installs with micromamba")
    with contextlib.ExitStack() as stack:
        ours = Story(Nodes(stack.enter_context(local.machine())))
        theirs = Story(Valkeys(stack.enter_context(local.machine()), stack))
        ours.machines.start(*ALL)
        theirs.settle(*ALL)
        names = set(theirs.ask(1, SENTINEL, "COMMAND", "LIST"))
        with ThreadPoolExecutor() as pool:
            runs = pool.submit(ours.run, names), pool.submit(theirs.run, names - REFUSED_COMMANDS)
        return runs[0].result(), runs[1].result(), names


def of_kind(stories, kind):
    """Yields the key and both values. Both must have the same keys."""
    ours, theirs = ({key: value for key, value in seen.items() if key[1] == kind} for seen in stories[:2])
    assert ours.keys() == theirs.keys() and ours
    return ((key, ours[key], theirs[key]) for key in ours)


def test_the_commands_of_the_sentinel_port(stories):
    ours, theirs = ({key[2]: value for key, value in seen.items() if key[1] == "command"} for seen in stories[:2])
    assert REFUSED_COMMANDS < stories[2]
    assert {name for name, reply in ours.items() if str(reply).startswith("ERR unknown")} == REFUSED_COMMANDS
    for name, reply in theirs.items():
        assert isinstance(reply, Error) == (name == "sentinel|failover"), (name, reply)
        assert type(ours[name]) is type(reply) and (name in VARYING_REPLIES or ours[name] == reply), name


@pytest.mark.parametrize("kind, missing", (("entry", MISSING_FIELDS), ("info", MISSING_INFO)))
def test_the_fields_of_entries_and_of_info(stories, kind, missing):
    lacking = set()
    for key, ours, theirs in of_kind(stories, kind):
        assert ours.keys() <= theirs.keys(), key
        lacking |= theirs.keys() - ours.keys()
        excused = {name.removeprefix(f"{key[2]}.") for name in OTHER_VALUES}
        excused |= OTHER_VALUES_WHILE_DOWN if "s-down-time" in theirs else set()
        assert {name: ours[name] for name in ours.keys() - excused} == {
            name: theirs[name] for name in ours.keys() - excused}, key
    assert lacking == missing


def test_roles_the_quorum_and_the_clients_of_the_master(stories):
    for key, ours, theirs in of_kind(stories, "reply"):
        assert ours == theirs, key


def test_the_events(stories):
    def comparable(events):
        return {re.sub(r" sentinel \S+", " sentinel", event).split(" @ ")[0] for event in events
                if not {event.split()[0], ":".join(event.split()[:2])} & MISSING_EVENTS}
    for key, ours, theirs in of_kind(stories, "events"):
        assert comparable(ours) == comparable(theirs) and ours, key


def test_the_connections_that_end(stories):
    for key, ours, theirs in of_kind(stories, "closed"):
        # Valkey's Sentinel also reconfigures a replica that stays one. Here that node simply forwards elsewhere.
        assert ours == ([False, False] if key == ("kill", "closed", "", "C") else theirs), key
