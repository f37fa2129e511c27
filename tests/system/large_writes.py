"""Large writes of every type, and commands that count what is left of them. scripts/chaos uses them too."""
from dataclasses import dataclass

EXPIRE = "if ARGV[3] ~= '0' then redis.call('expire', key, ARGV[3]) end"
BEGIN = "local key, pad, sum = KEYS[1], string.rep('x', ARGV[2]), 0 for i = 1, ARGV[1] do"
# For each kind: the length of an element, about what one takes in memory, its command, and the command that counts.
KINDS = {
    "string": (1, 1, "", "STRLEN"),
    "tiny keys": (1, 80, "'set', key, pad", ""),
    "fat keys": (60_000, 70_000, "'set', key, pad", ""),
    "hash": (400, 560, "'hset', key, i, pad", "HLEN"),
    "list": (400, 560, "'rpush', key, pad", "LLEN"),
    "set": (200, 500, "'sadd', key, i .. pad", "SCARD"),
    "sorted set": (200, 1000, "'zadd', key, i, i .. pad", "ZCARD"),
    "stream": (400, 560, "'xadd', key, i, 'f', pad", "XLEN"),
    "long members": (1_100_000, 1_200_000, "'zadd', key, 1, pad .. i", "ZCARD"),
    "long entries": (1_100_000, 1_200_000, "'xadd', key, i, 'f', pad", "XLEN"),
}
Command = tuple[object, ...]


@dataclass(frozen=True)
class LargeWrite:
    """One step that takes about `size` bytes. Its key must have a hash tag."""

    kind: str
    key: str
    size: int
    ttl_s: int = 9999

    @property
    def count(self) -> int:
        return max(1, self.size // KINDS[self.kind][1])

    @property
    def is_one_key(self) -> bool:
        return bool(KINDS[self.kind][3])

    def script(self, body: str) -> Command:
        return "EVAL", f"{BEGIN} {body} return sum", 1, self.key, self.count, KINDS[self.kind][0], self.ttl_s

    def store(self) -> Command:
        if self.kind == "string":
            return "SET", self.key, b"x" * self.size, *(("EX", self.ttl_s) if self.ttl_s else ())
        call = f"redis.call({KINDS[self.kind][2]})"
        return self.script(f"{call} end {EXPIRE}" if self.is_one_key else f"key = KEYS[1] .. i {call} {EXPIRE} end")

    def measure(self) -> Command:
        """The reply is `count` if the write is whole."""
        if self.is_one_key:
            return KINDS[self.kind][3], self.key
        return "EVAL_RO", *self.script("sum = sum + redis.call('exists', key .. i) end")[1:]

    def remove(self) -> Command:
        return ("DEL", self.key) if self.is_one_key else self.script("redis.call('del', key .. i) end")
