"""On a card with eight queues, the library's writes arrive at the workers that own their keys."""
import os
import subprocess

from nodes import BUILD, ROOT

WRITES = 2000
# Writes the keys once for each line of its input.
CLIENT = f"""
import slipring, sys
cache = slipring.Cache(sys.argv[1], timeout=10)
for _ in sys.stdin:
    for i in range({WRITES}):
        cache.set(f"key{{i}}", b"v")
    print(flush=True)
"""


def test_lanes_find_their_workers(fresh):
    lab = fresh(workers=8, no_huge=True, settings={"writers": "all", "idle_polls": 64, "memory": "256M"})
    client = subprocess.Popen(
        [*lab.in_client, "env", f"PYTHONPATH={ROOT}/lib/client/python",
         f"SLIPRING_LIBRARY={os.path.join(BUILD, 'libslipring.so.0')}", "/usr/bin/python3", "-B", "-c", CLIENT,
         lab.address()], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def write():
        """Returns the writes that arrived at another worker, and the fewest frames that a worker has received."""
        before = lab.counters_of_workers()
        print(file=client.stdin, flush=True)
        assert client.stdout.readline() == "\n"
        grown = [{name: new[name] - old[name] for name in ("mis_steered", "rx_frames")}
                 for old, new in zip(before, lab.counters_of_workers())]
        return sum(worker["mis_steered"] for worker in grown), min(worker["rx_frames"] for worker in grown)

    try:
        assert write()[0] > 0, "the kernel does not hash the flows here"
        wrong, fewest = write()
        assert wrong <= WRITES / 20 and fewest > WRITES / 16
    finally:
        client.kill()
        client.communicate()
