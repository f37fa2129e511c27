"""A forwarded GET: cycles of each hop in one process, and beside an owner-direct one in a cluster of three nodes."""
import contextlib
import itertools
import json
import os
import sys

from harness import ROOT, headline, median, program, redis_figures, run_json, table

sys.path.insert(0, os.path.join(ROOT, "tests/system"))
import cluster  # noqa: E402


def hops(args):
    """Medians over the runs of each figure, by where the core runs and by batch."""
    runs = [r for _ in range(args.repeat) for core in ("worker", "thread")
            for r in run_json([program("bench/bench_hops"), "--rounds", 10000, "--core", core])]
    for core in ("worker", "thread"):
        show_hops(core, [r for r in runs if r["core"] == core])
    return runs


def show_hops(core, runs):
    rows = [[f"forwarded GET, cycles over both nodes, core on {core}"]]
    of = {b: [r for r in runs if r["batch"] == b] for b in dict.fromkeys(r["batch"] for r in runs)}
    rows[0] += [f"batch of {b}" for b in of]
    for hop in runs[0]["hops"]:
        rows.append([hop] + [f"{median([r['hops'][hop] for r in same]):.0f}" for same in of.values()])
    rows.append(["all"] + [f"{median([r['cycles_per_get']['p50'] for r in same]):.0f}" for same in of.values()])
    table(rows)


# The CPUs that the nodes have; who needs a time slice of another's process waits longer than a GET takes.
OWN, SHARED, CORES_APART = "a CPU each", "3 on 2 CPUs", "3 on 2 CPUs, cores on threads"


def run_on(cpu, pid):
    for thread in os.listdir(f"/proc/{pid}/task"):
        os.sched_setaffinity(int(thread), {cpu})


@contextlib.contextmanager
def nodes_with(cpus):
    """A settled cluster, and what a client's command is started by."""
    if cpus == OWN:
        # They poll. The client sleeps while it waits, on the CPU of the node that it asks: as a real-time thread it has that at once, and
        # what it takes from the node is the same for both kinds of keys.
        count, settings, prefix = 2, {"cluster.core": "worker", "idle": "busy"}, ("chrt", "-f", "1", "taskset", "-c", "0")
    else:
        count, settings, prefix = 3, {"cluster.core": "worker" if cpus == SHARED else "thread"}, ()
    with cluster.cluster("bf", nodes=count, settings=settings) as lab:
        lab.await_settled(60)
        for cpu, node in enumerate(("n1", "n2") if cpus == OWN else ()):
            run_on(cpu, lab.pid(node))
        yield lab, prefix


def native_clients(args, cpus, clients):
    """Round trips and busy cycles of both nodes' workers and cores, through real NICs of the lab; and what the scheduler gave their threads."""
    runs = []
    with nodes_with(cpus) as (lab, prefix):
        for client in clients * args.repeat:
            out = lab.exec(*prefix, program("bench/bench_forward"), "--server", lab.address("n1"), "--owner", lab.address("n2"),
                           "--seconds", args.seconds / 8, "--turns", 3, "--client", client,
                           "--pids", f"{lab.pid('n1')},{lab.pid('n2')}", timeout=300).stdout
            runs += [{"cpus": cpus, **json.loads(line)} for line in out.splitlines()]
    return runs


def redis_clients(args):
    """Whose GETs are forwarded in practice: clients that do not know the ring, over TCP. By turns a key of the node asked and one of another's."""
    runs = []
    with nodes_with(SHARED) as (lab, _):
        keys = {lab.get("n1", f"/v1/owners/k{i}")["owners"][0]["node_id"]: f"k{i}" for i in range(50)}
        for key in keys.values():
            assert lab.http("n1", "PUT", f"/v1/cache/{key}", b"v" * 64)[0] == 200
        for window, _, (mode, owner) in itertools.product((1, 16, 128), range(args.repeat), (("direct", "n1"), ("forwarded", "n2"))):
            figures = redis_figures(lab.exec("redis-benchmark", "-h", lab.address("n1"), "-c", window, "--csv", "-n", round(
                args.seconds * (25000 if window > 1 else 5000)), "get", keys[owner], timeout=120).stdout)
            runs.append({"cpus": SHARED, "client": "redis-benchmark", "mode": mode, "window": window, "ops_per_s": figures["requests_per_s"],
                         "latency_us": {"p50": figures["p50_ms"] * 1000, "p99": figures["p99_ms"] * 1000}})
    return runs


def who(r):
    return r["cpus"], r["client"], r["window"]


def p99_ratio(runs, of):
    """A forwarded GET's p99 to a direct one's: the median of the runs' own ratios."""
    direct, forwarded = ([r["latency_us"]["p99"] for r in runs if who(r) == of and r["mode"] == mode] for mode in ("direct", "forwarded"))
    return median([f / d for d, f in zip(direct, forwarded)])


def typical(runs):
    """Of the runs of one kind, that with the median p99."""
    runs = sorted(runs, key=lambda r: r["latency_us"]["p99"])
    return runs[len(runs) // 2]


def show(runs):
    rows = [["GET at n1: CPUs, client, in flight", "direct/s", "p50 us", "p99 us", "forwarded/s", "p50 us", "p99 us", "p99 relative to direct"]]
    threads = [["a native GET: busy cycles; us running + waiting for a CPU (times scheduled)", "workers", "cores"]]
    for of in dict.fromkeys(map(who, runs)):
        kinds = [typical([r for r in runs if who(r) == of and r["mode"] == mode]) for mode in ("direct", "forwarded")]
        rows.append([", ".join(map(str, of))] + [cell for r in kinds for cell in (
            f"{r['ops_per_s']:.0f}", f"{r['latency_us']['p50']:.1f}", f"{r['latency_us']['p99']:.1f}")] + [f"{p99_ratio(runs, of):.2f}"])
        for r in kinds:
            if "threads" in r:
                threads[0][3:] = r["threads"]
                workers = r["asked_worker_cycles"]["median"] + (r["owner_worker_cycles"]["median"] if r["mode"] == "forwarded" else 0)
                threads.append([f"{r['mode']}: {', '.join(map(str, of))}", workers, r["cores_cycles"]["median"]] + [
                    f"{t['run_us']:.1f} + {t['wait_us']:.1f} ({t['slices']:.2f})" for t in r["threads"].values()])
    table(rows)
    table(threads)


def part_forward(args):
    inside = hops(args)
    for batch in dict.fromkeys(r["batch"] for r in inside):
        headline(f"cycles of a forwarded GET over both nodes, without NICs, {batch} at once",
                 median([r["cycles_per_get"]["p50"] for r in inside if r["core"] == "worker" and r["batch"] == batch]))
    runs = native_clients(args, OWN, ("sleeps",)) + native_clients(args, SHARED, ("sleeps", "spins")) + redis_clients(args)
    runs += native_clients(args, CORES_APART, ("sleeps",))
    show(runs)
    for of in dict.fromkeys(who(r) for r in runs if r["cpus"] != CORES_APART):
        headline(f"p99 of a forwarded GET relative to a direct one, {of[0]}, client {of[1]}, {of[2]} in flight, median of {args.repeat} runs",
                 p99_ratio(runs, of))
    return {"hops": inside, "runs": runs}
