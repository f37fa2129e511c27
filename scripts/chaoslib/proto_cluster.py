"""Cluster-aware Redis clients: they read the slot map, and send each request to the node that it names."""
import binascii
import re
from collections import defaultdict
from contextlib import closing

from connection import Connection, Refusal, stamp_end
from history import BadReply, Kind, Op, Outcome
from proto_compound import prefix_of
from proto_resp import Resp
from testbed import Testbed

SLOTS = 16384
MOVED = re.compile(rb"-MOVED (\d+) (\S+)")
COUNT_KEYS = (b"local cursor, seen, count = '0', {}, 0 repeat local page = redis.call('scan', cursor) "
              b"for _, key in ipairs(page[2]) do count, seen[key] = count + (seen[key] and 0 or 1), true end "
              b"cursor = page[1] until cursor == '0' return {count, redis.call('dbsize')}")


def slot_of(key: bytes) -> int:
    tag = re.match(rb"[^{]*{([^}]+)}", key)
    return binascii.crc_hqx(tag[1] if tag else key, 0) % SLOTS


def cluster_port(bed: Testbed, node: str) -> int:
    """The default of resp.cluster_port depends on the transport."""
    return 7379 if node in bed.shape.socket_nodes() else 6380


class Master(Resp):
    """A connection to the port that redirects."""

    def __init__(self, bed: Testbed, node: str) -> None:
        self.port = cluster_port(bed, node)
        super().__init__(bed, node)
        self.moved: dict[int, str] = {}  # the address that MOVED has named for a slot

    def record(self, op: Op, line: bytes) -> None:
        moved = MOVED.fullmatch(line)
        if not moved:
            super().record(op, line)
        elif int(moved[1]) == slot_of(op.key):
            op.fail(Outcome.REFUSED, line.decode())
            self.moved[int(moved[1])] = moved[2].decode()
        else:
            raise BadReply(f"{op.key!r} is in slot {slot_of(op.key)}, but was answered {line!r}")

    def epoch(self) -> int:
        info = dict(line.split(":") for line in self.call(b"CLUSTER", b"INFO").decode().split())
        if info["cluster_state"] != "ok":
            raise Refusal("cluster_state:fail")
        return int(info["cluster_current_epoch"])


class Routing(Connection):
    """Sends a pipeline to each master. MOVED counts as a refusal, and corrects the map for later requests."""

    name = "resp-cluster"
    kinds = Resp.kinds

    def __init__(self, bed: Testbed, node: str) -> None:
        self.bed, self.seed = bed, node
        self.masters: dict[str, Master] = {}
        self.slots: list[str] = []  # the master of each slot; empty while there is no complete map

    def close(self) -> None:
        for master in self.masters.values():
            master.close()

    def master(self, node: str) -> Master:
        if node not in self.masters:
            self.masters[node] = Master(self.bed, node)
        return self.masters[node]

    def node_at(self, address: str) -> str:
        for node in self.bed.nodes:
            if address == f"{self.bed.lab.address(node)}:{cluster_port(self.bed, node)}":
                return node
        raise BadReply(f"clients are sent to {address}, which is not the port of a node that redirects")

    def fetch_map(self) -> None:
        slots = [""] * SLOTS
        for first, last, (host, port, *_), *_ in self.master(self.seed).call(b"CLUSTER", b"SLOTS"):
            if not 0 <= first <= last < SLOTS or any(slots[first:last + 1]):
                raise BadReply(f"the slot map has an invalid or overlapping range, {first} to {last}")
            slots[first:last + 1] = [self.node_at(f"{host.decode()}:{port}")] * (last + 1 - first)
        if not all(slots):
            raise Refusal("the slot map is incomplete")
        self.slots = slots

    def execute(self, ops: list[Op]) -> None:
        for op in ops:
            op.outcome = Outcome.REFUSED  # until it is sent
        if not self.slots:
            self.fetch_map()
        pipelines = defaultdict(list)
        for op in ops:
            pipelines[self.slots[slot_of(op.key)]].append(op)
        for node, pipeline in pipelines.items():
            master = self.master(node)
            for op in pipeline:
                op.outcome = Outcome.UNKNOWN
            master.execute(pipeline)
            while master.moved:
                slot, address = master.moved.popitem()
                self.slots[slot] = self.node_at(address)


class NodeScan(Routing):
    """Finds out whether keys exist by a SCAN of each master, which must list only keys of its own slots.

    A change of leaders between the scans of two nodes goes unnoticed, as in Redis Cluster. So a listing counts only
    if the map and all scans have the same epoch.
    """

    name = "resp-cluster-scan"
    kinds = frozenset({Kind.GET})
    needs_healthy_cluster = True

    def list_by_node(self, pattern: bytes) -> dict[str, set[bytes]]:
        epochs, listings = {self.master(self.seed).epoch()}, {}
        self.fetch_map()
        epochs.add(self.master(self.seed).epoch())
        for node in sorted(set(self.slots)):
            epochs.add(self.master(node).epoch())
            listings[node] = set(self.master(node).scan(pattern))
            epochs.add(self.master(node).epoch())
        if len(epochs) > 1:
            raise Refusal("the epoch has changed")
        for node, keys in listings.items():
            if key := next((key for key in keys if self.slots[slot_of(key)] != node), None):
                raise BadReply(f"{node} lists {key!r}, whose master is {self.slots[slot_of(key)]}")
        return listings

    def execute(self, ops: list[Op]) -> None:
        listed = set().union(*self.list_by_node(prefix_of(ops[0].key) + b"*").values())
        for op in ops:
            op.complete(op.key in listed)
            stamp_end(op)


def why_step_lists_otherwise(bed: Testbed) -> str | None:
    """With one leader there are no cluster clients, but a script lists all keys."""
    with closing(Resp(bed, bed.nodes[0])) as scripting, closing(Resp(bed, bed.nodes[-1])) as plain:
        counts = (len(set(plain.scan(b"*"))), plain.call(b"DBSIZE"),
                  *scripting.call(b"EVAL", COUNT_KEYS, b"0"))
    return f"SCAN, DBSIZE and a script count {counts} keys" if len(set(counts)) > 1 else None


def why_listings_differ(bed: Testbed) -> str | None:
    """Without writes, a cluster client and a plain client see the same keys, and DBSIZE counts each of them once."""
    try:
        if bed.shape.writers == "one":
            return why_step_lists_otherwise(bed)
        with closing(NodeScan(bed, bed.nodes[0])) as client, closing(Resp(bed, bed.nodes[-1])) as plain:
            listings, expected = client.list_by_node(b"*"), set(plain.scan(b"*"))
            for node, connection, keys in [("all nodes", plain, expected),
                                           *((node, client.master(node), keys) for node, keys in listings.items())]:
                if (count := connection.call(b"DBSIZE")) != len(keys):
                    return f"DBSIZE counts {count} keys on {node}, but SCAN lists {len(keys)}"
    except OSError as problem:
        return f"keys cannot be listed: {problem}"
    difference = expected ^ set().union(*listings.values())
    return f"only one of a cluster client and a plain client sees {min(difference)!r}" if difference else None
