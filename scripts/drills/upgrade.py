"""Clients go on while nodes are restarted one after the other, with another release or with another number of copies."""
import os
import time

from kit import Drill, drill  # first: it finds the others
import loads
from replication import COPIES, Clients, await_replication

LEASE = "cluster.lease_time"  # the lab sets it, and releases without copies do not know it
BEFORE = os.environ.get("SLIPRING_BEFORE", "")


def lacks_release() -> str | None:
    """Why there is no older release to begin with."""
    if os.access(f"{BEFORE}/slipringd", os.X_OK):
        return None
    return ("as SLIPRING_BEFORE names no folder with the programs of an older release. This makes one:\n"
            "  git worktree add /tmp/before COMMIT && make -C /tmp/before all && export SLIPRING_BEFORE=/tmp/before/build/release")


def restart_all(d: Drill, clients: Clients, *settings: str) -> None:
    """Each node in turn, as one does it by hand: the next one when the cluster is whole again. Afterwards nothing may be lost."""
    for node in d.nodes:
        d.lab("kill", node)
        d.lab("start", node, *settings)
        d.settles(f"{node} is back", 30)
    await_replication(d)
    time.sleep(loads.TCP_TIMEOUT)  # for so long a client waits for the answers of a node that has stopped
    clients.keep()


@drill("upgrade", "every node is restarted in turn, from an older release without copies to the present one", 90, copies=COPIES, alone=True,
       lacks=lacks_release)
def upgrade(d: Drill) -> None:
    present = d.lab.env.get("SLIPRING_BUILD")
    for node in d.nodes:
        d.lab("kill", node, "-9")
    d.lab.env["SLIPRING_BUILD"] = BEFORE
    d.lab("start", *d.nodes, "--set", f"{LEASE}=")
    d.settles("the older release is a cluster", 30)
    clients = Clients(d, d.nodes, kept=False)
    del d.lab.env["SLIPRING_BUILD"]
    if present:
        d.lab.env["SLIPRING_BUILD"] = present
    try:
        restart_all(d, clients, "--set", f"{LEASE}=200ms")
    finally:
        clients.end()


@drill("copies-grow", f"every node is restarted in turn, with {COPIES} copies instead of one", 90, alone=True)
def grow(d: Drill) -> None:
    clients = Clients(d, d.nodes, kept=False)
    try:
        restart_all(d, clients, "--set", f"cluster.replication_factor={COPIES}")
    finally:
        clients.end()
