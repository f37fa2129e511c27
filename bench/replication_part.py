"""bench/run replication: how long writes pause when a node dies, and the CPU cost of replication."""
from __future__ import annotations

import os
import signal
import sys
import time
from argparse import Namespace
from typing import Any

from beside import builds, in_turn
from harness import BUILD, ROOT, headline, median, program, run_json, table
from writers import Writers

sys.path.insert(0, os.path.join(ROOT, "tests/system"))
import cluster  # noqa: E402
import rack  # noqa: E402

NODES, ENTRY_NODES = 5, ("n1", "n2")  # clients use only these nodes, which are never killed
COPIES = 3
SETTINGS = {"cluster.lease_time": "100ms"}  # the default; the lab sets a longer one
FAILOVER_TIMEOUT_S = 5.0  # for writes to resume
VALUE_1K = ("--value", "1024", "--batch", "32")  # larger batches of such values do not fit a burst


# --- a node dies ------------------------------------------------------------------

def leaders(lab: cluster.Cluster) -> list[list[str]]:
    """Returns the names of each slot's owners. The first owner is the leader."""
    ring = lab.get("n1", "/cluster/ring?slots=true")
    names = [member["node_id"] for member in ring["members"]]
    return [[names[position] for position in owners] for owners in zip(*ring["slots"])]


def await_replication(lab: cluster.Cluster, replicated: bool = True) -> None:
    """Waits until no slot is under-replicated."""
    def is_replicated() -> bool:
        copies = [lab.status(node)["copies"] for node in lab.nodes()]
        return lab.settled() and all(of["state"] == ("kept" if replicated else "none") and of["slots_short"] == 0
                                     for of in copies)
    rack.wait_for(is_replicated, 60, "replication of all slots")


def ms_until_event(events: list[dict[str, Any]], at_ms: float, **wanted: Any) -> float | None:
    """Returns the milliseconds from `at_ms` to the first event with the wanted fields."""
    return next((event["time_ms"] - at_ms for event in events
                 if event["time_ms"] >= at_ms and all(event[key] == value for key, value in wanted.items())), None)


def kill(lab: cluster.Cluster, writers: Writers, victim: str, freezes: bool) -> dict[str, Any]:
    """Kills or freezes a node and restarts it, while writing one of its slots for each node that will take over."""
    while True:
        owners = leaders(lab)
        successors = {after[1]: slot for slot, after in enumerate(owners) if after[0] == victim}
        writers.set_slots({slot: successor for successor, slot in successors.items()})
        time.sleep(0.5)
        if leaders(lab) == owners:
            break
        await_replication(lab)  # leaders changed because a node was suspected
    pid = lab.pid(victim)  # the lookup is slow, so do it before timing starts
    writers.begin()
    at_ms = time.time() * 1000
    os.kill(pid, signal.SIGSTOP if freezes else signal.SIGKILL)
    rack.wait_for(writers.all_resumed, FAILOVER_TIMEOUT_S, f"writes to keys of {victim}")
    time.sleep(0.5)
    gap, entry_node, successor = writers.longest()
    if freezes:
        lab.kill(victim)
    events_of = {node: lab.events(node, at_ms) for node in lab.nodes()}
    suspected = [ms_until_event(events, at_ms, event="state", node_id=victim, status="Suspected")
                 for events in events_of.values()]
    refused = dict(writers.refused)
    writers.begin()
    lab("start", victim)
    await_replication(lab)
    return {"node": victim, "frozen": freezes, "gap_ms": gap, "asked": entry_node, "new_leader": successor,
            "refused": refused,
            "suspected_ms": min((ms for ms in suspected if ms is not None), default=None),
            "epoch_ms": ms_until_event(events_of[successor], at_ms, event="epoch"),
            "epochs": sum(event["event"] == "epoch" and event["time_ms"] < at_ms + gap
                          for event in events_of[successor]),
            "gap_at_return_ms": writers.longest()[0]}


def kills(count: int, freezes: bool, build: str = BUILD) -> list[dict[str, Any]]:
    victims = [f"n{i + 1}" for i in range(NODES) if f"n{i + 1}" not in ENTRY_NODES]
    with cluster.cluster("copies", nodes=NODES, settings=SETTINGS, arguments=("--rf", COPIES), build=build) as lab:
        await_replication(lab)
        writers = Writers(lab, ENTRY_NODES)
        try:
            return [kill(lab, writers, victims[i % len(victims)], freezes) for i in range(count)]
        finally:
            writers.end()


def show_kills(runs: list[dict[str, Any]]) -> None:
    def stage(begin: str | None, end: str) -> list[float]:
        both = [(run[begin] if begin else 0, run[end]) for run in runs]
        return [after - before for before, after in both if None not in (before, after)]
    how = "kill -STOP" if runs[0]["frozen"] else "kill -9"
    rows = [[f"{len(runs)} times {how} of one of {NODES} nodes, ms", "median", "longest"]]
    for text, values in (("writes to its keys were not acknowledged for", stage(None, "gap_ms")),
                         ("until another node suspects it", stage(None, "suspected_ms")),
                         ("from then until the new leader has the epoch", stage("suspected_ms", "epoch_ms")),
                         ("from then until the new leader answers", stage("epoch_ms", "gap_ms")),
                         ("pause in writes when it returns and leads again", stage(None, "gap_at_return_ms"))):
        rows.append([text, f"{median(values):.0f}", f"{max(values, default=float('nan')):.0f}"])
    table(rows)
    gaps = [run["gap_ms"] for run in runs]
    headline("ms without acknowledged writes after a kill, longest", max(gaps))
    headline("ms without acknowledged writes after a kill, median", median(gaps))


def compare_kills(args: Namespace) -> dict[str, Any]:
    """Failover with this build and with that of `--beside`. The builds take turns, each time with a new cluster."""
    folders = dict(zip(("this build", args.beside), builds(args)))
    runs: dict[str, list[dict[str, Any]]] = {name: [] for name in folders}
    turns = min(args.repeat, args.kills)
    for turn in range(turns):
        for name in in_turn(list(folders), turn):
            runs[name] += kills(len(range(turn, args.kills, turns)), args.freeze, folders[name])
    for name, same in runs.items():
        print(f"  {name}:")
        show_kills(same)
    ours, theirs = (median([run["gap_ms"] for run in same]) for same in runs.values())
    headline(f"median pause in writes with this build, relative to {args.beside}", ours / theirs)
    return {"settings": SETTINGS, "kills": runs["this build"],
            "beside": {"build": args.beside, "kills": runs[args.beside], "ratio": ours / theirs}}


# --- cost of replication ----------------------------------------------------------

def costs(args: Namespace) -> list[dict[str, Any]]:
    """Measures three-node clusters with replication factors 1, 2 and 3 in turn."""
    runs: list[dict[str, Any]] = []
    for turn in range(args.repeat):
        for copies in in_turn(("1", "2", "3"), turn):
            with cluster.cluster("cost", nodes=3, settings=SETTINGS, arguments=("--rf", copies)) as lab:
                await_replication(lab, copies != "1")
                nodes = [f"{lab.address(node)},{lab.pid(node)}" for node in lab.nodes()]
                runs += [{"copies": int(copies), "turn": turn, **run} for run in run_json(
                    [os.path.join(ROOT, "scripts/lab"), "exec", program("bench/bench_replication"), "--seconds",
                     args.seconds / 4, *nodes],
                    env=lab.env)]
    return runs


FIGURES = {"busy_cycles": "busy cycles of all nodes", "cpu_ns": "CPU time of all nodes, ns",
           "ops_per_s": "operations/s"}


def show_costs(runs: list[dict[str, Any]]) -> dict[str, float]:
    def figures(op: str, window: int, copies: int, figure: str) -> list[float]:
        return [run[figure] for run in runs if (run["op"], run["window"], run["copies"]) == (op, window, copies)]

    def ratio(op: str, window: int, copies: int, figure: str) -> float:
        pairs = zip(figures(op, window, copies, figure), figures(op, window, 1, figure))
        return float(median([a / b for a, b in pairs]))
    ratios: dict[str, float] = {}
    for figure, text in FIGURES.items():
        rows = [[text, "1 copy", "2 copies", "3 copies", "ratio 2:1", "ratio 3:1"]]
        for op, window in dict.fromkeys((run["op"], run["window"]) for run in runs):
            of = [ratio(op, window, copies, figure) for copies in (2, 3)]
            ratios[f"{figure} of {op}, {window} in flight"] = of[1]
            medians = [median(figures(op, window, copies, figure)) for copies in (1, 2, 3)]
            rows.append([f"{op.upper()}, {window} in flight"] + [f"{value:.0f}" for value in medians] +
                        [f"{value:.2f}" for value in of])
        table(rows)
    headline("batched SET: busy cycles with three copies, relative to one", ratios["busy_cycles of set, 128 in flight"])
    for window in (1, 128):
        load = f"get, {window} in flight"
        headline(f"{load}: busy cycles with three copies, relative to one", ratios[f"busy_cycles of {load}"])
        headline(f"{load}: operations/s with three copies, relative to one", ratios[f"ops_per_s of {load}"])
    return ratios


def commit_cycles(args: Namespace, *options: str) -> list[dict[str, Any]]:
    """Cycles of a SET with three copies at each thread, without a NIC."""
    command = [program("bench/bench_commit"), *options]
    runs: list[dict[str, Any]] = [run for _ in range(args.repeat) for run in run_json(command)]
    batches = list(dict.fromkeys(run["batch"] for run in runs))
    rows = [[" ".join(["SET with three copies, cycles without a NIC", *options])]
            + [f"batch of {batch}" for batch in batches]]
    for thread in runs[0]["cycles"]:
        medians = [median([run["cycles"][thread] for run in runs if run["batch"] == batch]) for batch in batches]
        rows.append([thread] + [f"{value:.0f}" for value in medians])
    table(rows)
    return runs


def part_replication(args: Namespace) -> dict[str, Any]:
    if args.beside:
        return compare_kills(args)
    dead = kills(args.kills, args.freeze)
    show_kills(dead)
    spent = costs(args)
    return {"settings": SETTINGS, "kills": dead, "costs": spent, "ratios": show_costs(spent),
            "commit": commit_cycles(args), "commit_with_threads": commit_cycles(args, "--threads"),
            "commit_1k": commit_cycles(args, *VALUE_1K),
            "commit_1k_with_threads": commit_cycles(args, *VALUE_1K, "--threads")}
