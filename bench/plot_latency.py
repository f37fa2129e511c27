#!/usr/bin/python3
"""Draws doc/reference/latency.svg with gnuplot from bench/history/openloop.jsonl."""
import json
import subprocess
import sys

sys.dont_write_bytecode = True
from harness import ROOT  # noqa: E402
from latency_part import Run, kept_up, middle_runs  # noqa: E402
from plot_membership import block  # noqa: E402

SHOWN = ("slipring, native", "slipring, RESP", "memcached 1.6, UDP", "memcached 1.6, TCP", "Valkey")
COLOURS = (1, 2, 3, 4, 7)  # gnuplot's fifth is a pale yellow
PERCENTILES = ("p50", "p99", "p99.9")


def draw(runs: dict[str, list[Run]], path: str) -> None:
    labels = [label for label in SHOWN if label in runs]
    script = "".join(block(f"curve{i}", [[run["offered_per_s"] / 1000, *(run["latency_us"][p] for p in PERCENTILES)]
                                         for run in middle_runs(runs[label]) if kept_up(run)])
                     for i, label in enumerate(labels))
    script += f"""
set terminal svg size 1050,440 font 'sans,11' background rgb 'white'
set output '{path}'
set multiplot layout 1,3
set key outside top center vertical maxrows 5 samplen 2
set grid
set logscale y
set xlabel 'thousand GETs per second'
"""
    for column, percentile in enumerate(PERCENTILES, 2):
        script += f"set ylabel '{percentile}, microseconds'\nplot " + ", ".join(
            f"$curve{i} using 1:{column} with linespoints linecolor {COLOURS[i]} title '{label}'"
            for i, label in enumerate(labels)) + "\n"
    subprocess.run(["gnuplot"], input=script, text=True, check=True)


if __name__ == "__main__":
    with open(f"{ROOT}/bench/history/openloop.jsonl") as history:
        draw(json.load(history)["runs"], f"{ROOT}/doc/reference/latency.svg")
