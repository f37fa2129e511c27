"""Fixtures that send the same commands to Valkey and to a node, or through each node of a cluster in turn."""
import itertools
import os
import socket
import subprocess

import pytest

import local
from large_strings import Error, Link, brief
from rack import ROOT, wait_for
from test_cluster_persistence import ALL, PATIENCE, Cluster

VALKEY = os.path.join(ROOT, "build/clients/valkey-9.1/bin/valkey-server")
CALL = "return redis.pcall(unpack(ARGV))"


class Pair:
    """Valkey, and the nodes, which take turns."""

    def __init__(self, valkey, addresses):
        self.valkey, self.links = valkey, [Link(address) for address in addresses]
        self.turns = itertools.cycle(self.links)

    def everywhere(self, *words):
        for link in (self.valkey, *self.links):
            assert not isinstance(link.ask(*words), Error)

    def same(self, *commands):
        def comparable(reply):
            if isinstance(reply, list):
                return [comparable(part) for part in reply]
            return reply.split()[0] if isinstance(reply, Error) else reply
        ours, theirs = next(self.turns).ask_all(commands), self.valkey.ask_all(commands)
        for words, one, other in zip(commands, ours, theirs):
            assert brief(comparable(one)) == brief(comparable(other)), (brief(one), brief(words), brief(commands))
        return ours

    def same_as(self, form, commands):
        """Sends the commands alone, as a transaction, each in a script, or else as a pipeline."""
        if form == "alone":
            for words in commands:
                self.same(words)
        elif form == "transaction":
            self.same(["MULTI"], *commands, ["EXEC"])
        else:
            self.same(*[["EVAL", CALL, 1, "{t}", *words] if form == "script" else words for words in commands])


def start_nodes(machine, kind):
    """The nodes take transactions across slots, as Valkey does."""
    if kind == "cluster":
        cluster = Cluster(machine)
        cluster.settings.update({"memory": "1100M", "cluster.lease-time": "500ms", "resp.non_atomic": "plain"})
        cluster.found()
        return [(machine.address, 6378 + node) for node in ALL]
    workers = ("--workers=2", "--float-lcores", "--writers=all") if kind == "workers" else ()
    machine.start(*workers, "--memory=2G", "--resp.non_atomic=plain").ready()
    return [(machine.address, 6379)] * 3


@pytest.fixture(scope="module", params=["node", "workers", pytest.param("cluster", marks=pytest.mark.long)])
def started(request):
    if not os.path.exists(VALKEY):
        pytest.skip("needs Valkey, which scripts/deps test installs with micromamba")
    with local.machine() as machine:
        path = f"{machine.dir}/valkey.sock"
        with subprocess.Popen([VALKEY, "--port", "0", "--unixsocket", path, "--save", ""], cwd=machine.dir,
                              stdout=subprocess.DEVNULL) as process:
            try:
                addresses = start_nodes(machine, request.param)
                wait_for(lambda: os.path.exists(path), PATIENCE, "Valkey")
                yield path, addresses
            finally:
                process.kill()


@pytest.fixture
def pair(started):
    plain = socket.socket(socket.AF_UNIX)
    plain.connect(started[0])
    made = Pair(Link(None, plain), started[1])
    made.same(["FLUSHALL"])
    yield made
    for link in (made.valkey, *made.links):
        link.close()
