"""Rolling restarts under load to an earlier release, by the steps of doc/operate/UPGRADING.md."""
import contextlib
import json
import os
import time

from kit import Drill, drill  # must be first: it sets the import path
import loads
from rack import wait_for
from replication import COPIES, Clients, await_replication, compare
from upgrade import BEFORE, LEASE, MIN_LEVEL, MODE, kill_all, lacks_release, older_release, release_knows, talk

TABLE_VERSION = "cluster.table_version"
TAGS, ELEMENTS = 20, 30


def lacks_replicating_release() -> str | None:
    return lacks_release() or (None if release_knows(LEASE) else "that release keeps no copies during a restart")


def restart_each(d: Drill, *settings: str) -> None:
    for node in d.nodes:
        d.lab("kill", node)
        d.lab("start", node, *settings)
        d.settles(f"{node} is back", 30)
        await_replication(d)


def use_table_version_1(d: Drill) -> None:
    restart_each(d, "--set", f"{TABLE_VERSION}=1")
    wait_for(lambda: json.loads(d.lab.http("n1", "GET", "/cluster/ring")[2])["table_version"] == 1, 120, "version 1")
    await_replication(d)


def collection_commands() -> list[tuple[str, str]]:
    """Returns pairs of an update and a read of its element, for the types that the earlier release has."""
    pairs = [("HSET hash:{tag} field{n} {n}", "HGET hash:{tag} field{n}")]
    if release_knows(MIN_LEVEL):
        pairs.append(("ZADD zset:{tag} {n} member{n}", "ZSCORE zset:{tag} member{n}"))
    return pairs


def update_collections(d: Drill) -> None:
    """Updates travel as patches, which must not reach the logs."""
    updates = [update.format(tag=tag, n=n) for update, _ in collection_commands()
               for tag in range(TAGS) for n in range(ELEMENTS)]
    wait_for(lambda: all(word[0] in ":+" for word in talk(d, "n2", updates)), 30, "updates without an error")


def check_collections(d: Drill, when: str) -> None:
    reads = [read.format(tag=tag, n=n) for _, read in collection_commands()
             for tag in range(TAGS) for n in range(ELEMENTS)]
    expected = [str(n) for n in range(ELEMENTS)] * (len(reads) // ELEMENTS)
    d.check(f"{len(reads)} elements are there {when}",
            d.until(lambda: talk(d, "n3", reads)[1::2] == expected, 5) is not None)


def downgrade(d: Drill, was_upgraded: bool) -> None:
    persists = release_knows(MODE)
    kill_all(d)
    with older_release(d) if was_upgraded else contextlib.nullcontext():
        d.lab("start", *d.nodes, "--set", f"{MODE}={'batch' if persists else ''}")
    d.settles("the cluster forms", 30)
    await_replication(d)
    has_collections = was_upgraded or not persists  # else the first update sets the minimum feature level
    clients = Clients(d, d.nodes)
    try:
        if was_upgraded:
            restart_each(d)
        if has_collections:
            update_collections(d)
        if not persists:
            use_table_version_1(d)
        with older_release(d):
            restart_each(d, "--set", f"{TABLE_VERSION}=")
        time.sleep(loads.TCP_TIMEOUT)  # a client waits this long for the replies of a stopped node
    finally:
        clients.end()
    d.check("every node runs the earlier release",
            all(os.path.samefile(f"/proc/{d.lab.pid(node)}/exe", f"{BEFORE}/slipringd") for node in d.nodes))
    if has_collections:
        check_collections(d, "after the downgrade")
    if not persists:
        return
    kill_all(d)
    with older_release(d):
        d.lab("start", *d.nodes)
    d.settles("the earlier release starts from its disks", 60)
    await_replication(d)
    compare(d, COPIES, {key: values for client in clients.all for key, values in client.may_be.items()})
    d.check("no slot was rolled back", d.lab.status("n1")["persistence"]["slots_rolled_back"] == 0)
    if has_collections:
        check_collections(d, "after a kill of all nodes")


@drill("downgrade", "rolling upgrade from an older release, and back", 200, copies=COPIES, alone=True,
       lacks=lacks_replicating_release)
def downgrade_upgraded(d: Drill) -> None:
    downgrade(d, was_upgraded=True)


@drill("downgrade-new", "rolling downgrade of a cluster that this release has founded", 90, copies=COPIES, alone=True,
       lacks=lacks_replicating_release)
def downgrade_founded(d: Drill) -> None:
    downgrade(d, was_upgraded=False)
