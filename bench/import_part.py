"""Keys per second of slipring import, export --rdb and migrate, beside Valkey loading and saving the same keys."""
from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import tempfile
import time
from argparse import Namespace
from typing import Any

from collections_part import connect
from harness import BenchError, median, output, program, read, table
from sockets_part import HOST, builds, free_ports, node, serving

PEER, VALUE_LEN = "valkey-server", 100


def timed(*words: object) -> tuple[float, int]:
    """The seconds of a command of ours, and its peak of resident memory in MiB."""
    with subprocess.Popen([program("slipring"), *map(str, words), "--json"], stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL, text=True) as process:
        peak = 0
        while process.poll() is None:
            peak = max([peak, *map(int, re.findall(r"VmHWM:\s*(\d+)", read(f"/proc/{process.pid}/status")))])
            time.sleep(0.05)
        facts = json.loads(process.communicate()[0])
    if "error" in facts:
        raise BenchError(facts["error"])
    return facts["seconds"], peak >> 10


def measure(args: Namespace, keys: int, folder: str) -> dict[str, tuple[float, int]]:
    ports, runs = free_ports("RESP"), {}
    with serving([PEER, "--bind", HOST, "--port", ports["RESP"], "--save", "", "--dir", folder, "--dbfilename",
                  f"{time.time_ns()}.rdb", "--enable-debug-command", "yes", "--repl-diskless-sync-delay", 0], ports), \
            node(builds(args)[0], "--memory=4G") as ours, connect((HOST, ports["RESP"])) as peer, \
            connect((HOST, ours.ports["RESP"])) as client:
        target = ("--node", f"redis://{HOST}:{ours.ports['RESP']}")
        peer.call("DEBUG", "POPULATE", keys, "key", VALUE_LEN)
        for label, command in ("Valkey's own save", ["SAVE"]), ("Valkey's own load", ["DEBUG", "RELOAD", "NOSAVE"]):
            began = time.monotonic()
            peer.call(*command)
            runs[label] = (time.monotonic() - began, 0)
        path, = (f"{folder}/{name}" for name in os.listdir(folder))
        runs["import"] = timed("import", *target, path)
        runs["export --rdb"] = timed("export", "--rdb", *target, path)
        client.call("FLUSHALL")
        runs["migrate"] = timed("migrate", "--finish", *target, f"redis://{HOST}:{ports['RESP']}")
        os.unlink(path)
    return runs


def part_import(args: Namespace) -> dict[str, Any]:
    """A run of less than a tenth of a second only tries the benchmark out, with fewer keys."""
    if not shutil.which(PEER):
        raise BenchError(f"{PEER} is not on PATH: `scripts/deps test` installs it in build/clients")
    sizes = (1_000_000, 10_000_000) if args.seconds >= 0.1 else (10_000, 20_000)
    with tempfile.TemporaryDirectory() as folder:
        turns = {keys: [measure(args, keys, folder) for _ in range(min(args.repeat, 3))] for keys in sizes}
    results = {label: [(keys / median([turn[label][0] for turn in turns[keys]]), turns[keys][0][label][1])
                       for keys in sizes] for label in turns[sizes[0]][0]}
    table([[f"strings of {VALUE_LEN} bytes", *(it for keys in sizes for it in (f"keys/s of {keys}", "command's MiB"))],
           *([label, *(it for rate, mib in row for it in (f"{rate:.0f}", str(mib or "-")))]
             for label, row in results.items())])
    return {"sizes": sizes, "runs": results, "versions": {PEER: output(PEER, "--version")}}
