"""Steps the wall clocks of nodes, as NTP does. No acknowledged item may expire early or be lost."""
import os
import pathlib
import shutil
import signal
import struct
import tempfile
import time

from kit import Drill, drill  # must be first: it sets the import path
from replication import COPIES, Clients, await_replication
import native
from wall import Wall

SKEWED = ("n3", "n4")
YEARS = 10 * 365 * 86400
STEPS = ((7200, -7200), (YEARS, 0), (-YEARS, YEARS), (0, 0))  # successive offsets of the two clocks, in seconds
TTL_S = 3600  # of each session key
SESSIONS = 500


def lacks_compiler() -> str | None:
    return None if shutil.which("cc") else "cc is not installed: scripts/deps"


def start(d: Drill, node: str, wall: Wall) -> None:
    """Starts a node with its own wall clock."""
    d.lab.env.update(wall.environment())
    try:
        d.lab("start", node)
    finally:
        for name in wall.environment():
            del d.lab.env[name]


def remaining_ttls(d: Drill) -> list[float]:
    """Returns the remaining TTL of each session key in seconds, or 0 if the key is missing."""
    client, left = d.lab.client("n1"), []
    for i in range(SESSIONS):
        result = client.call(native.META, b"session:%d" % i)
        left.append(struct.unpack_from("<Q", result.extras, 8)[0] / 1000 if result.status == native.OK else 0)
    return left


def step(d: Drill, walls: dict[str, Wall], begin: float) -> None:
    for steps in STEPS:
        for wall, ahead in zip(walls.values(), steps):
            wall.set(ahead)
        time.sleep(1)
        expected, left = TTL_S - (time.monotonic() - begin), remaining_ttls(d)
        d.check(f"clocks are {steps[0]} and {steps[1]} s ahead, and all TTLs are correct",
                all(abs(ttl - expected) < 10 for ttl in left),
                f"{min(left):.0f} to {max(left):.0f} s of {expected:.0f}")
        if steps == STEPS[1]:  # move its slots to leaders with a different clock
            os.kill(d.lab.pid(SKEWED[0]), signal.SIGKILL)
            time.sleep(2)
            start(d, SKEWED[0], walls[SKEWED[0]])
            await_replication(d)


@drill("copies-clock", "the wall clocks of two nodes jump by up to ten years, and one node is killed", 60,
       copies=COPIES, lacks=lacks_compiler)
def clock(d: Drill) -> None:
    with tempfile.TemporaryDirectory() as folder:
        walls = {}
        for node in SKEWED:
            (place := pathlib.Path(folder) / node).mkdir()
            walls[node] = Wall(place)
            d.lab("kill", node)
            start(d, node, walls[node])
            await_replication(d)
        begin, client = time.monotonic(), d.lab.client("n1")
        for i in range(SESSIONS):
            client.set(b"session:%d" % i, b"x", ttl_ms=TTL_S * 1000)
        clients = Clients(d)
        try:
            step(d, walls, begin)
        finally:
            clients.end()
        for node in SKEWED:  # back to the machine's clock
            d.lab("kill", node)
            d.lab("start", node)
            await_replication(d)
