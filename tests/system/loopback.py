"""Gives the socket nodes of local.py the interface of a lab, so that one test serves both transports."""
import contextlib
import os
import socket
import subprocess

import cluster
import local

FOUNDING_S = 60


class Loopback(cluster.Cluster):
    """Each node has a loopback address of its own, so all keep the usual ports."""

    def __init__(self, machine, count, settings):
        self.machine, self.started = machine, {}
        self.addresses = {f"n{i + 1}": local.own_address() for i in range(count)}
        self.local, self.in_client = machine.address, []
        self.env = {k: v for k, v in os.environ.items() if not k.startswith("SLIPRING_")}
        self.settings = {"memcached.udp": "true", "memcached.allow": "127.0.0.0/8", **settings}
        if count > 1:
            seeds = ",".join(f"{node}@{address}:7946" for node, address in self.addresses.items())
            self.settings.update({"cluster.enabled": "true", "cluster.seed_nodes": seeds,
                                  "cluster.replication_factor": 1, "cluster.lease_time": "200ms"})

    def start(self, node):
        flags = [f"--{key.replace('_', '-')}={value}" for key, value in self.settings.items()]
        self.started[node] = self.machine.start("--node-id", node, *flags, bind=self.address(node)).ready()

    def kill(self, node):
        self.started[node].kill()

    def pid(self, node="n1"):
        return self.started[node].pid if self.started[node].process.poll() is None else None

    def log(self, node="n1"):
        return self.started[node].log()

    def nodes(self):
        return [node for node in self.started if self.pid(node)]

    def address(self, node="n1"):
        return self.addresses[node]

    def socket_path(self, node):
        return f"{self.machine.dir}/{node}.sock"

    def socket(self, family=socket.AF_INET, kind=socket.SOCK_DGRAM, protocol=0):
        return socket.socket(family, kind, protocol)

    def exec(self, *command, check=True, timeout=60, **how):
        done = subprocess.run(command, env=self.env, timeout=timeout, text=True, capture_output=True, **how)
        assert not check or done.returncode == 0, f"status {done.returncode}\n{done.stdout}{done.stderr}"
        return done


@contextlib.contextmanager
def nodes(count=1, settings=None):
    """One node, or a cluster with one copy of each key."""
    with local.machine() as machine:
        group = Loopback(machine, count, settings or {})
        for node in group.addresses:
            group.start(node)
        if count > 1:
            group.await_settled(FOUNDING_S)
        yield group
