"""Starts Pktgen with a pcap file and a Lua script, and reads the script's results."""
import fcntl
import os
import pty
import select
import shutil
import struct
import subprocess
import termios
import time
from dataclasses import dataclass, field
from importlib import import_module
from typing import Any

HOME_PAGE = "https://github.com/pktgen/Pktgen-DPDK"
FOLDER = os.path.dirname(os.path.realpath(__file__))
HUGE_PAGES = 800  # Pktgen keeps 24576 buffers of 10 KiB in each of its pools
harness: Any = import_module("harness")


@dataclass
class Generator:
    """How to start Pktgen: the program, its EAL arguments, and its matrix of lcores and ports."""
    program: str
    eal: list[str]
    matrix: str
    options: list[str] = field(default_factory=list)        # extra Pktgen options
    settings: dict[str, str] = field(default_factory=dict)  # environment of the Lua scripts


def find_pktgen(path: str) -> str:
    found = shutil.which(path)
    if not found:
        raise harness.BenchError(f"{path}: no such program. Debian does not package Pktgen; get it from {HOME_PAGE}, "
                                 "build it with Lua, and name it with --pktgen or $PKTGEN")
    return found


def read_results(path: str) -> list[dict[str, Any]]:
    """Parses lines of NAME=VALUE words. Numeric values become numbers."""
    results = []
    for line in harness.read(path).splitlines():
        result: dict[str, Any] = {}
        for word in line.split():
            name, _, value = word.partition("=")
            try:
                result[name] = int(value)
            except ValueError:
                try:
                    result[name] = float(value)
                except ValueError:
                    result[name] = value
        results.append(result)
    return results


def drain(process: "subprocess.Popen[bytes]", screen: int, until: float) -> bytes:
    """Reads Pktgen's terminal, because Pktgen blocks when nobody does. Returns the end of the output."""
    output = b""
    while time.monotonic() < until:
        if select.select([screen], [], [], 0.2)[0]:
            try:
                output = (output + os.read(screen, 65536))[-20000:]
            except OSError:  # Pktgen has closed the terminal
                break
        elif process.poll() is not None:
            break
    return output


def run_script(generator: Generator, script: str, pcap: str, limit: float) -> list[dict[str, Any]]:
    """Runs the script and returns its results. Pktgen is killed after `limit` seconds."""
    out = f"{pcap}.results"
    command = ["timeout", "-k", "2", str(int(limit) + 5), generator.program, *generator.eal, "--", "-m",
               generator.matrix, *generator.options, "-s", f"0:{pcap}", "-f", f"{FOLDER}/{script}"]
    harness.take_huge_pages(HUGE_PAGES + 2 * os.path.getsize(pcap) // (2 << 20))
    screen, terminal = pty.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", 50, 160, 0, 0))
    process = subprocess.Popen(command, stdin=terminal, stdout=terminal, stderr=terminal, start_new_session=True,
                               env={**os.environ, **generator.settings, "TERM": "xterm", "BENCH_FOLDER": FOLDER,
                                    "BENCH_RESULTS": out})
    harness.running.append(process)  # the harness ends it on exit at the latest
    os.close(terminal)
    try:
        output = drain(process, screen, time.monotonic() + limit)
    finally:
        harness.end(process)
        os.close(screen)
    results = read_results(out)
    errors = [result["text"] for result in results if result["kind"] == "error"]
    if errors or not results:
        tail = output.decode(errors="replace")[-1500:]
        raise harness.BenchError(f"Pktgen, {script}: " + (errors[0].replace("_", " ") if errors else
                                 f"ended with status {process.returncode} and no result:\n{tail}"))
    return results
