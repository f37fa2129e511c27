"""Nodes that die, stop and come back; networks that are cut and lose."""
import os
import re
import signal
import time

from kit import DELAY, drill  # first: it finds the others
from cluster import DEAD, SUSPECTED, VISIBLE, WHOLE
from rack import processor_use


def kill(d, node):
    """Without a word, and without the lab's own waiting; returns when it happened on the watch's clock."""
    pid, at = d.lab.pid(node), d.watch.now()
    os.kill(pid, signal.SIGKILL)
    return at


def owners(lab, node):
    return {m["node_id"] for m in lab.get(node, "/cluster/ring")["members"] if m["first_slots"]}


def ring_state(lab, node, member):
    """Its state in the table that the node has in force."""
    return next((m["status"] for m in lab.get(node, "/cluster/ring")["members"] if m["node_id"] == member), None)


@drill("kill", "kill -9 of a node, and its return", 25)
def kill_nine(d):
    rest, boot = d.others("n3"), d.watch.boot("n1", "n3")
    epoch = d.lab.status("n1")["epoch"]
    at = kill(d, "n3")
    d.sees("all others suspect it (or declare it dead)", rest, "n3", ("Suspected", "Dead"), at, SUSPECTED)
    d.sees("all others declare it dead", rest, "n3", ("Dead",), at, DEAD)
    d.check("it still owns its slots", "n3" in owners(d.lab, "n1") and d.lab.status("n1")["epoch"] == epoch)
    took = d.until(lambda: all(owners(d.lab, n) == set(rest) for n in rest), DELAY + DEAD)
    d.within(f"its slots move, after the delay of {DELAY} s", took, DELAY + DEAD)
    d.settles("one epoch, one table", nodes=rest)  # slots also move between the survivors, which takes another epoch
    begin = d.watch.now()
    d.lab("start", "n3")
    back = d.until(lambda: all(d.watch.believed(n, "n3") == "Alive" and d.watch.boot(n, "n3") != boot for n in d.nodes), VISIBLE)
    d.within("all see it alive, from the start of its process", back and d.watch.now() - begin, VISIBLE)
    d.settles("it owns slots again, everywhere")
    d.nobody_dead(at, ("n3",))


def stop(d, seconds):
    """SIGSTOP for so long: afterwards it is back with the same life, and it accused nobody."""
    rest, boot, pid = d.others("n4"), d.watch.boot("n1", "n4"), d.lab.pid("n4")
    at = d.watch.now()
    os.kill(pid, signal.SIGSTOP)
    try:
        time.sleep(seconds)
        dead = [n for n in rest if d.watch.believed(n, "n4") == "Dead"]
    finally:
        os.kill(pid, signal.SIGCONT)
    woken = d.watch.now()
    if seconds >= SUSPECTED:
        d.within("the others noticed", d.watch.await_all(rest, "n4", ("Suspected", "Dead"), at, 0), SUSPECTED)
    if seconds >= DEAD:
        d.check("at the end all had declared it dead", len(dead) == len(rest), ", ".join(dead))
    took = d.until(lambda: all(d.watch.believed(n, "n4") == "Alive" for n in d.nodes), VISIBLE)
    d.within("resumed: all see it alive", took, VISIBLE)
    d.settles("one cluster, one table")
    time.sleep(1)  # what it might say in its first confusion arrives by then
    accused = [pair for pair in d.watch.accused(("Suspected", "Dead"), woken) if pair[1] != "n4"]
    d.check("the paused node suspected no other node", not accused, ", ".join(f"{a} says {b}" for a, b in accused))
    d.check("it is the same process, with the same boot id", all(d.watch.boot(n, "n4") == boot for n in d.nodes) and d.lab.pid("n4") == pid)
    d.nobody_dead(at, ("n4",))


for duration in (0.5, 2, 10, 60):
    drill(f"stop-{duration:g}", f"SIGSTOP of a node for {duration:g} s", duration + 10)(
        lambda d, duration=duration: stop(d, duration))


@drill("partition", "a partition into three and two nodes, then healed", 25)
def partition(d):
    three, two = ["n1", "n2", "n3"], ["n4", "n5"]
    epoch = d.lab.status("n1")["epoch"]
    at = d.watch.now()
    d.lab("partition", ",".join(three), ",".join(two))
    for node in two:
        d.sees(f"the three declare {node} dead", three, node, ("Dead",), at, DEAD)
    for node in three:
        d.sees(f"the two declare {node} dead", two, node, ("Dead",), at, DEAD)
    took = d.until(lambda: all(owners(d.lab, n) == set(three) for n in three), DELAY + DEAD)
    d.within(f"the three take over the slots, after the delay of {DELAY} s", took, DELAY + DEAD)
    d.check("the two created no epoch", {d.lab.status(n)["epoch"] for n in two} == {epoch})
    d.lab("heal")
    took = d.until(lambda: all(d.watch.believed(a, b) == "Alive" for a in d.nodes for b in d.nodes), VISIBLE)
    d.within("healed: all see all alive", took, VISIBLE)
    d.settles("one epoch, one table")
    d.check("the epoch rose", min(e for e, _ in d.lab.epochs()) > epoch)
    at = d.watch.now()
    time.sleep(2)
    d.nobody_dead(at)


@drill("halves", "a partition into two and two nodes for longer than cluster.dead_delay, then healed", 30)
def halves(d):
    four = d.others("n5")
    d.lab("kill", "n5")  # it leaves in order
    gone = d.until(lambda: all(ring_state(d.lab, n, "n5") == "Left" for n in four), WHOLE)
    d.within("four are left", gone, WHOLE)
    d.settles("its slots have moved", nodes=four)
    items = [{"key": f"halves:{i}", "value": str(i)} for i in range(200)]
    d.lab.post("n1", "/v1/cache/batch/put", {"items": items})
    before = d.lab.epochs(four)
    at = d.watch.now()
    d.lab("partition", "n1,n2", "n3,n4")
    for node, half in (("n3", ["n1", "n2"]), ("n4", ["n1", "n2"]), ("n1", ["n3", "n4"]), ("n2", ["n3", "n4"])):
        d.sees(f"the other half declares {node} dead", half, node, ("Dead",), at, 2 * DEAD)  # alone, it doubts itself
    time.sleep(DELAY + 2)
    pid = d.lab.pid("n4")
    os.kill(pid, signal.SIGSTOP)  # it is back a little later than the others
    d.lab("heal")
    time.sleep(DELAY / 2)
    os.kill(pid, signal.SIGCONT)  # a command of the lab could take the rest of the delay to start
    d.settles("healed: one cluster, one table", nodes=four)
    time.sleep(2)  # a table that was asked for in the confusion would be in force by then
    d.check("no half took the other's slots", d.lab.epochs(four) == before, sorted(d.lab.epochs(four)))
    found = d.lab.post("n4", "/v1/cache/batch/get", {"items": [{"key": item["key"]} for item in items]})["items"]
    d.check("every key is where it was", [item.get("value") for item in found] == [item["value"] for item in items])


@drill("mute", "a node receives packets, but all that it sends are lost", 25)
def mute(d):
    rest = d.others("n2")
    at = d.watch.now()
    d.lab("cut", "n2", ",".join(rest))
    d.sees("all others declare it dead", rest, "n2", ("Dead",), at, DEAD)
    d.nobody_dead(at, ("n2",))
    at = d.watch.now()
    d.lab("heal")
    d.sees("healed: all others see it alive", rest, "n2", ("Alive",), at, VISIBLE)
    d.settles("one cluster, one table")


def dropped(lab):
    """Frames that the switch was told to lose, since the rules were made."""
    rules = lab("in", "sw", "nft", "list", "table", "bridge", "lab").stdout
    return sum(map(int, re.findall(r"counter packets (\d+)", rules)))


def undisturbed(d, seconds, words):
    """For so long nobody is called dead, and the table of slots stays, though frames are lost."""
    before, at = d.lab.epochs(), d.watch.now()
    time.sleep(seconds)
    d.check("frames were lost", dropped(d.lab) > 5 * seconds, dropped(d.lab))
    d.nobody_dead(at)
    d.check("the topology did not change", d.lab.epochs() == before, sorted(d.lab.epochs()))
    suspected = d.watch.accused(("Suspected",), at)
    d.tell(f"suspected meanwhile ({words})", ", ".join(f"{b} by {a}" for a, b in suspected) or "nobody")


@drill("oneway", "frames from one node to one other are lost, in one direction only", 20)
def oneway(d):
    d.lab("cut", "n2", "n4")
    undisturbed(d, 12, "others vouch for it")
    d.lab("heal")
    d.settles("healed: one cluster, one table", VISIBLE)


@drill("link", "the link between two nodes is cut", 20)
def link(d):
    d.lab("partition", "n2", "n4")
    undisturbed(d, 12, "others vouch for both")
    d.lab("heal")
    d.settles("healed: one cluster, one table", VISIBLE)


@drill("loss", "every tenth frame between nodes is lost", 40)
def loss(d):
    for node in d.nodes:
        d.lab("loss", node, "5.13%")  # out of one port and into another: 10 % in all
    undisturbed(d, 30, "refuted at once")
    d.lab("heal")
    d.settles("healed: one cluster, one table", VISIBLE)


@drill("rolling", "every node in turn is stopped and started", 60)
def rolling(d):
    epochs, worst = [d.lab.status("n1")["epoch"]], 0
    at = d.watch.now()
    for node in d.nodes:
        boot = d.watch.boot(d.others(node)[0], node)
        d.lab("kill", node)
        begin = d.watch.now()
        d.lab("start", node)
        took = d.until(lambda: all(d.watch.boot(n, node) != boot and d.watch.believed(n, node) == "Alive"
                                   for n in d.others(node)), VISIBLE)
        d.check(f"{node} is back", took is not None)
        worst = max(worst, d.watch.now() - begin)
        d.settles(f"{node} owns slots again, everywhere")
        epochs.append(d.lab.status("n1")["epoch"])
    d.within("longest time from the start of a process until all saw it alive", worst, VISIBLE)
    d.check("epochs only rose", epochs == sorted(epochs), epochs)
    d.nobody_dead(at)  # who stops in order says goodbye


@drill("whole", "all nodes are killed at once and started again", 30)
def whole(d):
    epoch = d.lab.status("n1")["epoch"]
    for node in d.nodes:
        kill(d, node)
    for node in d.nodes:
        d.lab("kill", node, "-9", check=False)  # waits for a process that has not exited yet
    begin = d.watch.now()
    d.lab("start", "n4", "n1", "n5", "n3", "n2")
    d.settles("all ready, one table", WHOLE)
    d.tell("from the first start", f"{d.watch.now() - begin:.2f} s")
    d.check("the epoch did not fall", d.lab.status("n1")["epoch"] > epoch, f"{epoch}, then {d.lab.status('n1')['epoch']}")


def idle(d, seconds):
    """
    Nothing happens, and nobody looks: what five nodes take of the machine, and that they are at rest. On a machine that is
    itself a guest, the same work may take five times as long for a while: half a minute is judged by how often nodes wake.
    """
    d.watch.end()
    time.sleep(1)
    before, table = d.lab.versions(), d.lab.epochs()
    spent = [processor_use(d.lab.pid(n)) for n in d.nodes]
    sent = [d.lab.metrics(n)["gossip"]["bytes_out"] for n in d.nodes]
    begin = time.monotonic()
    time.sleep(seconds)
    took = time.monotonic() - begin
    spent = [(s - s0, w - w0) for (s, w), (s0, w0) in zip((processor_use(d.lab.pid(n)) for n in d.nodes), spent)]
    sent = [d.lab.metrics(n)["gossip"]["bytes_out"] - s for n, s in zip(d.nodes, sent)]
    share, wakes = sum(s for s, _ in spent) / took / os.cpu_count(), max(w for _, w in spent) / took
    d.check("no node wakes more than 400 times a second", wakes <= 400, f"{wakes:.0f}")
    if seconds >= 600:
        d.check("five idle nodes take at most 5 % of the machine", share <= 0.05, f"{share:.2%} of {os.cpu_count()} cores")
    else:
        d.tell("share of the machine that five idle nodes use", f"{share:.2%}")
    d.tell("gossip, bytes/s sent per node", f"{sum(sent) / took / len(sent):.0f}")
    d.members_unchanged(before)
    d.check("the topology did not change", d.lab.epochs() == table)


for duration in (30, 600):
    drill(f"idle-{duration}", f"an idle cluster, for {duration} s", duration + 3)(lambda d, duration=duration: idle(d, duration))
