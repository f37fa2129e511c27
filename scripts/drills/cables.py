"""Nodes with a spare port lose each of their links in turn."""
import json
import os

from kit import Drill, drill  # first: it finds the others

import cluster
import rack
from cable_load import LIBRARY, Cables, Load, pauses_text
from replication import COPIES, await_replication

PAUSE_S = 0.3 * cluster.LENIENCY
# Each kind of thread that sends to other nodes has to change its port.
SENDERS = {"n1": (), "n2": ("cluster.core=thread",), "n3": ("cluster.core=thread", "cluster.replication_cpus=[0]")}


def lacking() -> str:
    return "" if os.path.exists(LIBRARY) else f"{LIBRARY} is not built (make all)"


def give_spare(lab: rack.Lab, node: str, *settings: str) -> Cables:
    """Restarts the node with a second cable to the switch."""
    lab("kill", node)
    lab.add_port(node, "e1", f"q{node[1:]}")
    lab("start", node, *(f"--set={setting}" for setting in ("spare_interface=e1", *settings)), "--no-huge", "--wait")

    def links() -> list[dict[str, object]]:
        return list(json.loads(cluster.Asker(lab.socket_path(node), 5)("GET", "/cluster/status")[2])["links"])
    return Cables(lambda port, is_plugged: lab.plug(f"{'pq'[port]}{node[1:]}", is_plugged), links)


def pull_each(d: Drill, load: Load, node: str, cables: Cables) -> None:
    pauses = load.pull_each(cables, 2)
    d.check(f"{node} lost no connection, and none of {load.writes} writes; longest pauses",
            max(pauses.values()) < PAUSE_S, pauses_text(pauses))


@drill("cables", "a node with a spare port loses each link under load", 20, nodes=3, lacks=lacking)
def cables_of_node(d: Drill) -> None:
    with rack.lab("cables", workers=2, no_huge=True) as lab:
        cables = give_spare(lab, "n1")
        with Load(f"{lab.name}-client", [lab.address()], 10) as load:
            pull_each(d, load, "n1", cables)


@drill("copies-cables", "the same for each node of a cluster", 60, copies=COPIES, alone=True, nodes=3, lacks=lacking)
def cables_of_cluster(d: Drill) -> None:
    cables = {}
    for node in d.nodes:
        await_replication(d)
        cables[node] = give_spare(d.lab, node, *SENDERS[node])
    await_replication(d)
    d.lab.await_settled()
    since, epochs = d.watch.now(), d.lab.epochs()
    with Load(f"{d.lab.name}-client", [d.lab.address(node) for node in d.nodes], 10) as load:
        for node in d.nodes:
            pull_each(d, load, node, cables[node])
    d.nobody_dead(since)
    d.check("the epoch has stayed", d.lab.epochs() == epochs)
