"""Where the manual tells users of each deviation: {page: {words of that page: names of the deviations}}."""
import pathlib

DOC = pathlib.Path(__file__).resolve().parents[2] / "doc"

REDIS = {
    "reference/DIFFERENCES.md": {
        "reports version 7.4": "version",
        "created and deleted again counts as unchanged": "watch-missing",
        "`ENCODING` depends only on the value": "encoding-by-value",
        "`FREQ` is 0 to 3": "freq-0-to-3",
        "counts the node's own headers": "memory-usage",
        "The score -0": "minus-zero",
        "`SET … IFEQ`, `DELIFEQ` and `CLIENT CAPA`": "ifeq capa",
        "A change to its groups also counts for `WATCH`": "watch-groups",
        "trims whole pages": "trim-by-pages",
        "`LIST` shows no descriptor": "client-list",
        "no tips and key specifications": "command-tips",
        "`maxmemory` cannot be 0": "maxmemory-0",
        "the error says which setting to change": "config-set",
        "answers as a cluster of one": "cluster-of-one readonly",
        "`DEBUG` cannot be enabled": "debug",
        "`PFCOUNT` stores no count": "hyperloglog-bytes",
        "PFDEBUG": "hyperloglog-tests",
        "A node has no MIGRATE": "migrate",
        "but their bytes differ": "dump-bytes",
        "FUNCTION, FCALL, FCALL_RO, SWAPDB and MODULE": "functions swapdb modules",
        "LOLWUT": "lolwut",
        "ACL SETUSER, DELUSER and SAVE": "acl",
        "MEMORY STATS": "memory-of-redis",
        "SCRIPT DEBUG": "diagnostics",
        "SHUTDOWN, REPLICAOF": "shutdown replication",
        "CLUSTER LINKS": "cluster-control"},
    "use/LIMITS.md": {
        "key, for Redis clients | 8192 bytes": "key-of-8192",
        "entry of a stream | 64 MiB": "value-of-64-mib",
        "| working memory | a quarter of `memory`": "script-limits"},
    "reference/LIMITS.md": {
        "the year 10889": "expiry-of-48-bits",
        "name of a connection | 511 bytes": "name-of-511"},
    "reference/LUA.md": {
        "There are no `coroutine`, `loadstring`": "script-names",
        "not `FLUSHALL`, `INFO`": "script-commands",
        "keeps even one that does not compile": "script-exists"}}

MEMCACHED = {
    "reference/MEMCACHED.md": {
        "`1.6.18-slipring-": "version-text",
        "timestamps that are unique only per key": "cas-is-a-version",
        "A touch that changes the expiry": "touch-renews-cas",
        "`t` shows the time after": "ttl-shown-after-touch",
        "refuse `5 x` and `+5`, and always pad": "text-after-a-number padding-is-certain",
        "with a date in the past": "flush-in-the-past",
        "changes nothing, and keeps earlier replies":
            "meta-error-changes-nothing bad-key-spares-the-others bad-key-keeps-replies bad-packet-keeps-replies",
        "The value of a refused set is discarded": "refused-set-takes-its-value",
        "the body of an unknown packet": "unknown-packet-in-step",
        "cannot be reset, have no details by prefix": "stats-reset stats-detail statistics-stay",
        "There are no slab classes": "stats-of-slabs cachedump-is-empty debug-figures",
        "work as in later releases, and `ma` with `N` and `q` is quiet": "newer-flags quiet-count",
        "`extstore`, `watch`": "administration watch",
        "shows base64 if this command has `b`": "binary-key-shown",
        "a value that is cut off or too large": "truncated-data oversized-data",
        "ignored after an error or `quit`": "error-ends-the-datagram quit-ends-the-datagram",
        "the flag `b` is refused": "meta-binary-key"},
    "reference/LIMITS.md": {
        "operations in a UDP request | 64": "operations-limit operations-limit-of-commands operations-limit-of-packets",
        "line of `get` or `gat` | 1 MiB": "get-line-length",
        "any other line | 2048 bytes": "line-length"}}


def documented(pages):
    """The sorted names of the deviations whose words are on their page."""
    return sorted(name for page, places in pages.items() for words, names in places.items()
                  if words in " ".join((DOC / page).read_text().split()) for name in names.split())
