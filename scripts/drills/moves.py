"""Nodes join, are drained, stop for good and are replaced under load, and no key is lost: with three copies, and with a single one."""
import subprocess
import time
from collections.abc import Callable

from copies import Clients
from kit import Drill, drill
from rack import LAB

SOON = 60     # seconds until keys have moved
FLOOD = ("redis-benchmark", "-t", "set", "-r", "20000", "-n", "100000000", "-d", "4000", "-c", "200", "-q", "-h")


def moved(d: Drill, nodes: list[str]) -> bool:
    """Just these nodes own slots, and have all that they own."""
    def over() -> bool:
        found = [d.lab.status(node)["copies"] for node in nodes]
        return d.lab.settled(nodes, alive=nodes) and all(copies["slots_short"] == copies["slots_moving"] == 0 for copies in found)
    return bool(d.within(f"{len(nodes)} nodes own all slots, and have their keys", d.until(over, SOON), SOON))


def leave(d: Drill, node: str) -> None:
    """A node gives its keys away, says goodbye, and ends. (By SIGTERM alone it would be expected back: it restarts.)"""
    d.lab.post(node, "/cluster/leave")
    took = d.until(lambda: d.lab.states("n1").get(node) == "Left", SOON)
    d.within(f"{node} left", took, SOON)
    d.lab("kill", node)


def join(d: Drill) -> None:
    """A sixth node comes, and goes for good."""
    d.lab("add", "n6")
    if moved(d, d.nodes + ["n6"]):
        time.sleep(1)
    leave(d, "n6")
    moved(d, d.nodes)


def drain(d: Drill) -> None:
    """A node is drained, and takes keys again."""
    d.lab.post("n4", "/cluster/drain")
    took = d.until(lambda: "n4" not in d.lab.slots("n1") and d.lab.status("n1")["copies"]["slots_moving"] == 0, SOON)
    d.within("drained: it owns nothing any more, and others have its keys", took, SOON)
    d.lab.post("n4", "/cluster/undrain")
    moved(d, d.nodes)


def replace(d: Drill) -> None:
    """A new node comes while the one that it replaces goes; that one comes back in the end."""
    d.lab("add", "n6", "--no-wait")
    leave(d, "n5")
    moved(d, ["n1", "n2", "n3", "n4", "n6"])
    d.lab("start", "n5")
    leave(d, "n6")
    moved(d, d.nodes)


def flood(d: Drill) -> None:
    """All that clients write has to go over links that carry less, and the fill has to go the same way."""
    d.lab("delay", "n3", "10")
    writers = [subprocess.Popen([LAB, "exec", *FLOOD, d.lab.address(node)], env=d.lab.env, stdout=subprocess.DEVNULL)
               for node in ("n1", "n2")]
    try:
        time.sleep(2)
        d.lab("add", "n6")
        moved(d, d.nodes + ["n6"])
        d.tell("writers that ended, as redis-benchmark does when a write is refused", sum(writer.poll() is not None for writer in writers))
    finally:
        for writer in writers:
            writer.terminate()
            writer.wait()
        d.lab("heal")
    leave(d, "n6")
    moved(d, d.nodes)


def register(name: str, what: str, function: Callable[[Drill], None], kinds: tuple[int, ...] = (3, 1)) -> None:
    """The drill, once for each number of copies of a key."""
    for copies in kinds:
        suffix = "-single" if copies == 1 else ""

        def run(d: Drill, copies: int = copies) -> None:
            moved(d, d.nodes)
            clients = Clients(d, copies=copies)
            try:
                function(d)
            finally:
                if d.lab.pid("n6"):
                    d.lab("kill", "n6")
                clients.end()
        drill(f"moves-{name}{suffix}", f"{what}, with {copies} cop{'ies' if copies > 1 else 'y'} of each key", 60, copies=copies)(run)


register("join", "a sixth node joins and stops for good", join)
register("drain", "a node is drained, and takes keys again", drain)
register("replace", "a node is replaced by another one", replace)
# With three copies a node behind a slow link falls out of sync then, writes are refused, and redis-benchmark ends.
register("flood", "a node joins while clients write as much as links carry", flood, kinds=(1,))
