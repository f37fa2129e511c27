"""Rolling restarts under load, to a newer release or to a higher replication factor."""
import os
import time

from kit import Drill, drill  # must be first: it sets the import path
import loads
from replication import COPIES, Clients, await_replication

LEASE = "cluster.lease_time"  # the lab sets it, and releases without replication do not know it
BEFORE = os.environ.get("SLIPRING_BEFORE", "")


def lacks_release() -> str | None:
    """Returns the reason why no older release is available, or None."""
    if os.access(f"{BEFORE}/slipringd", os.X_OK):
        return None
    return ("SLIPRING_BEFORE names no folder with the programs of an older release. To build one:\n"
            "  git worktree add /tmp/before COMMIT && make -C /tmp/before all && "
            "export SLIPRING_BEFORE=/tmp/before/build/release")


def restart_all(d: Drill, clients: Clients, *settings: str) -> None:
    """Restarts each node in turn, waiting for the cluster to settle in between. Afterwards no write may be lost."""
    for node in d.nodes:
        d.lab("kill", node)
        d.lab("start", node, *settings)
        d.settles(f"{node} is back", 30)
    await_replication(d)
    time.sleep(loads.TCP_TIMEOUT)  # a client waits this long for the replies of a stopped node
    clients.keep()


@drill("upgrade", "rolling upgrade from an older release without replication to this one", 90, copies=COPIES,
       alone=True, lacks=lacks_release)
def upgrade(d: Drill) -> None:
    present = d.lab.env.get("SLIPRING_BUILD")
    for node in d.nodes:
        d.lab("kill", node, "-9")
    d.lab.env["SLIPRING_BUILD"] = BEFORE
    d.lab("start", *d.nodes, "--set", f"{LEASE}=")
    d.settles("the older release forms a cluster", 30)
    clients = Clients(d, d.nodes, kept=False)
    del d.lab.env["SLIPRING_BUILD"]
    if present:
        d.lab.env["SLIPRING_BUILD"] = present
    try:
        restart_all(d, clients, "--set", f"{LEASE}=200ms")
    finally:
        clients.end()


@drill("copies-grow", f"rolling restart that raises the replication factor from 1 to {COPIES}", 90, alone=True)
def grow(d: Drill) -> None:
    clients = Clients(d, d.nodes, kept=False)
    try:
        restart_all(d, clients, "--set", f"cluster.replication_factor={COPIES}")
    finally:
        clients.end()
