"""A node does not serve an empty cache from the directory of a Redis, and the steps that it prints work."""
import os
import re
import subprocess

import pytest
import redis

import local
from redis_peers import PROGRAMS, Peer, run_all


def run_steps(machine, text):
    """In a network namespace the steps would not reach the node. So their Redis gets the test's own address."""
    commands = "\n".join(re.findall(r"ERROR \S+     (.*)", text)).replace("127.0.0.1", machine.address)
    path = f"{local.BUILD}:{os.path.dirname(PROGRAMS['7.0'])}:{os.environ['PATH']}"
    subprocess.run(["sh", "-ec", commands.replace("redis-cli", f"redis-cli -h {machine.address}")], check=True,
                   env={"PATH": path, "PASSWORD": "secret"}, timeout=90)


@pytest.mark.parametrize("flags", [
    ("--save", "60", "1"), ("--appendonly", "yes"), ("--save", "60", "1", "--dbfilename", "my keys.rdb"),
    ("--appendonly", "yes", "--appenddirname", "logs", "--requirepass", "secret")], ids=" ".join)
def test_the_start_fails_and_its_steps_bring_the_keys(machine, flags):
    folder, password = f"{machine.dir}/Redis' files", "secret" if "secret" in flags else None
    os.mkdir(folder)
    source = Peer(machine, "7.0", *flags[:-2 if password else None], folder=folder)
    run_all(source.link, [["SET", "string", 1], ["SAVE"], ["RPUSH", "list", 1, 2]])
    source.process.terminate()
    source.process.wait()
    before, after = machine.start("--state-dir", folder, *flags).refused().split("start this node again")
    run_steps(machine, before)
    node = machine.start("--state-dir", folder, *flags).ready()
    run_steps(machine, after)
    node.process.terminate()
    assert node.process.wait(60) == 0

    open(f"{folder}/dump.rdb", "w").close()  # the node has its own data now
    machine.start("--state-dir", folder, *flags).ready()
    client = redis.Redis(machine.address, password=password)
    assert client.get("string") == b"1" and client.lrange("list", 0, -1) == [b"1", b"2"]
