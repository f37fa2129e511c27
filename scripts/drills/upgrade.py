"""Rolling restarts under load, to a newer release or to a higher replication factor."""
import contextlib
import itertools
import os
import socket
import time
from collections.abc import Iterator

from kit import Drill, drill  # must be first: it sets the import path
import loads
from rack import wait_for
from replication import COPIES, Clients, await_replication, compare

MODE, MIN_LEVEL = "persistence.mode", "cluster.min_feature_level"
FLOOR = 10
# The programs of the latest release, and of one that this release cannot run beside.
BEFORE, TOO_OLD = (os.environ.get(name, "") for name in ("SLIPRING_BEFORE", "SLIPRING_TOO_OLD"))


def lacks_release() -> str | None:
    """Returns the reason why the older releases are not available, or None."""
    if all(os.access(f"{folder}/slipringd", os.X_OK) for folder in (BEFORE, TOO_OLD)):
        return None
    return "SLIPRING_BEFORE and SLIPRING_TOO_OLD name no programs of older releases; `make drill-upgrade` builds them"


def check_feature_level(d: Drill, asked: str) -> None:
    lowest = min(d.lab.status(node)["node_feature_level"] for node in d.nodes)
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


def count_in_script(d: Drill, node: str, tag: str) -> bool:
    known = f"""EVAL "return redis.call('incrby', KEYS[1], ARGV[1])" 1 {tag} 5"""
    words = talk(d, node, [f"SET {tag} 1", known, f"""EVAL "return -redis.call('getdel', KEYS[1])" 1 {tag}""",
                           f"DEL {tag}"])
    return words[:3] == ["+OK", ":6", ":-6"]


def count_in_transaction(d: Drill, node: str, tag: str, count: int) -> bool:
    commands = [f"DEL {tag}", "MULTI", *[f"INCR {tag}"] * count, "EXEC", f"DEL {tag}"]
    expected = [f"*{count}", *(f":{n + 1}" for n in range(count)), ":1", "+OK"]
    return talk(d, node, commands)[2 + count:] == expected


def mix_types(d: Drill, node: str, tag: int) -> bool:
    """One pass has commands on several types, for keys of several leaders."""
    a, b, c = (f"{{{tag}}}mixed", f"{{{tag}}}other", f"mixed:{tag}")
    talk(d, node, [f"DEL {a} {b} {c}"])
    steps = [(f"HSET {a} f 1 g x", ":2"), (f"INCR {b}", ":1"), (f"HINCRBY {a} f 4", ":5"), (f"HGET {a} f", "$1 5"),
             (f"HSETNX {b} f 1", "-WRONGTYPE Operation against a key holding the wrong kind of value"),
             (f"HDEL {a} f g", ":2"), (f"EXISTS {a}", ":0"), (f"SADD {c} m", ":1"), (f"RPUSH {a} e", ":1"),
             (f"TYPE {c}", "+set"), (f"INCR {b}", ":2"), (f"LPOP {a}", "$1 e"), (f"SET {a} v", "+OK"),
             (f"SREM {c} m", ":1"), (f"GETDEL {a}", "$1 v"), (f"DEL {b}", ":1")]
    return talk(d, node, [command for command, _ in steps])[:-1] == " ".join(reply for _, reply in steps).split()


def write_in_transaction(d: Drill, node: str, tag: str) -> bool:
    """With the flush, a node of release 0.4.0 sends the writes to the hash as operations."""
    talk(d, node, [f"DEL {tag}hash {tag}stream"])
    stream = talk(d, node, ["MULTI", f"XADD {tag}stream 1-1 f v", f"HSET {tag}hash f 1", "EXEC"])
    joined = talk(d, node, ["MULTI", "FLUSHDB bad", f"HINCRBY {tag}hash f 4", f"HDEL {tag}hash f", "EXEC"])
    spread = talk(d, node, ["MULTI", "SET {a}spread 1", "SET {b}spread 1", "EXEC"])
    if stream[3:] != "*2 $3 1-1 :1 +OK".split():
        return False
    if "-CROSSSLOT" in spread:
        return "-EXECABORT" in joined and d.lab.status(node)["min_feature_level"] > FLOOR
    return joined[-3:] == [":5", ":1", "+OK"] and spread[3] == "*2"


def flush_one_database(d: Drill, node: str) -> bool:
    keys = [f"flushed{number}" for number in range(30)]
    fill, count = "MSET " + " 1 ".join(keys) + " 1", "EXISTS " + " ".join(keys)
    words = talk(d, node, ["SELECT 1", fill, "SELECT 2", fill, "FLUSHDB", count, "SELECT 1", count, "FLUSHDB"])
    return words == "+OK +OK +OK +OK +OK :0 +OK :30 +OK +OK".split()


def run_large_step(d: Drill, node: str, tag: str) -> bool:
    script = """EVAL "for i = 1, 17000 do redis.call(%s) end return 1" 1 """ + tag
    words = talk(d, node, [script % "'set', KEYS[1] .. i, 1", f"EXISTS {tag}1 {tag}17000",
                           script % "'del', KEYS[1] .. i"])
    return words[:3] == [":1", ":2", ":1"]


def check_commands(d: Drill) -> None:
    """Through every node to every leader, whatever their releases. A stall of the machine may fail an attempt."""
    for node, tag in itertools.product(d.nodes, range(20)):
        wait_for(lambda: mix_types(d, node, tag), 5, f"a mixed pipeline at {node}")
        wait_for(lambda: count_in_script(d, node, f"{{{tag}}}script"), 5, f"EVAL at {node}")
        wait_for(lambda: count_in_transaction(d, node, f"{{{tag}}}", 100 if tag % 2 else 3), 5, f"EXEC at {node}")
        wait_for(lambda: write_in_transaction(d, node, f"{{{tag}}}"), 5, f"a stream and a hash in EXEC at {node}")
    for tag, node in enumerate(d.nodes):
        wait_for(lambda: flush_one_database(d, node), 5, f"FLUSHDB at {node}")
        wait_for(lambda: run_large_step(d, node, f"{{{tag}}}large"), 10, f"a large step at {node}")


def check_pubsub(d: Drill) -> None:
    """Two nodes exchange more messages than their rings hold, whatever their releases."""
    nodes = d.nodes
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
    d.check("pub/sub works", counted and received == payloads)


@contextlib.contextmanager
def release(d: Drill, folder: str) -> Iterator[None]:
    present = dict(d.lab.env)
    d.lab.env["SLIPRING_BUILD"] = folder
    try:
        yield
    finally:
        d.lab.env = present


def restart(d: Drill, node: str, *settings: str) -> None:
    d.lab("kill", node)
    d.lab("start", node, *settings)
    d.settles(f"{node} is back", 30)
    check_feature_level(d, node)


def restart_all(d: Drill, clients: Clients, *settings: str) -> None:
    """Restarts each node in turn, waiting for the cluster to settle in between. Afterwards no write may be lost."""
    for node in d.nodes:
        restart(d, node, *settings)
        check_commands(d)
        check_pubsub(d)
    await_replication(d)
    time.sleep(loads.TCP_TIMEOUT)  # a client waits this long for the replies of a stopped node
    clients.keep()


def check_minimum(d: Drill, level: int) -> None:
    wait_for(lambda: {d.lab.status(node)["min_feature_level"] for node in d.nodes} == {level}, 10, f"minimum {level}")


def kill_all(d: Drill) -> None:
    for node in d.nodes:
        d.lab("kill", node, "-9")


def found(d: Drill, *settings: str) -> None:
    kill_all(d)
    d.lab("start", *d.nodes, "--set", f"{MODE}=batch", *settings)
    d.settles("the cluster forms", 30)
    await_replication(d)


def check_disks(d: Drill, clients: Clients) -> None:
    kill_all(d)
    d.lab("start", *d.nodes)
    d.settles("the cluster starts from its disks", 60)
    await_replication(d)
    compare(d, COPIES, {key: values for client in clients.all for key, values in client.may_be.items()})
    d.check("no slot was rolled back", d.lab.status("n1")["persistence"]["slots_rolled_back"] == 0)


@drill("upgrade", "rolling upgrade of a cluster that an older release has founded", 200, copies=COPIES, alone=True,
       lacks=lacks_release)
def upgrade(d: Drill) -> None:
    first = d.nodes[0]
    with release(d, TOO_OLD):
        found(d)
    clients = Clients(d, d.nodes)
    try:
        with release(d, BEFORE):
            for node in d.nodes:
                restart(d, node)
        check_minimum(d, 0)
        restart(d, first)
        check_minimum(d, FLOOR)
        check_commands(d)
        with release(d, BEFORE):
            restart(d, first)
        check_commands(d)
        restart_all(d, clients)
    finally:
        clients.end()
    check_minimum(d, d.lab.status(first)["node_feature_level"])
    wait_for(lambda: "-CROSSSLOT" in talk(d, first, ["MULTI", "GET {a}", "GET {b}", "EXEC"]), 5, "the new default")
    check_disks(d, clients)


@drill("downgrade", f"rolling downgrade of a new cluster with {MIN_LEVEL} {FLOOR}", 90, copies=COPIES, alone=True,
       lacks=lacks_release)
def downgrade(d: Drill) -> None:
    found(d, "--set", f"{MIN_LEVEL}={FLOOR}")
    clients = Clients(d, d.nodes)
    with release(d, BEFORE):
        try:
            check_commands(d)
            restart_all(d, clients)
        finally:
            clients.end()
        d.check("every node runs the earlier release",
                all(os.path.samefile(f"/proc/{d.lab.pid(node)}/exe", f"{BEFORE}/slipringd") for node in d.nodes))
        check_disks(d, clients)


@drill("copies-grow", f"rolling restart that raises the replication factor from 1 to {COPIES}", 90, alone=True)
def grow(d: Drill) -> None:
    clients = Clients(d, d.nodes, kept=False)
    try:
        restart_all(d, clients, "--set", f"cluster.replication_factor={COPIES}")
    finally:
        clients.end()
