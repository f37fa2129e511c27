"""A node in an emulated machine has two virtio cards, and QEMU takes each one's link away in turn.

The host's bridge does not notice that, so it finds the other card only by what the node sends. In the cluster, the two
other nodes run on the host's sockets.
"""
from __future__ import annotations

import contextlib
import itertools
import json
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import Any

from cable_load import Cables, Load, pauses_text
from guest import BUILD, Card, Guest, Machine

NODE, PEERS = "10.9.0.1", ("10.9.0.2", "10.9.0.3")
TIMEOUT_S = 60
# The emulator stalls for longer than a real machine, so the nodes are slow to suspect each other.
CLUSTER = ("cluster: {enabled: true, insecure: true, replication_factor: 3, gossip_interval: 500ms, lease_time: 500ms, "
           f"seed_nodes: [n1@{NODE}, n2@{PEERS[0]}, n3@{PEERS[1]}]}}")
SCRIPT = """
echo 160 >/proc/sys/vm/nr_hugepages
set -- $(cards)
bind vfio-pci $1 $2 || exit 1
node 'profile: virtio' 'workers: 2' "interfaces: ['$1']" "spare_interface: '$2'" {cluster} || exit 1
echo ready
while read number && [ $number != stop ]; do
    echo "status $number $(slipring status --json | tr -d ' \\n') end"
done
kill -TERM $node
wait $node
echo "slipringd ended with $?"
cat /run/node.log
"""


class Node:
    def __init__(self, guest: Guest, monitor: str) -> None:
        self.guest, self.monitor, self.numbers = guest, monitor, itertools.count()

    def status(self) -> dict[str, Any]:
        number = next(self.numbers)
        self.guest.answer(f"{number}\n")
        return dict(json.loads(self.guest.wait(rf"status {number} (.*) end", TIMEOUT_S)[1]))

    def plug(self, port: int, is_plugged: bool) -> None:
        with socket.socket(socket.AF_UNIX) as monitor:
            monitor.settimeout(TIMEOUT_S)
            monitor.connect(self.monitor)
            monitor.sendall(f"set_link n{port} {'on' if is_plugged else 'off'}\n".encode())
            said = b""
            while said.count(b"(qemu)") < 2 and (more := monitor.recv(4096)):
                said += more

    def await_copies(self) -> dict[str, Any]:
        until = time.monotonic() + 3 * TIMEOUT_S
        while True:
            status = self.status()
            copies = status["copies"]
            if (status["node_count"] == 3 and not status["unready"] and copies["state"] == "kept"
                    and copies["slots_led"] and not copies["slots_short"] and not copies["slots_moving"]):
                return status
            assert time.monotonic() < until, f"the cluster is not complete: {status}"
            time.sleep(1)


@contextlib.contextmanager
def peer(netns: str, folder: str, address: str) -> Iterator[None]:
    name = f"n{address[-1]}"
    with open(f"{folder}/{name}.yaml", "w") as file:
        file.write(f"node_id: {name}\nrun_dir: {folder}\nstate_dir: {folder}\nmemory: 32M\nworkers: 1\n"
                   f"log_level: error\nfloat_lcores: true\nsockets: {{bind: [{address}], insecure: true}}\n{CLUSTER}\n")
    subprocess.run(["ip", "-n", netns, "addr", "add", f"{address}/24", "dev", "br0"], check=True)
    process = subprocess.Popen(["ip", "netns", "exec", netns, f"{BUILD}/slipringd", "--config", file.name])
    try:
        yield
    finally:
        process.kill()
        process.wait()


def pull_under_load(node: Node, in_cluster: bool) -> str:
    epoch = (node.await_copies() if in_cluster else node.status())["epoch"]
    with Load(node.guest.netns, [NODE, *PEERS[:in_cluster]], TIMEOUT_S) as load:
        pauses = load.pull_each(Cables(node.plug, lambda: list(node.status()["links"])), 2)
    status = node.status()
    assert status["epoch"] == epoch and not status["dead_nodes"], f"the membership has changed: {status}"
    return f"lost no connection and none of {load.writes} writes; longest pauses: {pauses_text(pauses)}"


def pull_cables(in_cluster: bool) -> str:
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        machine = Machine([Card("virtio", 2)] * 2, iommu=True, memory=1024,
                          options=["-monitor", f"unix:{folder}/monitor,server,nowait"])
        guest = stack.enter_context(Guest(machine, SCRIPT.format(cluster=f"'{CLUSTER}'" * in_cluster), 600))
        try:
            assert "ended" not in guest.wait(r"(?m)^ready|^guest: ended", 240)[0], "slipringd did not start"
            for address in PEERS * in_cluster:
                stack.enter_context(peer(guest.netns, folder, address))
            said = pull_under_load(Node(guest, f"{folder}/monitor"), in_cluster)
            guest.answer("stop\n")
            status = guest.wait(r"slipringd ended with (\d+)", 2 * TIMEOUT_S)[1]
            assert status == "0", f"slipringd ended with status {status} on SIGTERM"
        except BaseException:
            print("\n".join("    " + line[:200] for line in guest.output().splitlines()[-40:]))
            raise
    return said
