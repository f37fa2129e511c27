"""Pulls and restores each cable of a node that has a spare port, under the load of cable_clients.py."""
from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

HERE = os.path.dirname(os.path.realpath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
LIBRARY = os.path.join(ROOT, os.environ.get("SLIPRING_BUILD") or "build/release", "libslipring.so.0")


@dataclass
class Cables:
    """The two cables of a node. `links` returns the field of that name in /cluster/status."""
    plug: Callable[[int, bool], object]
    links: Callable[[], list[dict[str, Any]]]


class Load:
    """`with Load(...) as load:` runs the clients in a network namespace."""

    def __init__(self, netns: str, addresses: Sequence[str], timeout: float) -> None:
        self.timeout = timeout
        self.process = subprocess.Popen(
            ["ip", "netns", "exec", netns, "env", f"PYTHONPATH={ROOT}/lib/client/python", f"SLIPRING_LIBRARY={LIBRARY}",
             "/usr/bin/python3", "-B", f"{HERE}/cable_clients.py", str(timeout), *addresses],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.writes = 0

    def __enter__(self) -> Load:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.communicate()

    def pauses(self) -> dict[str, float]:
        """Each protocol's longest wait since the last call. Fails if a connection or a write was lost."""
        assert self.process.stdin and self.process.stdout
        print(file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        assert line, "the clients have ended"
        report = json.loads(line)
        assert not report["problems"], report["problems"]
        self.writes = report["writes"]
        return dict(report["pauses"])

    def await_links(self, cables: Cables, are_up: list[bool], active: int) -> None:
        wanted = [("up" if is_up else "down", port == active) for port, is_up in enumerate(are_up)]
        until = time.monotonic() + self.timeout
        while (found := [(link["link"], link["active"]) for link in cables.links()]) != wanted:
            assert time.monotonic() < until, f"the links are {found} instead of {wanted}"
            time.sleep(0.1)

    def pull_each(self, cables: Cables, seconds: float) -> dict[str, float]:
        """Pulls the spare's cable, and then the one in use twice. Returns each protocol's longest pause."""
        active = [link["active"] for link in cables.links()].index(True)
        self.await_links(cables, [True, True], active)
        self.pauses()
        for port in 1 - active, active, 1 - active:
            active = 1 - port
            for is_plugged in False, True:
                cables.plug(port, is_plugged)
                time.sleep(seconds)
                self.await_links(cables, [is_plugged or other != port for other in (0, 1)], active)
        return self.pauses()


def pauses_text(pauses: dict[str, float]) -> str:
    return ", ".join(f"{protocol} {1000 * seconds:.0f} ms" for protocol, seconds in pauses.items())
