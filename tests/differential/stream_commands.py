"""Random commands on streams, and what may differ in their replies: times, and the sizes of internal structures."""
import re
from collections.abc import Callable, Sequence
from typing import TypeVar

T = TypeVar("T")
Command = list[str]

TOP = str(2 ** 64 - 1)
NO_IDS = ["", "a", "1-", "-1", "1-2-3", "1.5", "1 ", "(", "((1", "1-*", f"{2 ** 64}", f"1-{2 ** 64}", "0" * 128,
          "-", "+"]
ODD_IDS = ["0", "0-0", "0-1", " 7", "+7", "007-01", "5-247", "5-248", "5-65536", f"5-{TOP}", TOP, f"{TOP}-{TOP}"]
GROUPS, CONSUMERS = ["g", "g", "g", "h", "", "a\r\nb"], ["c", "c", "d", "", "é" * 40]
FIELDS = [["f", "v"], ["f", ""], ["f", "1", "g", "w" * 200], ["g", "\0", "f", "2", "g", "3"], ["", ""],
          ["n" * 170, "v"]]
LONG_AGO = "10000000"  # milliseconds; no test runs for a tenth of that


class StreamCommands:
    """A part of CollectionCommands. An approximate trim removes all or nothing, because pages differ in size."""

    pick: Callable[[Sequence[T]], T]
    mostly: Callable[[Sequence[T], Sequence[T]], T]
    maybe: Callable[..., Command]
    several: Callable[..., Command]
    key: Callable[[str], str]
    integer: Callable[[Sequence[str]], str]
    clock = 1

    def stream_id(self) -> str:
        ms = max(0, self.clock - self.pick(range(self.pick([3, 12, 40]))))
        return self.mostly([self.mostly([f"{ms}-0", f"{ms}-{self.pick([0, 1])}", str(ms)], ODD_IDS)], NO_IDS)

    def stream_ids(self) -> Command:
        return self.several(lambda: [self.stream_id()])

    def stream_range(self) -> Command:
        return [self.pick([end, end, self.stream_id(), "(" + self.stream_id()]) for end in "-+"]

    def stream_count(self) -> str:
        return self.integer(["1", "2", "3", "100", "100", "0", "-1"])

    def trim(self) -> Command:
        exact = self.pick([["MAXLEN", *self.maybe("="), self.integer(["30", "20", "9", "1", "0", "-1"])],
                           ["minid", *self.maybe("="), self.stream_id()]])
        # No MINID is sure to remove all, because an entry may have the highest id.
        rough = self.pick([["MAXLEN", "~", self.mostly(["9999"], ["0"])], ["MINID", "~", "0"]])
        limit = ["LIMIT", self.mostly(["0", "9999"], ["-1", "x"])]
        return self.mostly([exact, rough + self.maybe(*limit)], [exact + limit, limit, exact + rough, ["MAXLEN", "~"]])

    def group(self) -> Command:
        return [self.key("stream"), self.pick(GROUPS)]

    def make_xadd(self) -> Command:
        self.clock += self.pick([0, 1])
        wanted = self.mostly([f"{self.clock}-*"], [self.stream_id(), self.stream_id(), "0-*"])
        trim = self.trim() if self.pick(range(8)) == 0 else []
        options = self.mostly([[]], [["NOMKSTREAM"]]) + trim
        return ["XADD", self.key("stream"), *options, wanted, *self.pick(FIELDS)]

    def make_stream_change(self) -> Command:
        key = self.key("stream")
        options = self.maybe("ENTRIESADDED", self.integer(["0", "5", "500", "-1"]))
        options += self.maybe("MAXDELETEDID", self.stream_id())
        return self.pick([["XDEL", key, *self.stream_ids()], ["XDEL", key, self.stream_id()],
                          ["XTRIM", key, *self.trim()], ["XSETID", key, self.stream_id(), *options]])

    def make_xrange(self) -> Command:
        key, (start, end), count = self.key("stream"), self.stream_range(), self.maybe("COUNT", self.stream_count())
        return self.pick([["XRANGE", key, start, end, *count], ["XREVRANGE", key, end, start, *count], ["XLEN", key]])

    def read(self, name: str, options: list[Command], starts: Sequence[str], odd: Sequence[str]) -> Command:
        keys = self.several(lambda: [self.key("stream")], most=self.pick([1, 3]))
        options += [self.maybe("COUNT", self.stream_count()), self.maybe("BLOCK", self.mostly(["1"], ["-1", "0.5"]))]
        turn = self.pick(range(len(options)))
        return [name, *[word for option in options[turn:] + options[:turn] for word in option], "STREAMS", *keys,
                *[self.mostly([self.stream_id(), *starts], odd) for _ in keys]]

    def make_xread(self) -> Command:
        return self.read("XREAD", [self.mostly([[]], [["NOACK"], ["GROUP", "g", "c"]])], ["0", "$", "+"], [">"])

    def make_xreadgroup(self) -> Command:
        group = self.mostly([["GROUP", self.pick(GROUPS), self.pick(CONSUMERS)]], [["COUNT", "1", "NOACK"]])
        return self.read("XREADGROUP", [group, self.mostly([[]], [["noack"]])], [">", ">", ">", "0"], ["$", "+"])

    def make_xgroup(self) -> Command:
        start = self.pick(["$", "0", self.stream_id()])
        read = self.mostly([[]], [["ENTRIESREAD", self.integer(["0", "3", "-1", "-2"])]])
        create = ["XGROUP", "CREATE", *self.group(), start, *self.maybe("MKSTREAM"), *read]
        return self.pick([create, create, create, ["XGROUP", "setid", *self.group(), start, *read],
                          ["XGROUP", self.pick(["CREATECONSUMER", "DELCONSUMER"]), *self.group(), self.pick(CONSUMERS)],
                          ["XGROUP", self.pick(["DESTROY", "CREATE", "SETID"]), *self.group()]])

    def make_pending(self) -> Command:
        idle = self.maybe("IDLE", self.integer(["0", "-1", LONG_AGO[:-1]]))
        listing = [*idle, *self.stream_range(), self.stream_count(), *self.maybe(self.pick(CONSUMERS))]
        return self.pick([["XACK", *self.group(), *self.stream_ids()], ["XPENDING", *self.group()],
                          ["XPENDING", *self.group(), *listing]])

    def make_claim(self) -> Command:
        head = [*self.group(), self.pick(CONSUMERS), self.integer(["0", "0", "-5", LONG_AGO[:-1]])]
        options = self.several(lambda: self.pick([
            ["FORCE"], ["JUSTID"], ["IDLE", self.integer([LONG_AGO, "-9"])], ["TIME", self.integer(["5", "-1"])],
            ["RETRYCOUNT", self.integer(["0", "7", "-1"])], ["LASTID", self.stream_id()]]), 0, 3)
        return self.pick([["XCLAIM", *head, *self.stream_ids(), *options],
                          ["XAUTOCLAIM", *head, self.stream_range()[0], *self.maybe("COUNT", self.stream_count()),
                           *self.maybe("JUSTID")]])

    def make_xinfo(self) -> Command:
        full = self.maybe("FULL", *self.maybe("COUNT", self.stream_count()))
        return ["XINFO", *self.pick([["STREAM", self.key("stream"), *full], ["groups", self.key("stream")],
                                     ["CONSUMERS", *self.group()]])]


def roughly(match: re.Match[bytes]) -> bytes:
    """A duration in units that no test lasts, or only that it is a date."""
    number = int(match[2])
    return match[1] + (b"%d" % (number // 10 ** 6) if number < 10 ** 9 else b"date") + match[3]


def without_times(args: Command, reply: bytes) -> bytes:
    """For XPENDING and XINFO."""
    reply = re.sub(rb"(radix-tree-(?:keys|nodes)\r\n:)\d+", rb"\1", reply)
    reply = re.sub(rb"((?:\nidle|inactive|-time)\r\n:)(\d+)(\r\n)", roughly, reply)
    if args[0] == "XINFO":
        return re.sub(rb"(\r\n:)(\d{13})(\r\n:)", roughly, reply)
    return re.sub(rb"(\r\n:)(\d+)(\r\n:)", roughly, reply)
