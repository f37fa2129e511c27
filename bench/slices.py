"""Measures several nodes under the same load by time slicing: each gets both CPUs for 20 ms in turn.

In a virtual machine the cycles per frame over vhost double and halve within seconds, so two consecutive runs of one
build differ by more than most changes do. With short slices all nodes meet the same machine conditions.
"""
from __future__ import annotations

import os
import signal
import tempfile
import time
from argparse import Namespace
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from subprocess import DEVNULL, Popen
from typing import Any, NamedTuple

from beside import builds, compare, in_turn
from cpu_guard import undisturbed
from harness import BenchError, end, json_of, start, take_huge_pages
from places import GENERATOR_PAGES, SERVER_CPU, Vhost, start_slipring, with_tries

SLICE_S = 0.02
DRAIN_S = 0.002  # lets a node answer the requests in flight; otherwise the pause would count as busy cycles

Options = Sequence[object]
Figures = dict[str, Any]
Turn = dict[str, dict[str, Figures]]  # by node and load


class Node(NamedTuple):
    vhost: Vhost
    process: Popen[str]


def pause(process: Popen[str]) -> None:
    """Stops the program but not its `timeout` wrapper, which must still be able to wake it and end it."""
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGSTOP)
        os.kill(process.pid, signal.SIGCONT)


def resume(process: Popen[str]) -> None:
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGCONT)


def one_load(nodes: Sequence[Node], options: Options) -> list[Figures]:
    """Returns the figures of each node's generator. The nodes are paused before and after the call."""
    take_huge_pages(GENERATOR_PAGES * len(nodes))
    with ExitStack() as stack:
        generators = []
        for node in nodes:
            generators.append(start(node.vhost.generator(*options), limit=120, stdin=DEVNULL))
            stack.callback(end, generators[-1])
            pause(generators[-1])
        while any(generator.poll() is None for generator in generators):
            for node, generator in zip(nodes, generators):
                resume(node.process)
                resume(generator)
                time.sleep(SLICE_S)
                pause(generator)
                time.sleep(DRAIN_S)
                pause(node.process)
        figures = [json_of(generator)[0] for generator in generators]
    return figures


def one_turn(nodes: Mapping[str, tuple[str, str]], loads: Mapping[str, Options], stores: str, seconds: float) -> Turn:
    with ExitStack() as stack:
        started = []
        for build, settings in nodes.values():
            vhost = Vhost(stack.enter_context(tempfile.TemporaryDirectory()))
            started.append(Node(vhost, start_slipring(vhost, build, settings)))
            stack.callback(end, started[-1].process)
            vhost.generate(*loads[stores], "--warm", 0, "--seconds", 0.01)
            pause(started[-1].process)
        pids, runs = [node.process.pid for node in started], {}
        for load, options in loads.items():
            run = partial(one_load, started, [*options, "--loaded", "--seconds", seconds * len(nodes)])
            runs[load] = undisturbed("slipring", pids, {SERVER_CPU}, partial(with_tries, run))
    return {name: {load: runs[load][i] for load in loads} for i, name in enumerate(nodes)}


def in_slices(nodes: Mapping[str, tuple[str, str]], loads: Mapping[str, Options], stores: str,
              args: Namespace) -> list[Turn]:
    """Measures every load on every node, `args.repeat` times.

    `nodes` maps a name to a build and extra settings. `loads` maps a name to the generator's options. The load named by
    `stores` runs first, to store the keys. Only cycles and counts are meaningful in the result, because rates and
    latencies include the pauses.
    """
    turns = []
    for turn in range(args.repeat):
        turns.append(one_turn({name: nodes[name] for name in in_turn(list(nodes), turn)}, loads, stores, args.seconds))
        for name, runs in turns[-1].items():
            for load, run in runs.items():
                if run["not_found"] or run["refused"]:
                    raise BenchError(f"{name}, {load}: {run['not_found']} keys not found and "
                                     f"{run['refused']} requests refused, so its cycles are not comparable")
    return turns


def compare_nodes(what: str, figure: str, loads: Mapping[str, Options], stores: str, args: Namespace) -> Figures:
    """Compares one server figure between this build and that of `--beside`. Returns the record for the history."""
    ours, theirs = builds(args)
    turns = in_slices({"this build": (ours, ""), args.beside: (theirs, "")}, loads, stores, args)

    def of(name: str, load: str) -> list[float]:
        return [turn[name][load]["server"][figure] for turn in turns]

    cycles = {load: (of("this build", load), of(args.beside, load)) for load in loads}
    return {"beside": {"build": args.beside, "slice_s": SLICE_S, figure: cycles,
                       "ratios": compare(what, args.beside, cycles)}}
