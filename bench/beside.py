"""Two builds in one run: `--beside BUILD` measures another commit's programs by turns with these, on the same machine in the same mood."""
from __future__ import annotations

import os
from argparse import Namespace
from collections.abc import Callable, Sequence

from harness import BUILD, BenchError, median, table

NOISE = 1.1  # what a median of nine turns may differ by from the next such median, on a shared machine


def builds(args: Namespace) -> list[str]:
    """Folders of the builds to measure: ours, and the one that the user named."""
    if not args.beside:
        return [BUILD]
    other = os.path.abspath(args.beside)
    if os.path.realpath(other) == os.path.realpath(BUILD):
        raise BenchError(f"--beside {args.beside} is the build that is measured anyway: name that of another commit")
    return [BUILD, other]


def in_turn(names: Sequence[str], turn: int) -> list[str]:
    """Each is first as often as the others: what the machine does meanwhile has no favourite."""
    first = turn % len(names)
    return [*names[first:], *names[:first]]


def compare(what: str, other: str, cycles: dict[str, tuple[list[float], list[float]]], judge: Callable[..., None]) -> dict[str, float]:
    """`cycles` has two lists for each load, ours and the other build's, with a value for each turn. Prints both medians, and judges the
    median of the turns' ratios. On a busy machine the lowest values say more: other programs' time slices are in all the others."""
    by_turn = {load: [a / b for a, b in zip(ours, theirs)] for load, (ours, theirs) in cycles.items()}
    ratios = {load: median(each) for load, each in by_turn.items()}
    table([[f"{what}, medians", "this build", other, "ratio", "in single turns", "of the lowest"]] +
          [[load, f"{median(ours):.0f}", f"{median(theirs):.0f}", f"{ratios[load]:.2f}",
            f"{min(by_turn[load]):.2f}..{max(by_turn[load]):.2f}", f"{min(ours) / min(theirs):.2f}"]
           for load, (ours, theirs) in cycles.items()])
    for load, ratio in ratios.items():
        judge(f"{load}: cycles with this build, of those with {other}", ratio, NOISE)
    return ratios
