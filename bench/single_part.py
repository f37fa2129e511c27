"""One node alone, with cluster.enabled off and on, and beside the programs of another commit: what the cluster's code costs who has no cluster."""
from beside import builds
from harness import BUILD, headline, median, spread, table
from places import udp_loads
from slices import in_slices

LOADS = ("GET", "GET, 16 a frame", "SET")
CLUSTER_OF_ONE = """cluster:
  enabled: true
  insecure: true
"""


def part_single(args):
    nodes = {"cluster.enabled off": (BUILD, ""), "on, no other member": (BUILD, CLUSTER_OF_ONE)}
    nodes.update({"off, " + args.beside: (other, "") for other in builds(args)[1:]})
    turns = in_slices(nodes, udp_loads(args, LOADS), "GET", args)
    cycles = {name: {load: [turn[name][load]["server"]["busy_cycles_per_frame"] for turn in turns] for load in LOADS} for name in nodes}
    table([["one node over vhost, cycles per frame"] + list(LOADS)] +
          [[name] + [spread(of[load]) for load in LOADS] for name, of in cycles.items()])
    off, *others = nodes
    for other in others:
        for load in LOADS:
            headline(f"{load}: cycles with {off}, relative to {other}",
                     median([a / b for a, b in zip(cycles[off][load], cycles[other][load])]))
    return {"turns": turns}
