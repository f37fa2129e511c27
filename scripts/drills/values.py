"""What clients find while nodes come and go: what they wrote last, or nothing."""
import os
import random
import signal
import threading
import time

from kit import DELAY, drill
import loads
from changes import add_sixth, end_sixth

ASKED = ("n1", "n2")  # clients are connected to these, which nothing happens to
KINDS = (loads.NativeLoad, loads.RedisLoad, loads.MemcachedLoad)


def crash(d, node, dice):
    d.lab("kill", node, "-9")
    time.sleep(dice.choice((0, 0.3, DELAY + 3)))  # its slots stay, or move
    d.lab("start", node)


def restart(d, node, _):
    d.lab("kill", node)
    d.lab("start", node)


def silence(d, node, dice):
    pid = d.lab.pid(node)
    os.kill(pid, signal.SIGSTOP)
    time.sleep(dice.choice((0.3, 1, DELAY + 3)))
    os.kill(pid, signal.SIGCONT)


def cut_off(d, node, dice):
    d.lab("partition", ",".join(d.others(node)), node)
    time.sleep(dice.choice((0.5, DELAY + 3)))
    d.lab("heal")


def lose(d, node, dice):
    d.lab("loss", node, "5%")
    time.sleep(2)
    d.lab("heal")


def sixth(d, _, __):
    if add_sixth(d):
        time.sleep(1)
    end_sixth(d)


def disturb(d, clients, seed):
    dice = random.Random(seed)
    faults = [crash, restart, silence, cut_off, lose] * 2 + [sixth]
    dice.shuffle(faults)
    for fault in faults:
        if any(client.wrong for client in clients):
            return
        node = dice.choice(d.others(*ASKED))
        d.tell("next", f"{fault.__name__.replace('_', ' ')} {node}")
        fault(d, node, dice)
        time.sleep(dice.uniform(0.2, 1))
        d.settles("one cluster, one table", 30)


@drill("values", "native, Redis and memcached clients write and read at two nodes while the others crash, stop, are cut off, join and leave", 90)
def values(d):
    seed, stop = int.from_bytes(os.urandom(3), "little"), threading.Event()
    d.tell("seed", seed)
    clients = [kind(d.lab, i, seed, stop, ASKED[i % 2]) for i, kind in enumerate(KINDS * 2)]
    for client in clients:
        client.start()
    disturb(d, clients, seed)
    time.sleep(1)
    progress = d.await_progress(clients)
    stop.set()
    for client in clients:
        client.join(30)
    for client, advanced in zip(clients, progress):
        d.check(f"{type(client).__name__[:-4]} at {client.node}: every value read was an allowed one", client.wrong is None, client.wrong or
                f"{client.operations} operations, {client.refused} refused, {client.unknown} of unknown outcome")
        d.check("and it still makes progress", client.wrong or advanced)
