"""Redis clients that count with Lua scripts."""
import users
from history import BadReply, Kind, Op
from proto_resp import Resp, encode, record_error

# It reads and writes in separate commands, so only an atomic run counts correctly. Some runs must wait for their turn.
# The leader must refuse a key that begins with ARGV[2], if there is one.
COUNT = b"""
if ARGV[2] and redis.pcall('set', ARGV[2] .. '{' .. KEYS[1] .. '}', 1).ok then return 'a forbidden key was written' end
local count = (redis.call('get', KEYS[1]) or 0) + 1
for _ = 1, ARGV[1] do end
redis.call('set', KEYS[1], count)
return count
"""
IDLE_LOOPS = (0, 0, 0, 0, 0, 0, 20000)
# ARGV[1] is the increment. The script returns the count, and how many keys and members did not fit the former one.
REWRITE = b"""
local old, tag, wrong = tonumber(redis.call('get', KEYS[1]) or 0), '{' .. KEYS[1] .. '}', 0
local function value(count, i)
    return count > 0 and (count + i) % 8 > 0 and count .. ('.'):rep(i % 100 == 0 and 4000 or 0)
end
for i = 1, 17000 do
    if redis.call('get', tag .. i) ~= value(old, i) then wrong = wrong + 1 end
    local new = value(old + 1, i)
    if ARGV[1] == '1' and new then redis.call('set', tag .. i, new) end
    if ARGV[1] == '1' and not new then redis.call('del', tag .. i) end
end
wrong = wrong + math.abs(#redis.call('smembers', tag .. 'copy') - 100 * old)
if ARGV[1] == '0' then return {old, wrong} end
for i = 1, 100 do redis.call('sadd', tag .. 'set', old .. ' ' .. i) end
redis.call('sunionstore', tag .. 'copy', tag .. 'set')
return {redis.call('incr', KEYS[1]), wrong}
"""


class Scripting(Resp):
    name = "resp-script"
    kinds = frozenset({Kind.INCR, Kind.COUNT})

    def compose(self, op: Op) -> bytes:
        if op.kind is Kind.INCR:
            loops = b"%d" % IDLE_LOOPS[op.serial % len(IDLE_LOOPS)]
            return encode(b"EVAL", COUNT, b"1", op.key, loops, *[users.FORBIDDEN_PREFIX] * self.is_restricted)
        return encode(b"EVAL_RO", b"return redis.call('get', KEYS[1])", b"1", op.key)


class Rewriting(Resp):
    """Each increment is a large step, which rewrites more keys than a shard usually stages."""

    name = "resp-large-step"
    kinds = frozenset({Kind.INCR, Kind.COUNT})

    def compose(self, op: Op) -> bytes:
        if op.kind is Kind.RESET:
            return super().compose(op)
        return encode(b"EVAL", REWRITE, b"1", op.key, b"%d" % (op.kind is Kind.INCR))

    def record(self, op: Op, line: bytes) -> None:
        if op.kind is Kind.RESET:
            return super().record(op, line)
        if record_error(op, line):
            return
        if line != b"*2":
            raise BadReply(f"a large step was answered {line[:200]!r}")
        count, op.balance = (int(self.take_line()[1:]) for _ in range(2))
        op.complete_value(b"%d" % count)
