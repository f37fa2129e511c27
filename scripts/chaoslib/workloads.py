"""The loads that clients send. To add a load, subclass Load and list it in LOADS."""
import abc
import random
from collections.abc import Iterable, Iterator

from check_counter import check_counter
from check_feed import check_feed
from check_messages import check_messages
from check_queue import check_queue
from check_register import check_register
from check_rename import check_rename
from connection import Connection
from history import STORES, VALUE_MAX, Kind, Op, Violation, by_key
from proto_bank import Teller
from proto_cluster import NodeScan, Routing
from proto_compound import AllFields, DatedFields, Fields, FieldScan, Flushing, MultiKey, Racing, Scan
from proto_feed import Feeding
from proto_http import Http
from proto_memcached import Binary, Text
from proto_native import Frames, Library
from proto_pubsub import Publishing, Subscribing
from proto_queue import Queueing
from proto_resp import Resp
from proto_script import Rewriting, Scripting
from proto_sets import Members, OtherDatabase, Scores
from proto_tracking import Tracking
from testbed import COPIES, MEMORY

Protocols = tuple[type[Connection], ...]
STREAMS: Protocols = (Resp, Text, Binary)
ANY_SIZE: Protocols = (*STREAMS, Library, Http)
ALL: Protocols = (*ANY_SIZE, Frames)
MIX = {Kind.GET: 50, Kind.SET: 25, Kind.ADD: 5, Kind.REPLACE: 6, Kind.DELETE: 3, Kind.EXPIRE_NOW: 2, Kind.TOUCH: 6}


class Load(abc.ABC):
    """A set of keys and the clients that use them, for one round."""

    clients: tuple[Protocols, ...]  # for each client, the protocols that it chooses from
    key_count: int
    pause_s = 0.05  # the mean time between two batches of a client
    ordered = False  # there is one client, and its operations must take effect in the order of its pipelines
    needs_full_cache = False
    may_be_refused = False  # its writes before the faults are tried only once
    read_kind = Kind.GET
    plain: type[Connection] = Resp  # prepares the keys, and reads them after the faults

    def __init__(self, round_number: int, node_count: int, workers: int = 1) -> None:
        self.name, self.node_count, self.workers = type(self).__name__.lower(), node_count, workers
        self.prefix = f"{round_number}:{self.name}:".encode()
        self.keys = [self.prefix + b"%d" % i for i in range(self.key_count)]
        self.history: list[Op] = []

    def prepare(self, rng: random.Random) -> list[Op]:
        """Returns the writes that are made before the faults begin."""
        return []

    @abc.abstractmethod
    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        """Returns a client's next batch. Operations that its protocol lacks are dropped."""

    def make_room(self) -> list[Op]:
        """Returns the deletions that are made when the faults end, so that every resync fits."""
        return []

    def final_reads(self) -> list[Op]:
        """Returns the reads that are made after the faults."""
        return [Op(self.read_kind, key) for key in by_key(self.history)]

    def histories(self) -> Iterable[list[Op]]:
        """Returns for each key the operations that concern it."""
        return by_key(self.history).values()

    def check(self, evicting: bool) -> Iterator[Violation]:
        return filter(None, (check_register(ops, evicting) for ops in self.histories()))

    def count_vanished(self) -> int:
        """Returns a lower bound of the evictions in the history. A collection is evicted as a whole."""
        missing = sum(1 for _ in self.check(evicting=False))
        return min(missing, 1) if self.plain.is_collection else missing

    def check_evictions(self) -> Iterator[Violation]:
        """Reports keys that eviction should have spared."""
        return iter(())

    def mix(self, rng: random.Random, weights: dict[Kind, int], count: int, sizes: tuple[int, ...]) -> list[Op]:
        return [Op(kind, rng.choice(self.keys), rng.choice(sizes) if kind in STORES else 0)
                for kind in rng.choices(list(weights), list(weights.values()), k=count)]


class Cold(Load):
    """Many keys that are rarely written. They show a lost slot, make a resync take time, and are evicted first."""

    clients = (STREAMS,)
    key_count = 3000
    pause_s = 0.1

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.SET, key, rng.choice((50, 500, 4000))) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, {Kind.GET: 80, Kind.REPLACE: 8, Kind.TOUCH: 10, Kind.EXPIRE_NOW: 2}, 60, (50, 500))


class Filler(Load):
    """Fills the cache and keeps it evicting. Each batch also reads the hot keys, which eviction has to spare."""

    clients = (STREAMS,)
    key_count = 100
    pause_s = 0.1
    needs_full_cache = True
    SIZE = 16000
    HOT_KEYS_LOST_MAX = 0.5

    def __init__(self, round_number: int, node_count: int, workers: int = 1) -> None:
        super().__init__(round_number, node_count, workers)
        self.written: list[bytes] = []
        self.touches: list[Op] = []

    def write_new_key(self, size: int) -> Op:
        self.written.append(self.prefix + b"new%d" % len(self.written))
        return Op(Kind.SET, self.written[-1], size)

    def prepare(self, rng: random.Random) -> list[Op]:
        """The hot keys are the oldest, so a node that does not know that they are read evicts them first."""
        ops = [Op(Kind.SET, key, 100) for key in self.keys]
        for _ in range(MEMORY * self.node_count // COPIES // self.SIZE // 100):
            ops += [Op(Kind.GET, key) for key in self.keys] + [self.write_new_key(self.SIZE) for _ in range(100)]
        return ops

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        """Also touches old keys. If the leader had evicted one, no replica may bring it back later."""
        missed = [op.key for op in self.touches if op.hit is False]
        touches = [Op(Kind.TOUCH, rng.choice(self.written)) for _ in range(6)]
        self.touches += touches
        reads = [Op(Kind.GET, key) for key in self.keys + rng.sample(missed, min(30, len(missed)))]
        return reads + touches + [self.write_new_key(rng.choice((2000, self.SIZE))) for _ in range(12)]

    def hot_keys_lost(self) -> int:
        last_reads = {op.key: op.hit for op in self.history if op.hit is not None}
        return sum(not last_reads.get(key) for key in self.keys)

    def check_evictions(self) -> Iterator[Violation]:
        if self.hot_keys_lost() > self.HOT_KEYS_LOST_MAX * self.key_count:
            yield Violation(f"{self.hot_keys_lost()} of {self.key_count} keys vanished that were read all the time")


class Hoard(Load):
    """Keeps nodes full that never evict. Its deletions let some writes of all loads through."""

    clients = (STREAMS,)
    key_count = 0
    pause_s = 0.1
    needs_full_cache = may_be_refused = True
    SIZE = 16000

    def write_new_keys(self, count: int) -> list[Op]:
        self.keys += [self.prefix + b"%d" % (len(self.keys) + i) for i in range(count)]
        return [Op(Kind.SET, key, self.SIZE) for key in self.keys[-count:]]

    def prepare(self, rng: random.Random) -> list[Op]:
        return self.write_new_keys(MEMORY * self.node_count // COPIES // self.SIZE)

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, {Kind.GET: 1, Kind.DELETE: 1}, 8, ()) + self.write_new_keys(4)

    def make_room(self) -> list[Op]:
        return [Op(Kind.DELETE, key) for index, key in enumerate(self.keys) if index % 4]


class Shared(Load):
    """Clients of all protocols race for a few keys."""

    clients: tuple[Protocols, ...] = (*((protocol,) for protocol in ALL), (Routing,))
    key_count = 40

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, MIX, rng.choice((1, 1, 4, 16)), (0, 100, 1200))


class Namesakes(Shared):
    """The same names in another database. A value that crosses over was never written there."""

    clients = ((OtherDatabase,),) * 2
    plain = OtherDatabase

    def __init__(self, round_number: int, node_count: int, workers: int = 1) -> None:
        super().__init__(round_number, node_count, workers)
        self.keys = Shared(round_number, node_count).keys


class Pipelines(Load):
    """Deep pipelines, in which a key occurs many times."""

    clients = (STREAMS,)
    key_count = 60
    pause_s = 0.3
    ordered = True

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, MIX, rng.choice((30, 200, 600)), (0, 100, 1000))


class Large(Load):
    """Values of up to 1 MiB. A new TTL copies the value, so a pipeline of them needs much memory at once."""

    clients: tuple[Protocols, ...] = (ANY_SIZE, STREAMS)
    key_count = 6
    pause_s = 0.6
    SIZES: tuple[int, ...] = (1500, 70_000, 300_000, 300_000, VALUE_MAX)

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.SET, key, rng.choice(self.SIZES)) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        if rng.random() < 0.2:
            return [Op(Kind.TOUCH, key) for key in self.keys]
        return self.mix(rng, {Kind.GET: 5, Kind.SET: 4, Kind.REPLACE: 1}, rng.randint(1, 3), self.SIZES)


class Paged(Large):
    """Strings on both sides of 1 MiB. Only Redis clients can read the longer ones, which are stored in pages."""

    clients = ((Resp,), (Resp,))
    key_count = 2
    pause_s = 1.2
    SIZES = (1500, VALUE_MAX + 1, VALUE_MAX + 200_000)


class Expiring(Load):
    """Values that expire during the round, unless they get a new TTL."""

    clients = (ALL,)
    key_count = 300
    pause_s = 0.1

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        ops = self.mix(rng, {Kind.GET: 12, Kind.SET: 3, Kind.ADD: 1, Kind.TOUCH: 1}, 12, (100,))
        for op in ops:
            op.ttl_s = rng.choice((0, 1, 2)) if op.kind in STORES else 0
        return ops


class Counters(Load):
    """Shared counters, which show an increment that was lost or executed twice."""

    clients: tuple[Protocols, ...] = (ALL, ALL, ALL, (Routing,))
    key_count = 8
    read_kind = Kind.COUNT

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.RESET, key) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, {Kind.INCR: 3, Kind.COUNT: 1}, rng.choice((1, 4, 20)), ())

    def check(self, evicting: bool) -> Iterator[Violation]:
        return filter(None, (check_counter(ops, evicting) for ops in by_key(self.history).values()))


class Tracked(Load):
    """One client writes, and three others cache what they read."""

    clients = (ALL, (Tracking,), (Tracking,), (Tracking,))
    key_count = 100
    pause_s = 0.1

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.SET, key, 100) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, {Kind.GET: 1} if protocol is Tracking else {Kind.SET: 9, Kind.DELETE: 1}, 8, (100,))


class LargeHash(Load):
    """Pipelines on the fields of a hash of 300 kB."""

    clients = ((Fields,), (Fields,), (FieldScan,))
    key_count = 100
    pause_s = 1
    plain = Fields
    SIZE = 3000

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.SET, key, self.SIZE) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, {Kind.GET: 10, Kind.SET: 9, Kind.DELETE: 1}, rng.choice((1, 20, 60)), (self.SIZE,))


class PagedFields(Load):
    """The values of one hash, on both sides of 1 MiB. The longer ones have overflow pages."""

    clients = ((Fields,), (Fields,))
    key_count = 2
    pause_s = 1.2
    plain = Fields
    SIZES = (200, 200, VALUE_MAX + 1, VALUE_MAX + 200_000)

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.SET, key, rng.choice(self.SIZES)) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, {Kind.GET: 5, Kind.SET: 4, Kind.DELETE: 1}, rng.randint(1, 3), self.SIZES)


class HotHash(Load):
    """All clients use one hash of 20 MB, or half of that where two workers share a node's memory. It runs alone."""

    clients = ((Fields,),) * 4 + ((AllFields,),)
    key_count = 5000
    plain = Fields
    SIZE = 4000

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.SET, key, self.SIZE // self.workers) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        if protocol is AllFields:
            return self.mix(rng, {Kind.GET: 1}, 500 * (rng.random() < self.pause_s), ())
        return self.mix(rng, {Kind.GET: 10, Kind.SET: 9, Kind.DELETE: 1}, 30, (self.SIZE // self.workers,))


class ProtectedHash(HotHash):
    """Where a hash is protected, a shard keeps a reserve, beside which a node on a card has no room for a HotHash."""

    key_count = 3000


class HashCounters(Counters):
    """Counters in one hash."""

    clients: tuple[Protocols, ...] = ((Fields,),) * 2
    key_count = 100
    pause_s = 0.3
    plain: type[Connection] = Fields


class DatedHash(Load):
    """Pipelines on the fields of a hash whose fields expire."""

    clients = ((DatedFields,),) * 2
    key_count = 200
    pause_s = 0.2
    plain = DatedFields

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, MIX, rng.choice((1, 20, 60)), (100, 100, 300))


class LargeSet(Load):
    """Pipelines on the members of a set that has pages."""

    clients = ((Members,),) * 2
    key_count = 800
    pause_s = 0.2
    read_kind = Kind.TOUCH
    plain = Members

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.ADD, key) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, {Kind.TOUCH: 2, Kind.ADD: 1, Kind.DELETE: 1}, rng.choice((1, 20, 60)), (0,))

    def check(self, evicting: bool) -> Iterator[Violation]:
        """An evicted set may return after a read has missed it."""
        histories = ([op for op in ops if not (evicting and op.kind is Kind.TOUCH and op.hit is False)]
                     for ops in self.histories())
        return filter(None, (check_register(ops, evicting) for ops in histories))


class Leaderboard(Load):
    """Pipelines on the members of a sorted set that has pages, in another database."""

    clients = ((Scores,),) * 2
    key_count = 400
    pause_s = 0.2
    plain = Scores

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.SET, key) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, MIX, rng.choice((1, 20, 60)), (0,))


class ScoreCounters(HashCounters):
    """Counters in one sorted set, which is flat."""

    clients = ((Scores,),) * 2
    plain = Scores


class ScriptCounters(Counters):
    """Pipelines of scripts that count, beside plain increments."""

    clients = ((Scripting,), (Scripting,), (Scripting, Resp))


class Transfers(Counters):
    """Transactions of up to 600 commands that move amounts between accounts, and count themselves."""

    clients: tuple[Protocols, ...] = ((Teller,),) * 3
    key_count = 4
    pause_s = 0.1
    plain: type[Connection] = Teller
    TORN = "the accounts add up to {}, not 0"

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, {Kind.INCR: 3, Kind.COUNT: 1}, rng.choice((1, 3)), ())

    def check(self, evicting: bool) -> Iterator[Violation]:
        """Eviction takes each account separately."""
        yield from super().check(evicting)
        for ops in () if evicting else self.histories():
            if torn := [op for op in ops if op.balance]:
                yield Violation(self.TORN.format(torn[0].balance), torn[:1])


class LargeSteps(Transfers):
    """Scripts that compare and rewrite 17 000 keys and a set, and count themselves."""

    clients = ((Rewriting,),)
    key_count = 1
    pause_s = 0.8
    plain = Rewriting
    TORN = "{} keys or members belong to another step than their counter"

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return [Op(Kind.INCR, self.keys[0])]


class ManyKeys(Load):
    """MGET and MSET over several leaders, with replies of megabytes. A failure must not look like a miss."""

    clients = ((MultiKey,),) * 2
    key_count = 100
    pause_s = 1
    SIZES = (100, 100, 100, 70_000)

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.SET, key, rng.choice(self.SIZES)) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        writes = [Op(Kind.SET, key, rng.choice(self.SIZES)) for key in rng.sample(self.keys, rng.choice((2, 20)))]
        return writes + [Op(Kind.GET, key) for key in rng.sample(self.keys, rng.choice((5, self.key_count)))]


class Listed(Load):
    """Keys that exist all the time, so every SCAN that ends has to return them."""

    clients = ((Scan,), (NodeScan,))
    key_count = 100
    pause_s = 1

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.SET, key, 10) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return [Op(Kind.GET, key) for key in self.keys]

    def check(self, evicting: bool) -> Iterator[Violation]:
        for ops in by_key(self.history).values():
            misses = [op for op in ops if op.hit is False]
            if misses and not evicting:
                yield Violation("a listing left out a key that existed all the time", misses[:1])


class Renames(Load):
    """Races for a new key each: up to three RENAMEs, and perhaps a SET of the old or the new name."""

    clients = ((Racing,),)
    key_count = 0
    pause_s = 0.1

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        key = self.prefix + b"%d" % len(self.history)
        # The hash tag puts the first name into the key's slot, where RENAME is atomic.
        names = rng.sample([b"{%s}" % key, *(b"%s>%d" % (key, i) for i in range(3))], rng.randint(1, 3))
        racers = [Op(Kind.RENAME, key, target=rng.choice(names)) for _ in range(rng.randint(1, 3))]
        if rng.random() < 0.5:
            racers.append(Op(Kind.SET, key, 100, target=rng.choice((b"", names[0]))))
        return [Op(Kind.SET, key, rng.choice((100, 5000))), *rng.sample(racers, len(racers))]

    def final_reads(self) -> list[Op]:
        names = dict.fromkeys((op.key, op.target) for op in sorted(self.history, key=lambda op: op.target != b""))
        return [Op(Kind.GET, key, target=target) for key, target in names]

    def check(self, evicting: bool) -> Iterator[Violation]:
        return filter(None, (check_rename(ops, evicting) for ops in self.histories()))


class Queues(Load):
    """Clients that push to a few lists, and wait in blocking pops."""

    clients = ((Queueing,),) * 5
    key_count = 3
    read_kind = Kind.LIST
    plain = Queueing

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        return self.mix(rng, {rng.choice((Kind.PUSH, Kind.POP)): 1}, rng.choice((1, 1, 4)), ())

    def check(self, evicting: bool) -> Iterator[Violation]:
        return filter(None, (check_queue(ops, evicting) for ops in self.histories()))


class Feeds(Load):
    """Clients that add to a few streams, and consume them in a group."""

    clients = ((Feeding,),) * 4
    key_count = 3
    read_kind = Kind.AUDIT
    plain = Feeding

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.JOIN, key) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        weights = {Kind.APPEND: 10, Kind.CONSUME: 4, Kind.ACK: 4, Kind.CLAIM: 1, Kind.JOIN: 1}
        return self.mix(rng, weights, rng.choice((1, 1, 8)), ())

    def check(self, evicting: bool) -> Iterator[Violation]:
        return (violation for ops in self.histories() for violation in check_feed(ops, evicting))


class Messages(Load):
    """Publishers and subscribers of one channel. Scripts that publish run at the leaders of the keys."""

    clients = ((Publishing,),) * 2 + ((Subscribing,),) * 3
    key_count = 3
    pause_s = 0.1

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        if protocol is Subscribing:
            return [Op(Kind.LISTEN, self.prefix)]
        return self.mix(rng, {Kind.PUBLISH: 1}, rng.choice((1, 1, 8)), ())

    def final_reads(self) -> list[Op]:
        return []

    def check(self, evicting: bool) -> Iterator[Violation]:
        return check_messages(self.history)


class Flushed(Load):
    """One client sends FLUSHALL about once a second, while the others write keys and look for older values."""

    clients = ((Flushing,), ALL, STREAMS, (Routing,))
    key_count = 400

    def prepare(self, rng: random.Random) -> list[Op]:
        return [Op(Kind.SET, key, 100) for key in self.keys]

    def draw(self, rng: random.Random, protocol: type[Connection]) -> list[Op]:
        if protocol is Flushing:
            return [Op(Kind.FLUSH, self.prefix)] if rng.random() < self.pause_s else []
        return self.mix(rng, {Kind.GET: 14, Kind.SET: 4, Kind.ADD: 1, Kind.TOUCH: 1}, 30, (100,))

    def histories(self) -> Iterable[list[Op]]:
        flushes = [op for op in self.history if op.kind is Kind.FLUSH]
        return [ops + flushes for key, ops in by_key(self.history).items() if key != self.prefix]


# Loads are prepared in this order, so a full cache has evicted cold keys and still has those of the later loads.
LOADS: tuple[type[Load], ...] = (Cold, Filler, Shared, Namesakes, Pipelines, Large, Paged, Expiring, Counters,
                                 Tracked, LargeHash, PagedFields, HashCounters, DatedHash, LargeSet, Leaderboard,
                                 ScoreCounters, ScriptCounters, Transfers, LargeSteps, ManyKeys, Listed, Renames,
                                 Queues, Feeds, Messages)
