"""Nodes join, drain, leave and are replaced under load. No key may be lost, with three copies or with one."""
import json
import subprocess
import time
from collections.abc import Callable

from kit import Drill, drill
from replication import ENTRY_NODES, Clients, compare, is_replicated
from flood import Flood

TIMEOUT_S = 60  # for keys to move
SLOW_LINK_RATE = 5_000_000  # bytes per second


def await_rebalance(d: Drill, nodes: list[str]) -> bool:
    """Checks that exactly these nodes own slots, and that all of them are in sync."""
    took = d.until(lambda: is_replicated(d, nodes), TIMEOUT_S)
    return bool(d.within(f"{len(nodes)} nodes own all slots, and have their keys", took, TIMEOUT_S))


def leave(d: Drill, node: str) -> None:
    """The node hands its keys over, leaves the cluster and stops. SIGTERM alone would count as a restart."""
    d.lab.post(node, "/cluster/leave")
    took = d.until(lambda: d.lab.states("n1").get(node) == "Left", TIMEOUT_S)
    d.within(f"{node} left", took, TIMEOUT_S)
    d.lab("kill", node)


def join(d: Drill) -> None:
    """A sixth node joins, and then leaves permanently."""
    d.lab("add", "n6")
    if await_rebalance(d, d.nodes + ["n6"]):
        time.sleep(1)
    leave(d, "n6")
    await_rebalance(d, d.nodes)


def is_drained(d: Drill, node: str) -> bool:
    return node not in d.lab.slots("n1") and d.lab.status("n1")["copies"]["slots_moving"] == 0


def drain(d: Drill) -> None:
    """A node is drained and then undrained."""
    d.lab.post("n4", "/cluster/drain")
    took = d.until(lambda: is_drained(d, "n4"), TIMEOUT_S)
    d.within("drained: the node owns no slots, and others have its keys", took, TIMEOUT_S)
    d.lab.post("n4", "/cluster/undrain")
    await_rebalance(d, d.nodes)


def replace(d: Drill) -> None:
    """A new node joins while another leaves. At the end the original node returns."""
    d.lab("add", "n6", "--no-wait")
    leave(d, "n5")
    await_rebalance(d, ["n1", "n2", "n3", "n4", "n6"])
    d.lab("start", "n5")
    leave(d, "n6")
    await_rebalance(d, d.nodes)


def await_moving(d: Drill) -> None:
    d.within("slots are moving", d.until(lambda: d.lab.status("n1")["copies"]["slots_moving"] > 0, TIMEOUT_S),
             TIMEOUT_S)


def overlap(d: Drill) -> None:
    """Injects faults while slots move. To guarantee the overlap, n1 pauses its resyncs until each fault has begun."""
    d.lab.post("n1", "/cluster/pause")
    d.lab("add", "n6", "--no-wait")
    d.lab.post("n4", "/cluster/drain")
    await_moving(d)
    d.lab("kill", "n5", "-9")
    d.lab.post("n1", "/cluster/resume")
    time.sleep(2)
    d.lab("start", "n5")
    d.lab.post("n4", "/cluster/undrain")
    await_rebalance(d, d.nodes + ["n6"])

    d.lab.post("n1", "/cluster/pause")
    d.lab.post("n6", "/cluster/drain")
    await_moving(d)
    d.lab("partition", "n3", "n1,n2,n4,n5,n6")
    d.lab.post("n1", "/cluster/resume")
    time.sleep(2)
    d.lab("heal")
    leave(d, "n6")
    await_rebalance(d, d.nodes)

    for copies in (4, 3):  # the third of five nodes makes the majority
        for node in ("n3", "n4", "n5"):
            d.lab("kill", node)
            d.lab("start", node, "--set", f"cluster.replication_factor={copies}")
            if node == "n5":
                d.lab("partition", "n3", "n4")
                time.sleep(2)
                d.lab("heal")
            await_rebalance(d, d.nodes)
        d.check(f"the replication factor is {copies}", d.lab.status("n1")["replication_factor"] == copies)


def owned_by(d: Drill, node: str) -> set[int]:
    ring = d.lab.get("n1", "/cluster/ring?slots=true")
    position = [member["node_id"] for member in ring["members"]].index(node)
    return {slot for owners in ring["slots"] for slot, owner in enumerate(owners) if owner == position}


def link_bytes(d: Drill, node: str) -> int:
    """Returns the bytes sent over the rate-limited link to a node."""
    output = subprocess.check_output(["tc", "-n", f"{d.lab.name}-sw", "-s", "-j", "qdisc", "show", "dev",
                                      f"p{node[1:]}"])
    return int(json.loads(output)[0]["bytes"])


def resync_under_load(d: Drill, writer: Flood) -> None:
    time.sleep(2)
    before, begin = writer.acknowledged, time.monotonic()
    time.sleep(2)
    times = (writer.acknowledged - before) / (time.monotonic() - begin) / SLOW_LINK_RATE
    d.check("clients write at twice the rate of the link to n5, all to its future slots", times >= 2,
            f"{times:.2f} times")
    before, through, begin = writer.acknowledged, link_bytes(d, "n5"), time.monotonic()
    d.lab.post("n5", "/cluster/undrain")
    await_rebalance(d, d.nodes)
    seconds = time.monotonic() - begin
    used = (link_bytes(d, "n5") - through) / seconds / SLOW_LINK_RATE
    d.check("the link was busy during the resync", used >= 0.5, f"{used:.0%} of its rate")
    written = (writer.acknowledged - before) / seconds
    d.check("writes continued", written > 0, f"{written / 1e6:.1f} MB/s acknowledged, {writer.refused} writes refused")


def flood(d: Drill) -> None:
    """A node resyncs over a slow link, while clients offer twice the link's rate in writes to its slots."""
    slots = owned_by(d, "n5")
    d.lab.post("n5", "/cluster/drain")
    d.within("n5 is drained", d.until(lambda: is_drained(d, "n5"), TIMEOUT_S), TIMEOUT_S)
    d.lab("rate", "n5", SLOW_LINK_RATE * 8 / 1e6)
    writer = Flood(d.lab, ENTRY_NODES, slots, 2.2 * SLOW_LINK_RATE)
    writer.start()
    try:
        resync_under_load(d, writer)
        d.check("n5 owns the slots that were written", slots <= owned_by(d, "n5"))
    finally:
        d.lab("heal")
        writer.end()
    d.check("every write was answered", writer.wrong is None, writer.wrong or "")
    await_rebalance(d, d.nodes)
    compare(d, d.lab.status("n1")["replication_factor"], writer.may_be)


def register(name: str, what: str, function: Callable[[Drill], None], kinds: tuple[int, ...] = (3, 1)) -> None:
    """Registers the drill once for each replication factor in `kinds`."""
    for copies in kinds:
        suffix = "-single" if copies == 1 else ""

        def run(d: Drill, copies: int = copies) -> None:
            await_rebalance(d, d.nodes)
            clients = Clients(d, copies=copies)
            try:
                function(d)
            finally:
                if d.lab.pid("n6"):
                    d.lab("kill", "n6")
                clients.end()
        drill(f"moves-{name}{suffix}", f"{what}, with {copies} cop{'ies' if copies > 1 else 'y'} of each key", 60,
              copies=copies)(run)


register("join", "a sixth node joins and leaves", join)
register("drain", "a node is drained and undrained", drain)
register("replace", "a node is replaced by another one", replace)
register("overlap", "a crash and partitions during a join, drains and changes of the replication factor", overlap,
         kinds=(3,))
register("flood", "a node resyncs while clients write at twice the rate of its link", flood)
