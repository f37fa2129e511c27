"""`bench/run peers --profile`: where the CPUs' time goes in each rate row, from one more turn under perf(1)."""
from __future__ import annotations

import collections
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Collection

from harness import BenchError, end, output, start, table

OWN, KERNEL, CLIENT, RELAY, IDLE, OTHER = "server's code", "kernel for it", "client", "relay", "idle", "other"
XDP = "of all: XDP"
BY_NAME = {"redis-benchmark": CLIENT, "bench_tap": RELAY, "bench_relay": RELAY, "swapper": IDLE}
XDP_FUNCTION = "veth_poll"  # copies each frame for the XDP program, and again into the AF_XDP socket
SAMPLES_PER_S = 1999


def count_samples(script: str, pids: Collection[int]) -> collections.Counter[str]:
    """Each paragraph of `perf script` is a sample: the thread's name and pid, then its stack from the top."""
    counts: collections.Counter[str] = collections.Counter()
    for sample in re.split(r"\n\s*\n", script.strip()):
        head, *stack = (line.split() for line in sample.splitlines())
        if int(head[-1]) in pids:
            counts[KERNEL if stack and int(stack[0][0], 16) >> 63 else OWN] += 1
        else:
            counts[BY_NAME.get(head[0], OTHER)] += 1
        counts[XDP] += any(frame[-1] == XDP_FUNCTION for frame in stack)
    return counts


class Profiles:
    def __init__(self) -> None:
        if not shutil.which("perf"):
            raise BenchError("--profile needs perf on PATH: install Debian's linux-perf")
        self.shares: dict[str, dict[str, float]] = {}  # per cent of all samples, by row and product

    def take(self, label: str, product: str, pids: Collection[int], turn: Callable[[], object]) -> None:
        with tempfile.TemporaryDirectory() as folder:
            # perf records while its command runs: from the empty line to the end of cat's input.
            perf = start(["perf", "record", "-N", "-B", "-a", "-g", "-e", "cpu-clock", "-F", SAMPLES_PER_S,
                          "-o", f"{folder}/data", "--", "sh", "-c", "echo && exec cat"], stdin=subprocess.PIPE)
            try:
                if perf.stdout.readline():
                    turn()
                said = perf.communicate()[1]
            finally:
                end(perf)
            script = output("perf", "script", "-i", f"{folder}/data", "-F", "comm,pid,ip,sym", "--no-inline")
        if perf.returncode or not script:
            raise BenchError(f"perf recorded nothing: {said.strip()[-300:]}")
        counts = count_samples(script, pids)
        total = counts.total() - counts[XDP]
        self.shares[f"{label}: {product}"] = {kind: round(100 * counts[kind] / total, 1)
                                              for kind in (OWN, KERNEL, CLIENT, RELAY, IDLE, OTHER, XDP)}

    def show(self) -> None:
        if self.shares:
            table([[f"% of the samples of {os.cpu_count()} CPUs", *next(iter(self.shares.values()))],
                   *([line, *(f"{share:.0f}" for share in shares.values())] for line, shares in self.shares.items())])
