"""Increments by client libraries are applied exactly once, even when leaders die."""
import json
import os
import signal
import subprocess
import time

from kit import ROOT, Drill, drill
from replication import ENTRY_NODES, COPIES, await_replication

LIBRARY = os.path.join(ROOT, os.environ.get("SLIPRING_BUILD") or "build/release", "libslipring.so.0")
PROGRAM = os.path.join(os.path.dirname(os.path.realpath(__file__)), "count_clients.py")


def lacking() -> str:
    """Returns the missing prerequisite of the drill, or "" if there is none."""
    if subprocess.run(["/usr/bin/python3", "-c", "import redis, pymemcache"], capture_output=True,
                      check=False).returncode != 0:
        return "python3-redis and python3-pymemcache are not installed (scripts/deps test)"
    return "" if os.path.exists(LIBRARY) else f"{LIBRARY} is not built (make all)"


def count(d: Drill, seconds: float) -> subprocess.Popen[str]:
    clients = subprocess.Popen(
        ["ip", "netns", "exec", f"{d.lab.name}-client", "env", f"PYTHONPATH={ROOT}/lib/client/python",
         "PYTHONDONTWRITEBYTECODE=1", f"SLIPRING_LIBRARY={LIBRARY}", "/usr/bin/python3", PROGRAM, str(seconds),
         *(d.lab.address(node) for node in ENTRY_NODES)],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    assert clients.stdout and clients.stdout.readline() == "ready\n"
    return clients


def judge(d: Drill, clients: subprocess.Popen[str]) -> None:
    """Checks that acknowledged increments <= value <= acknowledged increments + those in doubt."""
    report = json.loads(clients.communicate(timeout=90)[0])
    numbers = report["numbers"]
    wrong = {key: n for key, n in numbers.items() if not n["counted"] <= n["now"] <= n["counted"] + n["unknown"]}
    counted, unknown = (sum(n[what] for n in numbers.values()) for what in ("counted", "unknown"))
    d.check(f"{counted} increments were counted once, {unknown} may have happened",
            not wrong and counted > 0, wrong or "")
    if report["problems"]:
        d.tell("errors", report["problems"])


@drill("copies-count", "redis-py, pymemcache and libslipring increment counters while leaders are killed", 45,
       copies=COPIES, lacks=lacking)
def count_through_kills(d: Drill) -> None:
    await_replication(d)
    clients = count(d, 20)
    for node in ("n4", "n5"):
        time.sleep(2)
        os.kill(d.lab.pid(node), signal.SIGKILL)
        time.sleep(2)
        d.lab("start", node)
        await_replication(d)
    judge(d, clients)


@drill("copies-count-loss", "the same with 30 % packet loss between nodes", 90, copies=COPIES, lacks=lacking)
def count_through_loss(d: Drill) -> None:
    await_replication(d)
    clients = count(d, 26)  # creates the counters, which could fail under loss
    for node in d.nodes:
        d.lab("loss", node, "16.3%")  # a packet passes two ports, which makes 30 %
    time.sleep(3)
    os.kill(d.lab.pid("n4"), signal.SIGKILL)
    time.sleep(22)
    d.lab("heal")
    d.lab("start", "n4")
    await_replication(d)
    judge(d, clients)
