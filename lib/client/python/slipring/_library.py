"""The constants of <slipring.h>, and the module in C that contains the library.

Nothing here is public. tests/python/test_header.py compares every value with the header.
"""
import importlib
import os
from enum import IntEnum
from functools import lru_cache
from importlib.util import find_spec, module_from_spec, spec_from_file_location
from typing import Any

VERSION_MAJOR, VERSION_MINOR = 0, 4
PORT = 7411
KEY_MAX = 250
VALUE_MAX = 1 << 20
APPEND_MAX = 1024
WINDOW_MAX = 4096
LARGE_MAX = 4
SHARED_KEY_LEN = 32
WORKERS_MAX = 16
TTL_MS_MAX = 100 * 365 * 24 * 3600 * 1000
TTL_NEVER = (1 << 64) - 1


class Status(IntEnum):
    """How an operation ended. Below 64: the node's answer; from 64: the library's."""
    OK = 0
    NOT_FOUND = 1
    EXISTS = 2
    NOT_STORED = 3
    TOO_LARGE = 4
    BAD_KEY = 5
    BAD_REQUEST = 6
    UNKNOWN_OP = 7
    NOT_A_NUMBER = 8
    OUT_OF_MEMORY = 9
    BUSY = 10
    CHANGED = 11
    OUTCOME_UNKNOWN = 12
    WRONG_SLOT = 13
    STALE_EPOCH = 14
    UPLOAD_UNKNOWN = 15
    BAD_RANGE = 16
    UNPROVEN = 17
    STALE_BOOT = 18
    UNSUPPORTED_VERSION = 19
    UPLOAD_INCOMPLETE = 20
    OWNER_DEAD = 21
    OWNER_TIMEOUT = 22
    PARTIAL = 23
    NO_QUORUM = 24
    NOT_ALL_IN_SYNC = 25
    DISK_FAILED = 26
    NO_DURABILITY = 27
    DENIED = 28
    TIMEOUT = 64
    UNREACHABLE = 65
    BAD_ARGUMENT = 66
    WINDOW_FULL = 67
    NO_HOST = 68
    NO_MEMORY = 69
    CANCELLED = 70
    BAD_REPLY = 71
    OVERFLOW = 72


class Op(IntEnum):
    """Operations for Cache.run() and compose_frame()."""
    GET = 1
    SET = 2
    DELETE = 3
    TOUCH = 4
    GAT = 5
    INCR = 6
    DECR = 7
    APPEND = 8
    PREPEND = 9
    META = 10
    PING = 11
    INCRBY = 128


# These operations have only their methods.
PING_WORKER, STATS, TOPOLOGY, OWNER, DELETE_PREFIX = range(129, 134)
# What a call of one operation returns: enum shape of extension/native.h.
AS_VALUE, AS_VERSION, AS_NUMBER, AS_NOTHING, AS_RECORD, AS_TOPOLOGY, AS_NODE = range(7)


class Mode(IntEnum):
    """How a SET, DELETE, INCR, DECR, INCRBY, APPEND or PREPEND differs from the plain one."""
    PLAIN = 0
    ADD = 1
    REPLACE = 2
    CAS = 4
    CREATE = 8


class Level(IntEnum):
    """How many replicas an operation wants, for Cache.at()."""
    DEFAULT = 0  # as the cluster is configured
    ONE = 1      # read: any replica in sync answers, a moment late perhaps; write: one replica will do
    QUORUM = 2   # read: the key's leader answers; write: a majority of the replication factor
    ALL = 3      # read: the leader, when all replicas in sync have confirmed that it leads; write: all replicas


@lru_cache(maxsize=None)
def load() -> Any:
    """slipring._native, imported at first use: slipring.ring works without it."""
    name, built = "slipring._native", os.environ.get("SLIPRING_LIBRARY", "")
    path = os.path.join(os.path.dirname(built), "_native.abi3.so")
    try:
        if find_spec(name):
            return importlib.import_module(name)
        if built and os.path.exists(path):  # the package runs from the source tree
            spec: Any = spec_from_file_location(name, path)
            module = module_from_spec(spec)
            spec.loader.exec_module(module)
            return module
    except ImportError as error:
        if "libsodium" in str(error):
            raise ImportError(f"{error}; install libsodium (Debian: libsodium23)") from None
        raise
    raise ImportError("the package slipring lacks its compiled part. Install the package with pip or with `make "
                      "install-client`. In Slipring's source, run `make client`, and set SLIPRING_LIBRARY to "
                      "build/release/libslipring.so.0")
