"""Rolling restarts under load, to a newer release or to a higher replication factor."""
import contextlib
import itertools
import json
import os
import socket
import subprocess
import time
from collections.abc import Iterator

from kit import Drill, drill  # must be first: it sets the import path
import loads
from rack import wait_for
from replication import COPIES, Clients, await_replication, compare

LEASE, LEASE_TIME = "cluster.lease_time", "200ms"  # as the lab sets it; releases without replication do not know it
MODE = "persistence.mode"
MIN_LEVEL, DATABASES_LEVEL = "cluster.min_feature_level", 7
LARGE_STEPS_LEVEL = 9
PREFIX = r"\xff{ \xc1\x9d\xf7\x00\x01"  # of the keys of database 1, for a command in double quotes
BEFORE = os.environ.get("SLIPRING_BEFORE", "")


def lacks_release() -> str | None:
    """Returns the reason why no older release is available, or None."""
    if os.access(f"{BEFORE}/slipringd", os.X_OK):
        return None
    return "SLIPRING_BEFORE names no folder with the programs of an older release; `make drill-upgrade` builds one"


def release_knows(setting: str) -> bool:
    text = subprocess.run([f"{BEFORE}/slipringd", "--help"], capture_output=True, text=True, check=True).stdout
    return setting.replace("_", "-") in text.replace("_", "-")


def check_feature_level(d: Drill, asked: str) -> None:
    lowest = min(d.lab.status(node).get("node_feature_level", 0) for node in d.nodes)
    wait_for(lambda: d.lab.status(asked)["feature_level"] == lowest, 10, f"feature level {lowest} at {asked}")
    d.tell(f"feature level after {asked}", lowest)


def talk(d: Drill, node: str, commands: list[str]) -> list[str]:
    """Returns the words of all replies, and last that of QUIT."""
    with d.lab.socket(kind=socket.SOCK_STREAM) as connection:
        connection.settimeout(30)
        connection.connect((d.lab.address(node), 6379))
        connection.sendall("\r\n".join([*commands, "QUIT", ""]).encode())
        with connection.makefile() as replies:
            return list(replies.read().split())


def count_in_script(d: Drill, node: str, tag: str, runs_lua: bool) -> bool:
    """A known script works throughout, and any other as soon as all nodes run Lua."""
    known = f"""EVAL "return redis.call('incrby', KEYS[1], ARGV[1])" 1 {tag} 5"""
    words = talk(d, node, [f"SET {tag} 1", known, f"""EVAL "return -redis.call('getdel', KEYS[1])" 1 {tag}""",
                           f"DEL {tag}"])
    return words[:3] == ["+OK", ":6", ":-6" if runs_lua else "-ERR"]


def count_in_transaction(d: Drill, node: str, tag: str, count: int) -> bool:
    commands = [f"DEL {tag}", "MULTI", *[f"INCR {tag}"] * count, "EXEC", f"DEL {tag}"]
    expected = [f"*{count}", *(f":{n + 1}" for n in range(count)), ":1", "+OK"]
    return talk(d, node, commands)[2 + count:] == expected


def mix_types(d: Drill, node: str, tag: int, has_sets: bool) -> bool:
    """One pass has commands on several types, for keys of several leaders."""
    a, b, c = (f"{{{tag}}}mixed", f"{{{tag}}}other", f"mixed:{tag}")
    talk(d, node, [f"DEL {a} {b} {c}"])
    steps = [(f"HSET {a} f 1 g x", ":2"), (f"INCR {b}", ":1"), (f"HINCRBY {a} f 4", ":5"), (f"HGET {a} f", "$1 5"),
             (f"HSETNX {b} f 1", "-WRONGTYPE Operation against a key holding the wrong kind of value"),
             (f"HDEL {a} f g", ":2"), (f"EXISTS {a}", ":0")]
    if has_sets:
        steps += [(f"SADD {c} m", ":1"), (f"RPUSH {a} e", ":1"), (f"TYPE {c}", "+set"), (f"INCR {b}", ":2"),
                  (f"LPOP {a}", "$1 e"), (f"SET {a} v", "+OK"), (f"SREM {c} m", ":1"), (f"GETDEL {a}", "$1 v")]
    steps.append((f"DEL {b}", ":1"))
    return talk(d, node, [command for command, _ in steps])[:-1] == " ".join(reply for _, reply in steps).split()


def check_transactions(d: Drill) -> None:
    """Through every node to every leader, whatever their releases. A stall of the machine may fail an attempt."""
    runs_lua = all(d.lab.status(node).get("node_feature_level", 0) > 0 for node in d.nodes)
    has_hashes = all(talk(d, node, ["COMMAND INFO hset"])[1] == "*10" for node in d.nodes)
    for node, tag in itertools.product(d.nodes, range(20)):
        wait_for(lambda: not has_hashes or mix_types(d, node, tag, runs_lua), 5, f"a mixed pipeline at {node}")
        wait_for(lambda: count_in_script(d, node, f"{{{tag}}}script", runs_lua), 5, f"EVAL at {node}")
        wait_for(lambda: count_in_transaction(d, node, f"{{{tag}}}", 100 if tag % 2 else 3), 5, f"EXEC at {node}")


def check_large_steps(d: Drill) -> None:
    """The limits of earlier releases hold for every leader, until the last of their nodes has gone."""
    levels = [d.lab.status(node).get("node_feature_level", 0) for node in d.nodes]
    if min(levels) == 0:  # no Lua
        return
    is_allowed, replies = min(levels) >= LARGE_STEPS_LEVEL, list[str]()

    def behaves(node: str, tag: str) -> bool:
        """An earlier release may reach its work limit first."""
        script = """EVAL "for i = 1, 17000 do redis.call(%s) end return 1" 1 """ + tag
        words = talk(d, node, [script % "'set', KEYS[1] .. i, 1", f"EXISTS {tag}1 {tag}17000",
                               script % "'del', KEYS[1] .. i"])
        replies.append(" ".join(words))
        return words[:3] == [":1", ":2", ":1"] if is_allowed else words[0] == "-ERR" and ":0" in words

    def names_old_limit() -> bool:
        return any("16384 keys and 8 MiB below feature level 9" in reply for reply in replies)

    for tag, node in zip(range(60), itertools.cycle(d.nodes)):  # until a slot has an upgraded leader
        if tag < len(d.nodes) or not (is_allowed or names_old_limit()):
            wait_for(lambda: behaves(node, f"{{{tag}}}large"), 10, f"a large step at {node}")
    d.check(f"upgraded leaders {'run' if is_allowed else 'refuse'} a step of 17000 keys",
            is_allowed != names_old_limit())


def check_pubsub(d: Drill) -> None:
    """Nodes with pub/sub exchange more messages than their rings hold, whatever the others' releases."""
    nodes = [node for node in d.nodes if talk(d, node, ["PUBSUB NUMPAT"])[0] != "-ERR"]
    payloads = [b"%-50000d" % number for number in range(200)]
    with contextlib.ExitStack() as stack:
        publisher, listener = (stack.enter_context(d.lab.socket(kind=socket.SOCK_STREAM)) for _ in range(2))
        for connection, node in ((publisher, nodes[0]), (listener, nodes[-1])):
            connection.settimeout(30)
            connection.connect((d.lab.address(node), 6379))
        replies, messages = (stack.enter_context(each.makefile("rb")) for each in (publisher, listener))
        listener.sendall(b"SUBSCRIBE news\r\n")
        confirmation = [messages.readline() for _ in range(6)]
        counted = confirmation[-1] == b":1\r\n" and talk(d, nodes[0], ["PUBSUB NUMSUB news"])[3] == ":1"
        received = []
        for payload in payloads:
            publisher.sendall(b"*3\r\n$7\r\nPUBLISH\r\n$4\r\nnews\r\n$50000\r\n%s\r\n" % payload)
            replies.readline()
            received.append([messages.readline() for _ in range(7)][-1][:-2])
    d.check(f"{len(nodes)} of {len(d.nodes)} nodes have pub/sub, and it works", counted and received == payloads)


def check_only_database_0(d: Drill) -> None:
    """Older nodes accept the stored keys of database 1 from clients, and forward and replicate them."""
    for node in d.nodes:
        talk(d, node, [f'SET "{PREFIX}{node}-{number}" crafted' for number in range(30)])
    d.check("no node selects database 1", all(talk(d, node, ["SELECT 1"])[0] == "-ERR" for node in d.nodes))


def check_databases_after_upgrade(d: Drill) -> None:
    first, last = d.nodes[0], d.nodes[-1]
    d.check(f"SELECT names {MIN_LEVEL}", MIN_LEVEL in talk(d, last, ["SELECT 1"]))
    d.lab("kill", first)
    d.lab("start", first, "--set", f"{MIN_LEVEL}={DATABASES_LEVEL}")
    d.settles(f"{first} is back with {MIN_LEVEL}", 30)
    await_replication(d)
    words = talk(d, last, ["SELECT 1", "KEYS *", "SET name one", "SELECT 0", "EXISTS name", "SELECT 1", "GET name"])
    d.check("database 1 works, and has no crafted key", words == "+OK *0 +OK +OK :0 +OK $3 one +OK".split(), str(words))

    d.lab("kill", last)
    with older_release(d):
        d.lab("start", last, "--set", f"{MIN_LEVEL}=", "--set", f"{MODE}=", "--no-wait")
    wait_for(lambda: "minimum feature level" in d.lab("logs", first).stdout, 30, f"{first} to name the older node")
    d.check("an older node is ignored", talk(d, first, ["SELECT 1", "GET name"])[2] == "one" and
            "one" not in talk(d, last, ["GET name", f'GET "{PREFIX}name"']))
    d.lab("kill", last)
    d.lab("start", last)
    d.settles(f"{last} is back", 30)


@contextlib.contextmanager
def older_release(d: Drill) -> Iterator[None]:
    present = dict(d.lab.env)
    d.lab.env["SLIPRING_BUILD"] = BEFORE
    try:
        yield
    finally:
        d.lab.env = present


def restart_all(d: Drill, clients: Clients, *settings: str, had_databases: bool = True) -> None:
    """Restarts each node in turn, waiting for the cluster to settle in between. Afterwards no write may be lost."""
    for node in d.nodes:
        d.lab("kill", node)
        d.lab("start", node, *settings)
        d.settles(f"{node} is back", 30)
        check_feature_level(d, node)
        check_transactions(d)
        check_large_steps(d)
        check_pubsub(d)
        if not had_databases:
            check_only_database_0(d)
    await_replication(d)
    time.sleep(loads.TCP_TIMEOUT)  # a client waits this long for the replies of a stopped node
    clients.keep()


def check_other_lease_time(d: Drill) -> None:
    """An older release without a feature level grants only leases of its own length."""
    first, other = d.nodes[:2]
    if d.lab.status(other).get("node_feature_level", 0) > 0:
        return
    d.lab("kill", first)
    d.lab("start", first, "--set", f"{LEASE}=400ms")
    wait_for(lambda: LEASE.encode() in d.lab.http(first, "GET", "/readyz")[2], 30, f"{first} to name {LEASE}")
    members = json.loads(d.lab.http(other, "GET", "/cluster/ring")[2])["members"]
    d.check("a node with another lease time leads nothing",
            [member["slots_in_sync"] for member in members if member["node_id"] == first] == [0])


def kill_all(d: Drill) -> None:
    for node in d.nodes:
        d.lab("kill", node, "-9")


@drill("upgrade", "rolling upgrade from an older release, with its replication and persistence", 90, copies=COPIES,
       alone=True, lacks=lacks_release)
def upgrade(d: Drill) -> None:
    replicates, persists = release_knows(LEASE), release_knows(MODE)
    had_databases = release_knows(MIN_LEVEL)
    kill_all(d)
    with older_release(d):
        d.lab("start", *d.nodes, "--set", f"{LEASE}={LEASE_TIME if replicates else ''}",
              "--set", f"{MODE}={'batch' if persists else ''}")
    d.settles("the older release forms a cluster", 30)
    d.tell("it replicates; it has persistence", f"{replicates}; {persists}")
    if replicates:
        await_replication(d)
    clients = Clients(d, d.nodes, kept=replicates)
    try:
        if replicates:
            check_other_lease_time(d)
        restart_all(d, clients, "--set", f"{LEASE}={LEASE_TIME}", had_databases=had_databases)
    finally:
        clients.end()
    if persists:
        kill_all(d)
        d.lab("start", *d.nodes)
        d.settles("the upgraded cluster starts from its disks", 60)
        await_replication(d)
        compare(d, COPIES, {key: values for client in clients.all for key, values in client.may_be.items()})
        d.check("no slot was rolled back", d.lab.status("n1")["persistence"]["slots_rolled_back"] == 0)
    if replicates and not had_databases:
        check_databases_after_upgrade(d)


@drill("copies-grow", f"rolling restart that raises the replication factor from 1 to {COPIES}", 90, alone=True)
def grow(d: Drill) -> None:
    clients = Clients(d, d.nodes, kept=False)
    try:
        restart_all(d, clients, "--set", f"cluster.replication_factor={COPIES}")
    finally:
        clients.end()
