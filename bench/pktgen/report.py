"""Reports a Pktgen run: tables, a comparison of both ends' counters, and a plot."""
import subprocess
from importlib import import_module
from typing import Any, Sequence

harness: Any = import_module("harness")
PERCENTILES = (50, 90, 99, 99.9)


def per_second(result: dict[str, Any]) -> float:
    return float(result["sent"]) / float(result["seconds"]) if result["seconds"] else 0.0


def percentiles(path: str) -> dict[str, float]:
    """Returns microseconds. Pktgen's sample file has a heading, then one value in nanoseconds per line."""
    samples = sorted(int(line) for line in harness.read(path).splitlines()[1:])
    if not samples:
        return {}
    return {f"p{p}": samples[min(len(samples) - 1, int(len(samples) * p / 100))] / 1000 for p in PERCENTILES} | {
        "max": samples[-1] / 1000, "samples": len(samples)}


def disagreement(result: dict[str, Any], alone: bool) -> str:
    """Describes an impossible difference between the node's counts and Pktgen's, or returns "" if they agree.

    `alone` means that Pktgen is the only sender on the link. Otherwise the counts include ARP and similar frames, but
    only Pktgen sends requests.
    """
    sent, taken, answered, received = (int(result[name]) for name in ("sent", "node_rx", "node_tx", "received"))
    executed = int(result["node_gets"]) + int(result["node_sets"])
    if result["lost"] == 0 and result["kind"] == "trial" and executed != sent:
        return "nothing was lost, but not every request was executed exactly once"
    if alone and result["lost"] == 0 and not sent == taken == answered == received:
        return "nothing was lost, so all four counts must be equal"
    if executed > sent or (alone and not sent >= taken >= answered >= received):
        return "a later stage counted more frames than an earlier one"
    return ""


def tables(results: list[dict[str, Any]], alone: bool) -> bool:
    """Prints the tables. Returns whether all counts agree."""
    rows: list[list[Any]] = [["", "% of the link", "reached", "frames/s", "sent", "node received", "executed",
                              "answered", "received", "lost", "counts"]]
    agree = True
    for result in results:
        if result["kind"] not in ("trial", "latency"):
            continue
        counted = "node_rx" in result
        wrong = disagreement(result, alone) if counted else ""
        agree = agree and not wrong
        node = ([result["node_rx"], result["node_gets"] + result["node_sets"], result["node_tx"]] if counted
                else ["-"] * 3)
        rows.append([result["kind"], f"{result['rate']:.2f}", f"{result['reached']:.2f}", f"{per_second(result):.0f}",
                     result["sent"], *node, result["received"], result["lost"],
                     f"DIFFER: {wrong}" if wrong else "agree" if counted else "not compared"])
    harness.table(rows)
    best = next((result for result in results if result["kind"] == "throughput"), None)
    print(f"  throughput: {per_second(best):.0f} frames/s ({best['reached']:.2f} % of the link)" if best else
          "  throughput: none; frames were lost at every rate tried")
    if best and best["limited"] == "true":
        print("  the node answered everything that the generator could send, so the generator is the limit")
    rows = [["round trip, us, at", "p50", "p90", "p99", "p99.9", "max", "samples"]]
    for result in results:
        if result["kind"] == "latency":
            times = result["latency_us"]
            rows.append([f"{result['share']} % of throughput"] +
                        [f"{times[name]:.1f}" for name in ("p50", "p90", "p99", "p99.9", "max") if times] +
                        ([times["samples"]] if times else ["-"] * 5 + [0]))
    if len(rows) > 1:
        harness.table(rows)
    return agree


def block(name: str, rows: Sequence[tuple[float, ...]]) -> str:
    return f"${name} << END\n" + "".join(" ".join(f"{cell:.3f}" for cell in row) + "\n" for row in rows) + "END\n"


def plot(results: list[dict[str, Any]], terminal: str, path: str = "") -> None:
    """Plots answered against offered frames, and round-trip times, with gnuplot. An empty path means stdout."""
    trials = sorted((per_second(r), r["received"] / r["seconds"]) for r in results if r["kind"] in ("trial", "latency"))
    times = [(per_second(r), r["latency_us"]["p50"], r["latency_us"]["p99"])
             for r in results if r["kind"] == "latency" and r["latency_us"]]
    script = f"set terminal {terminal}\n" + (f"set output '{path}'\n" if path else "")
    script += block("trials", trials) + block("times", times)
    script += f"""set multiplot layout 1,{2 if times else 1}
set key top left
set xrange [0:*]
set yrange [0:*]
set xlabel 'frames sent per second'
plot $trials using 1:2 with linespoints title 'answered per second'
"""
    if times:
        script += ("plot $times using 1:2 with linespoints title 'p50, us', "
                   "$times using 1:3 with linespoints title 'p99, us'\n")
    try:
        subprocess.run(["gnuplot"], input=script, text=True, check=True, timeout=30)
    except (OSError, subprocess.SubprocessError) as error:
        print(f"  no plot: {error} (Debian's package gnuplot-nox)")
