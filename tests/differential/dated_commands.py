"""Random commands on the expiries of hash fields. No field expires by itself while they run."""
import re

Command = list[str]

FIELDS = ["a", "b", "c", "aa", "", "m" * 70, "fields"]
SECONDS = ["0", "1000000", "2000000"]
DATES = ["0", "1", "4000000000", "4000000001", "5000000000", "70368744177"]
NO_TIMES = ["-1", "", "1.5", "70368744177664", "9223372036854775807"]
TIMES = {"HTTL": 1, "HEXPIRETIME": 1, "HPTTL": 1000, "HPEXPIRETIME": 1000}


def rounded_times(args: Command, reply: bytes) -> bytes:
    """What depends on the moment of a command is rounded to some hours."""
    unit = TIMES[args[0]] * 10000

    def rounded(found: re.Match[bytes]) -> bytes:
        number = int(found[1])
        return found[0] if "TIME" in args[0] and number >= 400000 * unit else b":~%d" % round(number / unit)

    return re.sub(rb":(\d+)", rounded, reply)


class DatedCommands:
    """A part of CollectionCommands."""

    def field_list(self, *, with_values: bool = False) -> Command:
        pairs = [[self.pick(FIELDS), *[self.pick(["1", "x", ""])] * with_values]
                 for _ in range(self.pick([1, 1, 2, 5]))]
        count = self.mostly([str(len(pairs))], ["0", "-1", "x", "9", "1"])
        return [self.mostly(["FIELDS", "fields"], ["FIELD"]), count, *[word for pair in pairs for word in pair]]

    def time(self, good: list[str], *, in_ms: bool) -> str:
        return self.mostly([text + "001" * (in_ms and text != "0") for text in good], NO_TIMES)

    def make_hexpire(self) -> Command:
        """GT and LT get only dates, because two equal times to live may or may not end in the same millisecond."""
        name = self.pick(["HEXPIRE", "HPEXPIRE", "HEXPIREAT", "HPEXPIREAT"])
        is_date = name.endswith("AT")
        condition = self.maybe(self.pick(["NX", "xx", "GT", "LT"][:4 if is_date else 2]))
        return [name, self.key("hash"), self.time(DATES if is_date else SECONDS, in_ms="HP" in name), *condition,
                *self.field_list()]

    def make_httl(self) -> Command:
        return [self.pick([*TIMES, "HPERSIST"]), self.key("hash"), *self.field_list()]

    def expiry_option(self, other: str) -> Command:
        name = self.pick(["EX", "px", "EXAT", "PXAT", other])
        times = DATES if name.endswith("AT") else SECONDS
        return [name] if name == other else [name, self.time(times, in_ms=name[0] in "pP")]

    def newer_command(self, key_conditions: tuple[str, ...] = ()) -> Command:
        """One that Redis 7.4 lacks."""
        key = self.key("hash")
        conditions = self.maybe(self.pick(["FNX", "fxx", *key_conditions]))
        return self.pick([["HGETDEL", key, *self.field_list()],
                          ["HGETEX", key, *self.maybe(*self.expiry_option("PERSIST")), *self.field_list()],
                          ["HSETEX", key, *conditions, *self.several(lambda: self.expiry_option("KEEPTTL"), 0, 1),
                           *self.field_list(with_values=True)]])
