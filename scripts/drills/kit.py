"""What cluster drills are made of: a registry, checks with a verdict, and helpers to disturb and to look."""
import os
import signal
import sys
import threading
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(ROOT, "tests/system"))
import cluster  # noqa: E402
from cluster import VISIBLE, WHOLE  # noqa: E402
from rack import wait_for  # noqa: E402

NODES = 5
DELAY = 3  # cluster.dead_delay of the drills' lab, in seconds: slots of the dead move sooner than by default
STALL_S = 0.1  # a node is suspected after 190 ms of silence, of which 50 may be the time between two heartbeats
drills = {}  # name: (function, what happens, roughly how many seconds)
kept = {}  # name: (how many nodes are to have each key, the name again if it wants a lab for itself, how many nodes, whether there is a witness, too)
needs = {}  # name: a function that says what is missing for it, if anything is


def drill(name, what, seconds, copies=1, alone=False, nodes=NODES, witness=False, lacks=lambda: None):
    def register(function):
        drills[name] = (function, what, seconds)
        kept[name] = (copies, name if alone else "", nodes, witness)
        needs[name] = lacks
        return function
    return register


class Stalls:
    """Measures how long the machine keeps a thread from running, on each CPU. A node would have been kept as long."""

    def __init__(self):
        self.delays, self.ending = dict.fromkeys(os.sched_getaffinity(0), 0.0), threading.Event()
        for cpu in self.delays:
            threading.Thread(target=self.measure, args=(cpu,), daemon=True).start()

    def measure(self, cpu, interval=0.02):
        os.sched_setaffinity(0, {cpu})  # of this thread only
        last = time.monotonic()
        while not self.ending.wait(interval):
            now = time.monotonic()
            self.delays[cpu], last = max(self.delays[cpu], now - last - interval), now

    def longest(self):
        return max(self.delays.values())


class Drill:
    """One run of one drill: what it looks at, and what it found."""

    def __init__(self, lab, count=NODES):
        self.lab, self.failed, self.checked = lab, 0, 0
        self.nodes = [f"n{i + 1}" for i in range(count)]
        self.watch, self.stalls = cluster.Watch(lab, self.nodes), Stalls()
        for observer in self.nodes:  # the picture that changes are changes of
            self.watch.await_all([observer], "n1", ("Alive",), 0, 10)

    def others(self, *but):
        return [node for node in self.nodes if node not in but]

    def check(self, what, fine, detail=""):
        self.checked += 1
        self.failed += not fine
        print(f"  {'ok  ' if fine else 'FAIL'}  {what}" + (f": {detail}" if detail != "" else ""), flush=True)
        return fine

    def within(self, what, seconds, bound):
        """A time that was measured, None when it never came."""
        text = "never" if seconds is None else f"{seconds:.2f} s"
        return self.check(what, seconds is not None and seconds <= bound, f"{text} (at most {bound:g})")

    def tell(self, what, text):
        print(f"        {what}: {text}", flush=True)

    def sees(self, what, observers, member, statuses, since, bound):
        """All observers hold one of the statuses of the member, in time."""
        return self.within(what, self.watch.await_all(observers, member, statuses, since, bound), bound)

    def until(self, condition, bound):
        """Seconds until it holds; None when it did not in time."""
        begin = time.monotonic()
        while not condition():
            if time.monotonic() - begin > bound:
                return None
            time.sleep(0.03)
        return time.monotonic() - begin

    def settles(self, what, bound=WHOLE, nodes=None, alive=None):
        return self.within(what, self.until(lambda: self.lab.settled(nodes, alive), bound), bound)

    def nobody_dead(self, since, but=()):
        accused = self.watch.accused(("Dead",), since, but)
        return self.check("nobody" + (" else" if but else "") + " was declared dead", not accused,
                          ", ".join(f"{who} says {whom}" for who, whom in accused))

    def moved(self, before):
        """Members whose table of states moved since: {node: by how much}."""
        after = self.lab.versions(list(before))
        return {node: after[node] - before[node] for node in before if after[node] != before[node]}

    def members_unchanged(self, before):
        """No member changed its state since these versions. Only a stall of the machine excuses a suspicion."""
        moved, stall = self.moved(before), self.stalls.longest()
        if not moved or stall < STALL_S:
            return self.check("no state of any member changed", not moved, moved)
        changes = {(e["node_id"], e["status"]) for node in before for e in self.lab.events(node, self.watch.begin_ms)
                   if e["event"] == "state"}
        others = sorted(changes - {(node, status) for node in self.nodes for status in ("Suspected", "Alive")})
        return self.check(f"members were only suspected, and the machine stalled for {stall:.2f} s", not others, others)

    def await_progress(self, clients):
        """Returns for each client whether it completes another operation."""
        before = [client.operations for client in clients]

        def progress():
            return [client.operations > count for client, count in zip(clients, before)]
        self.until(lambda: all(progress()) or any(client.wrong for client in clients), VISIBLE)
        return progress()

    def end(self):
        self.watch.end()
        self.stalls.ending.set()


def recover(lab, count, witness):
    """Everything heals and everyone lives; a node that cannot join again ends the run."""
    lab("heal")
    for node in (f"n{i + 1}" for i in range(count + witness)):
        if lab.pid(node):
            lab("resume", node)
        else:
            lab("start", node)
    lab.await_settled(60, alive=[f"n{i + 1}" for i in range(count)])
    # The keys of several drills would fill the nodes, and evicted keys look like lost ones.
    wait_for(lambda: lab.http("n1", "POST", "/v1/cache/clear")[0] == 200, 60, "an empty cache")


def run(names):
    """Drills one after another, most of those with as many copies in one lab; {name: how many checks failed}."""
    results = {}
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # the lab is taken down on the way
    for lab in sorted({kept[name] for name in names}):
        results.update(run_in_lab([name for name in names if kept[name] == lab], *lab))
    return results


def run_in_lab(names, copies, _, count, witness):
    results, settings = {}, {"cluster.dead_delay": f"{DELAY}s"}
    with cluster.cluster("drill", nodes=count, settings=settings, arguments=("--rf", copies)) as lab:
        if witness:
            lab("add", "--witness", f"n{count + 1}", *(f"--set={k}={v}" for k, v in settings.items()))
        lab.await_settled(60)
        for name in names:
            function, what, _ = drills[name]
            begin = time.monotonic()
            print(f"{name}: {what}", flush=True)
            it = Drill(lab, count)
            try:
                function(it)
            except Exception as problem:  # a drill that breaks is one that failed
                it.check("the drill itself", False, f"{type(problem).__name__}: {problem}")
            it.end()
            results[name] = it.failed
            print(f"  {name}: {'passed' if not it.failed else 'FAILED'}, {it.checked - it.failed} of {it.checked} checks, "
                  f"{time.monotonic() - begin:.0f} s", flush=True)
            try:
                recover(lab, count, witness)
            except AssertionError as problem:
                results[name] += 1
                print(f"  FAIL  the cluster did not recover after {name}: {problem}", flush=True)
                break
    return results
