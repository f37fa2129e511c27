"""Compares two builds in one run.

`--beside BUILD` alternates between this build and another commit's, so both meet the same machine conditions.
"""
from __future__ import annotations

import os
from argparse import Namespace
from collections.abc import Sequence

from harness import BUILD, BenchError, headline, median, table


def builds(args: Namespace) -> list[str]:
    """Returns the folders of the builds to measure: this one, and the one named by --beside."""
    if not args.beside:
        return [BUILD]
    other = os.path.abspath(args.beside)
    if os.path.realpath(other) == os.path.realpath(BUILD):
        raise BenchError(f"--beside {args.beside} is the current build: name the build of another commit")
    return [BUILD, other]


def in_turn(names: Sequence[str], turn: int) -> list[str]:
    """Rotates the order for each turn, so that drift of the machine favours no name."""
    first = turn % len(names)
    return [*names[first:], *names[:first]]


def compare(what: str, other: str, cycles: dict[str, tuple[list[float], list[float]]]) -> dict[str, float]:
    """Prints the medians of both builds, and the median of the per-turn ratios.

    `cycles` maps each load to two lists, this build's and the other's, with one value per turn. On a busy machine the
    minima are more reliable, because all other values include time slices of other programs.
    """
    by_turn = {load: [a / b for a, b in zip(ours, theirs)] for load, (ours, theirs) in cycles.items()}
    ratios = {load: median(each) for load, each in by_turn.items()}
    table([[f"{what}, medians", "this build", other, "ratio", "range of turns", "ratio of minima"]] +
          [[load, f"{median(ours):.0f}", f"{median(theirs):.0f}", f"{ratios[load]:.2f}",
            f"{min(by_turn[load]):.2f}..{max(by_turn[load]):.2f}", f"{min(ours) / min(theirs):.2f}"]
           for load, (ours, theirs) in cycles.items()])
    for load, ratio in ratios.items():
        headline(f"{load}: cycles with this build, relative to {other}", ratio)
    return ratios
