"""A Redis client that counts with a Lua script."""
from history import Kind, Op
from proto_resp import Resp, encode

# It reads and writes in separate commands, so only an atomic run counts correctly. Some runs must wait for their turn.
COUNT = b"""
local count = (redis.call('get', KEYS[1]) or 0) + 1
for _ = 1, ARGV[1] do end
redis.call('set', KEYS[1], count)
return count
"""
IDLE_LOOPS = (0, 0, 0, 0, 0, 0, 20000)


class Scripting(Resp):
    name = "resp-script"
    kinds = frozenset({Kind.INCR, Kind.COUNT})

    def compose(self, op: Op) -> bytes:
        if op.kind is Kind.INCR:
            return encode(b"EVAL", COUNT, b"1", op.key, b"%d" % IDLE_LOOPS[op.serial % len(IDLE_LOOPS)])
        return encode(b"EVAL_RO", b"return redis.call('get', KEYS[1])", b"1", op.key)
