"""Where a Slipring node answers otherwise than Redis 7.4, on purpose.

documented.py says where the manual has each. Replies are regular expressions, matched in full.
"""
import hashlib
from dataclasses import dataclass


@dataclass
class Deviation:
    name: str
    args: tuple | bytes       # the command; bytes are sent as they are
    redis: bytes
    slipring: bytes
    before: tuple = ()        # commands that make the state


UNKNOWN, UNKNOWN_SUB = rb"-ERR unknown command .*", rb"-ERR unknown subcommand '.*"

DEVIATIONS = [
    Deviation("version", ("INFO", "server"), rb".*redis_version:7\.4\.\d+\r\n.*",
              rb".*redis_version:7\.4\.0\r\nslipring_version:.*"),
    Deviation("key-of-8192", ("SET", "k" * 8193, "x"), rb"\+OK\r\n", rb"-ERR key is longer than 8192 bytes\r\n"),
    Deviation("value-of-64-mib", ("SETRANGE", "a", 1 << 26, "x"), rb":67108865\r\n",
              rb"-ERR string exceeds maximum allowed size \(proto-max-bulk-len\)\r\n"),
    Deviation("expiry-of-48-bits", ("PEXPIRETIME", "a"), rb":500000000000000\r\n", rb":281474976710655\r\n",
              (("SET", "a", "x", "PXAT", "500000000000000"),)),
    Deviation("watch-missing", ("EXEC",), rb"\*-1\r\n", rb"\*1\r\n\+PONG\r\n",
              (("WATCH", "nothing"), ("SET", "nothing", "x"), ("DEL", "nothing"), ("MULTI",), ("PING",))),
    Deviation("encoding-by-value", ("OBJECT", "ENCODING", "a"), rb"\$3\r\nraw\r\n", rb"\$6\r\nembstr\r\n",
              (("SET", "a", "x"), ("APPEND", "a", "y"))),
    Deviation("memory-usage", ("MEMORY", "USAGE", "a"), rb":\d+\r\n", rb":(58|66)\r\n", (("SET", "a", "x"),)),
    # After a heavy load, the SET may be a sample that stands for many requests.
    Deviation("freq-0-to-3", ("OBJECT", "FREQ", "cold"), rb":[1-9]\d*\r\n", rb":([0-3]|\d\d)\r\n",
              (("SET", "cold", "x"),)),
    Deviation("script-limits", ("EVAL", "local s = 'x' for i = 1, 26 do s = s .. s end return #s", "0"),
              rb":67108864\r\n", rb"-ERR script exceeded its memory limit.*"),
    Deviation("script-names", ("EVAL", "return loadstring('return 1')()", "0"), rb":1\r\n", rb"-ERR .* nonexistent global variable 'loadstring'.*"),
    Deviation("script-commands", ("EVAL", "return redis.call('flushall')", "0"), rb"\+OK\r\n", rb"-ERR This Redis command is not allowed from script.*"),
    Deviation("script-exists", ("SCRIPT", "EXISTS", hashlib.sha1(b"?").hexdigest()), rb"\*1\r\n:0\r\n", rb"\*1\r\n:1\r\n", (("EVAL", "?", "0"),)),
    Deviation("minus-zero", ("ZSCORE", "z", "m" * 65), rb"\$2\r\n-0\r\n", rb"\$1\r\n0\r\n",
              (("ZADD", "z", "-0", "m" * 65),)),
    Deviation("ifeq", ("SET", "a", "y", "IFEQ", "x"), rb"-ERR syntax error\r\n", rb"\+OK\r\n", (("SET", "a", "x"),)),
    Deviation("capa", ("CLIENT", "CAPA", "redirect"), UNKNOWN_SUB, rb"\+OK\r\n"),
    Deviation("client-list", ("CLIENT", "LIST"), rb"\$.* fd=.* cmd=.*", rb"\$(?!.* fd=).* cmd=.*"),
    Deviation("command-tips", ("COMMAND", "INFO", "get"), rb".*begin_search.*", rb"\*1\r\n\*10\r\n.*(\*0\r\n){3}"),
    Deviation("maxmemory-0", ("CONFIG", "SET", "maxmemory", "0"), rb"\+OK\r\n", rb"-ERR .* at least 16mb.*"),
    Deviation("config-set", ("CONFIG", "SET", "tcp-keepalive", "299"), rb"\+OK\r\n", rb"-ERR .* setting tcp.keepalive.*"),
    Deviation("name-of-511", ("CLIENT", "SETNAME", "n" * 512), rb"\+OK\r\n", rb"-ERR .* at most 511 bytes.*"),
    Deviation("cluster-of-one", ("CLUSTER", "MYID"), rb"-ERR This instance has cluster support disabled\r\n", rb"\$40\r\n[0-9a-f]{40}\r\n"),
    Deviation("readonly", ("READONLY",), rb"-ERR This instance has cluster support disabled\r\n", rb"\+OK\r\n"),
    Deviation("debug", ("DEBUG", "JMAP"), rb"-ERR DEBUG command not allowed\..*", rb"-ERR DEBUG command not allowed\r\n"),
    Deviation("watch-groups", ("EXEC",), rb"\*0\r\n", rb"\*-1\r\n",
              (("XGROUP", "CREATE", "x", "g", "0", "MKSTREAM"), ("WATCH", "x"), ("XGROUP", "DESTROY", "x", "g"), ("MULTI",))),
    Deviation("trim-by-pages", ("XTRIM", "x", "MAXLEN", "~", "1"), rb":0\r\n", rb":2\r\n",
              (("XADD", "x", "*", "f", "v" * 600),) * 3),
    Deviation("hyperloglog-bytes", ("GETRANGE", "p", 8, 8), rb"\$1\r\n\x01\r\n", rb"\$1\r\n\x00\r\n",
              (("PFADD", "p", "v"), ("PFCOUNT", "p"))),
    Deviation("hyperloglog-tests", ("PFDEBUG", "ENCODING", "p"), rb"\+sparse\r\n", UNKNOWN, (("PFADD", "p", "v"),)),
    Deviation("dump-bytes", ("DUMP", "a"), rb"\$\d+\r\n[\x10-\x19].*", rb"\$\d+\r\n\x01.*", (("RPUSH", "a", "x"),)),
    Deviation("migrate", ("MIGRATE", "localhost", "1", "missing", "0", "1"), rb"\+NOKEY\r\n", UNKNOWN),
    Deviation("functions", ("FUNCTION", "LIST"), rb"\*0\r\n", UNKNOWN),
    Deviation("acl", ("ACL", "DELUSER", "nobody"), rb":0\r\n", rb"-ERR users are defined only by the file.*"),
    Deviation("modules", ("MODULE", "LIST"), rb"\*0\r\n", UNKNOWN),
    Deviation("shutdown", ("SHUTDOWN", "ABORT"), rb"-ERR No shutdown in progress.\r\n", UNKNOWN),
    Deviation("replication", ("REPLICAOF", "NO", "ONE"), rb"\+OK.*", UNKNOWN),
    Deviation("swapdb", ("SWAPDB", "0", "0"), rb"\+OK\r\n", UNKNOWN),
    Deviation("lolwut", ("LOLWUT",), rb"[$=]\d+\r\n.*", UNKNOWN),
    Deviation("memory-of-redis", ("MEMORY", "PURGE"), rb"\+OK\r\n", UNKNOWN_SUB),
    Deviation("diagnostics", ("SCRIPT", "DEBUG", "NO"), rb"\+OK\r\n", UNKNOWN_SUB),
    Deviation("cluster-control", ("CLUSTER", "LINKS"), rb"-ERR This instance has cluster support disabled\r\n", UNKNOWN_SUB),
]
