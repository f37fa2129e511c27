"""Nodes join, are drained, stop for good and are replaced under load, and no key is lost: with three copies, and with a single one."""
import subprocess
import threading
import time
from collections.abc import Callable

from copies import Clients
from kit import Drill, drill
from rack import LAB

SOON = 60     # seconds until keys have moved
FLOOD = ("redis-benchmark", "-t", "set", "-r", "5000", "-n", "100000000", "-d", "4000", "-c", "200", "-q", "-h")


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


def is_moving(d: Drill) -> None:
    d.within("slots are on their way", d.until(lambda: d.lab.status("n1")["copies"]["slots_moving"] > 0, SOON), SOON)


def overlap(d: Drill) -> None:
    """Faults come while slots are on their way. n1 fills nobody until the fault has begun, so that this is certain."""
    d.lab.post("n1", "/cluster/pause")
    d.lab("add", "n6", "--no-wait")
    d.lab.post("n4", "/cluster/drain")
    is_moving(d)
    d.lab("kill", "n5", "-9")
    d.lab.post("n1", "/cluster/resume")
    time.sleep(2)
    d.lab("start", "n5")
    d.lab.post("n4", "/cluster/undrain")
    moved(d, d.nodes + ["n6"])

    d.lab.post("n1", "/cluster/pause")
    d.lab.post("n6", "/cluster/drain")
    is_moving(d)
    d.lab("partition", "n3", "n1,n2,n4,n5,n6")
    d.lab.post("n1", "/cluster/resume")
    time.sleep(2)
    d.lab("heal")
    leave(d, "n6")
    moved(d, d.nodes)

    for copies in (4, 3):  # the third of five nodes makes the majority
        for node in ("n3", "n4", "n5"):
            d.lab("kill", node)
            d.lab("start", node, "--set", f"cluster.replication_factor={copies}")
            if node == "n5":
                d.lab("partition", "n3", "n4")
                time.sleep(2)
                d.lab("heal")
            moved(d, d.nodes)
        d.check(f"the replication factor is {copies}", d.lab.status("n1")["replication_factor"] == copies)


def write_flood(d: Drill, node: str, ending: threading.Event) -> None:
    """redis-benchmark ends when a write is refused, and is started again then."""
    while not ending.wait(0.05):
        writer = subprocess.Popen([LAB, "exec", *FLOOD, d.lab.address(node)], env=d.lab.env, stdout=subprocess.DEVNULL,
                                  stderr=subprocess.DEVNULL)
        while writer.poll() is None and not ending.wait(0.05):
            pass
        writer.terminate()
        writer.wait()


def flood(d: Drill) -> None:
    """All that clients write has to go over links that carry less, and the fill has to go the same way."""
    d.lab("delay", "n3", "10")
    ending = threading.Event()
    writers = [threading.Thread(target=write_flood, args=(d, node, ending)) for node in ("n1", "n2")]
    for writer in writers:
        writer.start()
    try:
        time.sleep(2)
        before = d.lab.counters("n1")["tcp_segments_in"]
        d.lab("add", "n6", "--no-wait")
        moved(d, d.nodes + ["n6"])
        d.tell("segments that clients sent to n1 meanwhile", d.lab.counters("n1")["tcp_segments_in"] - before)
    finally:
        ending.set()
        for writer in writers:
            writer.join()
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
register("overlap", "a node dies and one is cut off while others join, are drained and change the number of copies", overlap, kinds=(3,))
register("flood", "a node joins while clients write as much as links carry", flood)
