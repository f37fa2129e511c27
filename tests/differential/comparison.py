"""One conversation held with both ends, what they said differently, and the least of it that still shows."""
import re
import time

import pytest

from replies import CasValues, compare

# So ends a reply that finds no packets; what was answered before a write that another worker executes has only so much room.
NO_ROOM = b"SERVER_ERROR out of memory writing response\r\n"
TRAVELLING_MAX = 16384 - 256
# What a line that was not understood is answered.
ERROR = re.compile(rb"(?<![^\n])(ERROR|CLIENT_ERROR (?!cannot increment))[^\r]*\r\n")


def until_error(reply):
    """Without what memcached answers to the lines behind the first error."""
    error = ERROR.search(reply)
    return reply[:error.end()] if error else reply


class Comparison:
    """One conversation held with both ends from an empty cache."""

    def __init__(self, memcached, node):
        self.memcached, self.node = memcached, node
        self.cas = CasValues()
        self.ask(b"flush_all\r\n")

    def ask(self, text, ours=None, commands=(), refused=False):
        """Of a datagram whose errors end it, memcached is asked the commands one by one until there is one.
        refused: a set that may be, after which memcached reads its value as commands."""
        theirs = behind = b""
        for part in commands or [text]:
            theirs += self.memcached.ask(part)
            if commands and ERROR.search(theirs):
                theirs, behind = until_error(theirs), theirs[len(until_error(theirs)):]
                break
        reply = self.node.ask(ours or text, expect=bool(theirs))
        skipped = refused and theirs.startswith(reply)
        if b"VALUE k0 " in (theirs[len(reply):] if skipped else behind):
            self.node.ask(b"get k0\r\n")  # memcached has read a value as this command, and `mg` tells who was ever fetched
        if skipped:
            return
        if not (NO_ROOM in reply and len(theirs) > TRAVELLING_MAX):
            compare(theirs, reply, self.cas)

    def refresh(self, keys):
        """Learns both sides' present CAS values of keys."""
        for key in keys:
            if key and not re.search(rb"[ \n\0]", key) and len(key) <= 250:
                self.ask(b"gets " + key + b"\r\n")
        self.cas.touched.clear()

    def datagram(self, commands):
        ends_at_error = getattr(self.node, "ends_at_error", False)
        if ends_at_error:
            commands = [command for command in commands if not command.errs_in_silence()]
            if not commands:
                return
        elif len(commands) > 1 and any(command.is_odd_store() for command in commands):
            for command in commands:
                self.datagram([command])
            return
        text = b"".join(c.text for c in commands)
        ours = text
        for command in commands:
            if command.cas_key:
                self.refresh([command.cas_key])
                theirs = self.cas.of_key.get(command.cas_key, b"999")
                text = text.replace(b"%CAS%", theirs)
                ours = ours.replace(b"%CAS%", self.cas.node_of.get(theirs, b"999"))
        touched = [key for command in commands for key in command.touches]
        self.cas.touched.update(touched)
        one_by_one = [c.text for c in commands] if len(commands) > 1 else [text]
        self.ask(text, ours, one_by_one if ends_at_error else (), refused=not ends_at_error and commands[0].is_odd_store())
        self.refresh(dict.fromkeys(touched))

    def hold(self, conversation):
        for datagram in conversation:
            self.datagram(datagram)


def difference(pair, conversation):
    """What is first said differently, or None; after a difference both start anew."""
    error = first_difference(pair, conversation)
    # memcached 1.6 looks for a minus sign beyond the end of a number of 2^63 or more, and may find one that an earlier
    # item has left there. A restarted memcached has none of those.
    if error and str(error).startswith("[b'CLIENT_ERROR', b'cannot', b'increment'"):
        return first_difference(pair, conversation)
    return error


def first_difference(pair, conversation):
    try:
        Comparison(pair.memcached, pair.node).hold(conversation)
    except AssertionError as error:
        pair.restart()
        return error
    return None


def shortest(conversation, differs):
    """Leaves out datagrams, then commands, as long as the two still differ."""
    size = max(1, len(conversation) // 2)
    while size:
        at = 0
        while at < len(conversation):
            shorter = conversation[:at] + conversation[at + size:]
            if differs(shorter):
                conversation = shorter
            else:
                at += size
        size //= 2
    for i in range(len(conversation)):
        at = 0
        while at < len(conversation[i]) > 1:
            shorter = conversation[:i] + [conversation[i][:at] + conversation[i][at + 1:]] + conversation[i + 1:]
            if differs(shorter):
                conversation = shorter
            else:
                at += 1
    return conversation


def report(pair, seed, number, conversation, error):
    again = difference(pair, conversation)
    if again:
        conversation = shortest(conversation, lambda shorter: difference(pair, shorter))
        error = difference(pair, conversation) or again
    lines = "\n".join(repr(b"".join(c.text for c in datagram)) for datagram in conversation)
    origin = "" if again else " (not from an empty cache: it needs the conversations before it)"
    pytest.fail(f"seed {seed}, conversation {number}{origin}: {error}\n{lines}", pytrace=False)


def both(memcached, node, text):
    theirs = memcached.ask(text)
    if getattr(node, "ends_at_error", False):
        theirs = until_error(theirs)
    ours = node.ask(text, expect=bool(theirs))
    for _ in range(20):
        if NO_ROOM not in ours or NO_ROOM in theirs:
            break
        time.sleep(0.05)  # on a busy machine those of the reply before may still be with the NIC; a write would differ now
        ours = node.ask(text)
    compare(theirs, ours, CasValues())
    return theirs
