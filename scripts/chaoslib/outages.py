"""Takes all nodes down at once and starts them again. What must survive depends on persistence.mode.

A power loss is kill -9 without the files by which a node knows that the page cache has survived
(doc/reference/RECOVERY.md). The nodes must then assume a loss and count a rollback. The logs stay whole, so no
acknowledged write may be missing even in mode batch.
"""
import os
import random
import signal
from dataclasses import dataclass

from history import Violation
from testbed import Testbed


@dataclass(frozen=True)
class Outage:
    name: str
    number: signal.Signals
    cuts_power: bool = False
    empties: bool = False  # keys may vanish, but no old value may return


STOP = Outage("stops of all nodes", signal.SIGTERM)
KILL = Outage("kills of all nodes", signal.SIGKILL)
POWER_LOSS = Outage("power losses", signal.SIGKILL, cuts_power=True)
WIPEOUT = Outage(KILL.name, signal.SIGKILL, empties=True)

# For each mode, the outages of a round with room, of one with a full cache, of one with flushes, and of the hash.
OUTAGES: dict[str, tuple[tuple[Outage, ...], ...]] = {
    "off": ((), (), (WIPEOUT,), ()),
    "snapshot": ((STOP,), (STOP,), (WIPEOUT,), (STOP,)),
    "batch": ((KILL, POWER_LOSS), (KILL,), (KILL,), (KILL,)),
    "always": ((KILL, POWER_LOSS), (POWER_LOSS,), (STOP,), (POWER_LOSS,)),
}


def count_rollbacks(bed: Testbed) -> int:
    """The number is part of the cluster's table, so it survives the processes."""
    counts: list[int] = []

    def why_unknown() -> str | None:
        statuses = [bed.ask(node, "/cluster/status") for node in bed.nodes]
        counts[:] = [status["persistence"]["slots_rolled_back"] for status in statuses if status]
        return None if len(counts) == len(bed.nodes) else "a node does not report its status"
    bed.wait_until(why_unknown)
    return max(counts)


def cause_outage(bed: Testbed, outage: Outage, rng: random.Random) -> None:
    """Returns when all nodes are in sync again."""
    rollbacks, epoch = count_rollbacks(bed), bed.highest_epoch()
    bed.end(bed.nodes, outage.number)
    if outage.cuts_power:
        bed.note("the power is lost")
        for node in bed.nodes:
            os.unlink(f"{bed.folder}/{node}.tail")
    bed.start(*rng.sample(bed.nodes, len(bed.nodes)))
    for node in bed.nodes:
        bed.wait_until(lambda: bed.why_not_in_sync(node, epoch + 1))
    rolled_back = count_rollbacks(bed) - rollbacks
    bed.note(f"all nodes are back, and {rolled_back} slots were rolled back")
    if outage.cuts_power and rolled_back <= 0:
        raise bed.fail(Violation("no rollback was counted after a power loss"))
    if rolled_back and not (outage.cuts_power or outage.empties):
        raise bed.fail(Violation(f"{rolled_back} slots were rolled back after {outage.number.name} of all nodes"))
