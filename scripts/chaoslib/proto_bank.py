"""A Redis client that moves amounts between the accounts of a bank, in transactions."""
import random

from history import BadReply, Kind, Op
from proto_resp import Resp, encode, record_error
from testbed import Testbed

ACCOUNTS = 10
MOVES = (1, 1, 5, 50, 300)


class Teller(Resp):
    """An operation's key counts its bank's transfers. Every transaction ends with a read of it and of all accounts."""

    name = "resp-transaction"
    kinds = frozenset({Kind.INCR, Kind.COUNT})

    def __init__(self, bed: Testbed, node: str) -> None:
        super().__init__(bed, node)
        self.account = b"{%s}%d" if bed.shape.writers == "all" else b"%s:account:%d"

    def compose(self, op: Op) -> bytes:
        if op.kind is Kind.RESET:
            return super().compose(op)
        rng, accounts = random.Random(op.serial), [self.account % (op.key, i) for i in range(ACCOUNTS)]
        amounts = [b"%d" % rng.randint(1, 1000) for _ in range(rng.choice(MOVES))]
        transfer = [encode(command, rng.choice(accounts), amount)
                    for command in (b"DECRBY", b"INCRBY") for amount in amounts]
        writes = [encode(b"INCR", op.key), *transfer] if op.kind is Kind.INCR else []
        return b"".join([encode(b"MULTI"), *writes, encode(b"MGET", op.key, *accounts), encode(b"EXEC")])

    def read_reply(self, op: Op) -> None:
        if op.kind is Kind.RESET:
            return super().read_reply(op)
        while (line := self.take_line()) in (b"+OK", b"+QUEUED"):
            pass
        if record_error(op, line):
            return
        if not line.startswith(b"*"):
            raise BadReply(f"EXEC was answered {line[:200]!r}")
        numbers = [self.take_tree(self.take_line()) for _ in range(int(line[1:]) - 1)]
        if (line := self.take_line()) != b"*%d" % (1 + ACCOUNTS):
            raise BadReply(f"MGET in a transaction was answered {line[:200]!r}")
        count, *balances = (b"".join(self.take_strings(self.take_line())) for _ in range(1 + ACCOUNTS))
        if numbers and count != b"%d" % numbers[0]:
            raise BadReply(f"a transaction incremented {op.key!r} to {numbers[0]}, and then read {count!r}")
        op.balance = sum(int(balance or 0) for balance in balances)
        op.complete_value(count or None)
