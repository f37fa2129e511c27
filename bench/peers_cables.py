"""The cables of `bench/run peers`. All servers of a run get the same kind.

AF_XDP takes neither jumbo frames nor merged ones, so nodes use kernel sockets with those cables.
"""
from __future__ import annotations

import subprocess
from typing import Any

from harness import BenchError

PLAIN, JUMBO, OFFLOAD = CABLES = ("plain", "jumbo", "offload")
JUMBO_MTU = 9000


def node_settings(cable: str) -> dict[str, str]:
    return {"cluster.mtu": str(JUMBO_MTU)} if cable == JUMBO else {}


def run_in(namespace: str, *command: object) -> None:
    done = subprocess.run(["ip", "netns", "exec", namespace, *map(str, command)], text=True, capture_output=True)
    if done.returncode:
        raise BenchError(f"{' '.join(map(str, command))}: {done.stderr.strip()}")


def fit(lab: Any, nodes: int, cable: str) -> None:
    """Changes both ends of the data cables of a lab's client and nodes. They are plain before."""
    for name, port in [("client", "pc"), *((f"n{i}", f"p{i}") for i in range(1, nodes + 1))]:
        for namespace, device in ((f"{lab.name}-{name}", "e0"), (f"{lab.name}-sw", port)):
            if cable == JUMBO:
                run_in(namespace, "ip", "link", "set", device, "mtu", JUMBO_MTU)
            elif cable == OFFLOAD:
                run_in(namespace, "ethtool", "-K", device, "tx", "on", "tso", "on", "tx-udp-segmentation", "on")
