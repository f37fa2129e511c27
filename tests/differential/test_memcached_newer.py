"""Features that memcached has added since 1.6.18, the version that Debian ships.

The reference is a model of the rules in memcached's doc/protocol.txt. The model itself can be checked against a current
memcached on port 11211: `--target 127.0.0.1 -k rules`.
"""
import random
import re
import time
from dataclasses import dataclass
from urllib.parse import unquote_to_bytes

import streams

pair, hasty = streams.fixtures(streams.TextEnd)


@dataclass
class Item:
    value: str
    cas: int
    flags: int = 0
    ttl: int = 0
    stale: bool = False
    won: bool = False


class Rules:
    """Each method returns a random command and its answer. Every write sets its CAS value, so all are known."""

    def __init__(self, seed):
        self.random, self.items = random.Random(seed), {}

    def begin(self, **choices):
        """Draws a key and flags: always E, and some of the others. Returns them with the key's item."""
        key = self.random.choice(("a", "b", "c", "d", "e"))
        item = self.items.get(key)
        given = {letter: argument for letter, argument in choices.items() if self.random.random() < .4}
        given["E"] = self.random.randrange(2, 1 << self.random.choice((8, 64)))
        if self.random.random() < .3:
            given["C"] = item.cas if item and self.random.random() < .6 else 1
        return key, item, given, "".join(f" {letter}{argument}" for letter, argument in given.items())

    def ms(self):
        key, item, given, text = self.begin(N=3000, T=5000, F=7, M=self.random.choice("AP"))
        value = self.random.choice(("", "x", "y" * 1500) if "M" in given else ("5", "17", "z" * 1500))
        if "M" in given and item and item.value[:1].isdigit():
            value = "x"  # avoid appending digits to a number, which this model does not cover
        command = f"ms {key} {len(value)}{text} s c\r\n{value}\r\n"
        if item and given.get("C", item.cas) != item.cas:
            return command, f"EX s{len(value)} c0\r\n"
        if not item and ("N" not in given if "M" in given else "C" in given):
            return command, f"{'NS' if 'M' in given else 'NF'} s{len(value)} c0\r\n"
        if item and "M" in given:
            item = Item(item.value + value if given["M"] == "A" else value + item.value, given["E"], item.flags,
                        item.ttl)
        else:
            item = Item(value, given["E"], given.get("F", 0), given.get("N" if "M" in given else "T", 0))
        self.items[key] = item
        return command, f"HD s{len(item.value)} c{item.cas}\r\n"

    def mg(self):
        key, item, given, text = self.begin(N=3000, T=7000)
        command, made = f"mg {key}{text} v c f t\r\n", not item
        if made and "N" not in given:
            return command, "EN\r\n"
        item = self.items.setdefault(key, Item("", given["E"], ttl=3000))
        item.ttl = given.get("T", item.ttl)
        wins = made or (item.stale and not item.won)
        shown = f" c{item.cas} f{item.flags} t{item.ttl or -1}" + " Z" * item.won + " X" * item.stale + " W" * wins
        item.won |= wins
        return command, f"HD{shown}\r\n" if given.get("C") == item.cas \
            else f"VA {len(item.value)}{shown}\r\n{item.value}\r\n"

    def md(self):
        key, item, given, text = self.begin(x="", T=9000, **{"I": ""})
        command = f"md {key}{text}\r\n"
        if not item or given.get("C", item.cas) != item.cas:
            return command, "EX\r\n" if item else "NF\r\n"
        if "x" in given:
            self.items[key] = Item("", given["E"], ttl=given.get("T", 0), stale="I" in given)
        elif "I" in given:
            self.items[key] = Item(item.value, given["E"], item.flags, given.get("T", item.ttl), stale=True)
        else:
            del self.items[key]
        return command, "HD\r\n"

    def ma(self):
        key, item, given, text = self.begin(N=3000, q="")
        command = f"ma {key}{text} J40 c v\r\n"
        if item and (not item.value.isdigit() or item.stale or item.won):
            return self.gets()
        if given.get("C", item.cas) != item.cas if item else "N" not in given:
            return command, "EX\r\n" if item else "NF\r\n"
        item = Item(str(int(item.value) + 1), given["E"], item.flags, item.ttl) if item \
            else Item("40", given["E"], ttl=3000)
        self.items[key] = item
        return command, "" if "q" in given else f"VA {len(item.value)} c{item.cas}\r\n{item.value}\r\n"

    def gets(self):
        key, item, _, _ = self.begin()
        found = f"VALUE {key} {item.flags} {len(item.value)} {item.cas}\r\n{item.value}\r\n" if item else ""
        return f"gets {key}\r\n", found + "END\r\n"


def test_random_conversations_follow_the_rules(pair, request):
    seed = request.config.getoption("--seed") or 1
    rules = Rules(seed)
    pair.node.ask(b"".join(b"md %c\r\n" % key for key in b"abcde"))
    for step in range(1500):
        command, answer = rules.random.choice((rules.ms, rules.ms, rules.mg, rules.mg, rules.md, rules.ma,
                                               rules.gets))()
        output = re.sub(r" t(\d+)", lambda found: f" t{round(int(found[1]), -3)}",
                        pair.node.ask(command.encode()).decode())
        assert output == answer, f"seed {seed}, step {step}: {command[:100]!r}"


def test_a_cas_value_of_a_client_lasts_until_the_next_write_and_hides_nothing(pair):
    ask = pair.node.ask
    assert ask(b"flush_all\r\nms k 1 E5\r\na\r\ngats 500 k\r\n") == b"OK\r\nHD\r\nVALUE k 0 1 5\r\na\r\nEND\r\n"
    assert ask(b"ms k 1 C4 I E9\r\nb\r\nmg k c v\r\n") == b"HD\r\nVA 1 c9 X W\r\nb\r\n"
    assert ask(b"cas k 0 0 1 9\r\nc\r\ncas k 0 0 1 9\r\nd\r\n") == b"STORED\r\nEXISTS\r\n"
    assert ask(b"ms k 1 E18446744073709551615\r\na\r\nflush_all\r\nmg k\r\n") == b"HD\r\nOK\r\nEN\r\n"
    assert ask(b"ms k 1 Eno\r\na\r\n") == b"CLIENT_ERROR bad token in command line format\r\n"


def dump(end):
    """Sends the command alone, because memcached accepts nothing after it until it has answered."""
    end.send(b"lru_crawler metadump hash\r\n")
    text = b""
    while not text.endswith(b"\r\n"):
        text += end.receive() or b"closed\r\n"
    *lines, last = text[:-2].split(b"\n")
    assert last == b"END"
    items = {item[b"key"]: item for item in (dict(word.split(b"=") for word in line.split()) for line in lines)}
    assert len(items) == len(lines)
    return items


def test_metadump_has_every_key_once(pair):
    pair.restart()
    keys = [b"dump:%d" % i for i in range(1500)] + [b"caf\xc3\xa9%=~_-.", b"k" * 250]
    for end in (pair.memcached, pair.node):
        end.ask(b"".join(b"set %s 3 %d 1 noreply\r\nx\r\n" % (key, i % 2 * 5000) for i, key in enumerate(keys)) +
                b"get dump:7\r\n")
    assert pair.memcached.ask(b"lru_crawler enable\r\n") == b"OK\r\n"
    theirs, ours = dump(pair.memcached), dump(pair.node)
    assert theirs.keys() == ours.keys() and {unquote_to_bytes(key) for key in ours} == set(keys)
    for key, item in ours.items():
        assert [*item][:7] == [*theirs[key]][:7] and item[b"fetch"] == theirs[key][b"fetch"] and item[b"flags"] == b"3"
        assert int(item[b"exp"]) == -1 if theirs[key][b"exp"] == b"-1" \
            else abs(int(item[b"exp"]) - int(item[b"la"]) - 5000) <= 2
    assert abs(int(ours[b"dump%3A7"][b"la"]) - time.time()) < 600
    assert pair.node.ask(b"mg dump:7 c\r\n") == b"HD c%s\r\n" % ours[b"dump%3A7"][b"cas"]
    assert pair.node.until_closed(b"mn\r\nlru_crawler metadump all\r\nmn\r\n").count(b"\n") == len(keys) + 3
    assert pair.node.ask(b"flush_all\r\nlru_crawler metadump all\r\n") == b"OK\r\nEND\r\n"
    assert pair.node.ask(b"lru_crawler metadump 1\r\n") == b"BADCLASS invalid class id\r\n"


def test_values_that_are_too_large_are_counted(hasty):
    def counted(end):
        return int(re.search(rb"STAT store_too_large (\d+)\r\n", end.ask(b"stats\r\n"))[1])

    for end in (hasty.memcached, hasty.node):
        before = counted(end)  # a --target may have served other tests before
        for line in (b"set k 0 0 2000000", b"add k 0 0 2000000 noreply", b"ms k 2000000"):
            end.ask(line + b"\r\n" + b"x" * 2000000 + b"\r\n")
        assert counted(end) == before + 3
