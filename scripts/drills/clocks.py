"""The wall clocks of nodes are set, as NTP does after a start with a wrong one. Nothing that was acknowledged ends sooner, or is lost."""
import os
import pathlib
import shutil
import signal
import struct
import tempfile
import time

from kit import Drill, drill  # first: it finds the others
from replication import COPIES, Clients, await_replication
import native
from wall import Wall

SKEWED = ("n3", "n4")
YEARS = 10 * 365 * 86400
STEPS = ((7200, -7200), (YEARS, 0), (-YEARS, YEARS), (0, 0))  # of each, in seconds, one after the other
TTL_S = 3600  # seconds that a session is to live
SESSIONS = 500


def lacks_compiler() -> str | None:
    return None if shutil.which("cc") else "as cc is not installed: scripts/deps"


def start(d: Drill, node: str, wall: Wall) -> None:
    """With a wall clock of its own."""
    d.lab.env.update(wall.environment())
    try:
        d.lab("start", node)
    finally:
        for name in wall.environment():
            del d.lab.env[name]


def remaining_ttls(d: Drill) -> list[float]:
    """Seconds that each session has left; 0: it is gone."""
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
        d.check(f"clocks are {steps[0]} and {steps[1]} s ahead, and all sessions live as long as they should",
                all(abs(ttl - expected) < 10 for ttl in left), f"{min(left):.0f} to {max(left):.0f} s of {expected:.0f}")
        if steps == STEPS[1]:  # others lead its slots now, by another clock
            os.kill(d.lab.pid(SKEWED[0]), signal.SIGKILL)
            time.sleep(2)
            start(d, SKEWED[0], walls[SKEWED[0]])
            await_replication(d)


@drill("copies-clock", "the wall clocks of two nodes are set, by up to ten years, and one of them is killed", 60, copies=COPIES,
       lacks=lacks_compiler)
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
