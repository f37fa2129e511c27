"""Clients of the native protocol: libslipring, which asks a key's leader, and plain frames, which any node forwards."""
import socket
import struct

import native
import slipring
from slipring import Status

import users
from connection import TIMEOUT_S, Connection, stamp_end
from history import LONG_TTL_S, READS, STORES, BadReply, Kind, Op, Outcome
from testbed import Testbed

KINDS = Connection.kinds - {Kind.EXPIRE_NOW}
OPCODES = {Kind.GET: native.GET, Kind.COUNT: native.GET, Kind.DELETE: native.DELETE, Kind.TOUCH: native.TOUCH,
           Kind.INCR: native.INCR, **dict.fromkeys((*STORES, Kind.RESET), native.SET)}
FLAGS = {Kind.ADD: native.ADD, Kind.REPLACE: native.REPLACE}
ERRORS = {
    **dict.fromkeys((Status.BUSY, Status.STALE_EPOCH, Status.OWNER_DEAD, Status.NO_QUORUM, Status.NOT_ALL_IN_SYNC,
                     Status.CHANGED, Status.STALE_BOOT, Status.UPLOAD_UNKNOWN, Status.TIMEOUT, Status.UNREACHABLE),
                    Outcome.REFUSED),
    Status.OUTCOME_UNKNOWN: Outcome.UNKNOWN,
    Status.OWNER_TIMEOUT: Outcome.UNKNOWN,
    Status.OUT_OF_MEMORY: Outcome.NO_MEMORY,
}


def record_result(op: Op, status: int, value: bytes, number: int) -> None:
    ok, is_store = status == Status.OK, OPCODES[op.kind] == native.SET
    if status in ERRORS:
        op.fail(ERRORS[Status(status)], Status(status).name)
    elif not ok and status != (Status.NOT_STORED if is_store else Status.NOT_FOUND):
        raise BadReply(f"{op.kind.name} {op.key!r} was answered with status {status}")
    elif is_store:
        op.complete_store(ok)
    elif op.kind in READS:
        op.complete_value(value if ok else None)
    elif op.kind is Kind.INCR:
        op.complete_value(b"%d" % number if ok else None)
    else:
        op.complete(ok)
    stamp_end(op)


def ttl_s(op: Op) -> int:
    return LONG_TTL_S if op.kind is Kind.TOUCH else op.ttl_s


class Library(Connection):
    name = "libslipring"
    kinds = KINDS

    def __init__(self, bed: Testbed, node: str) -> None:
        key = users.NATIVE_KEY if bed.shape.has_users else None
        self.cache = slipring.Cache(bed.lab.address(node), timeout=TIMEOUT_S / 2, key=key, sealed=key is not None)

    def execute(self, ops: list[Op]) -> None:
        requests = [slipring.Operation(OPCODES[op.kind], op.key, op.value() if OPCODES[op.kind] == native.SET else b"",
                                       FLAGS.get(op.kind, 0), ttl_s(op) or None) for op in ops]
        for op, reply in zip(ops, self.cache.run(requests)):
            status = reply.error.status if reply.error else Status.OK
            assert status is not None
            record_result(op, status, reply.value, reply.number)

    def close(self) -> None:
        self.cache.close()


class Frames(Connection):
    """Sends each operation in a frame of its own and never retries. Values must fit one frame."""

    name = "native-frames"
    kinds = KINDS
    depth_max = 32

    def __init__(self, bed: Testbed, node: str) -> None:
        self.client = native.Client(socket.socket(type=socket.SOCK_DGRAM), bed.lab.address(node), tries=2)
        try:
            self.client.call(native.PING)  # fetches a cookie
        except OSError:
            self.close()
            raise

    def execute(self, ops: list[Op]) -> None:
        waiting = dict(enumerate(ops, self.client.sequence))
        for index, op in enumerate(ops):
            self.client.sock.send(self.client.frame(self.compose(op), window=index))
            self.client.sequence += 1
        while waiting:
            answer = self.client.receive()
            if not answer or not answer.results:
                raise ConnectionError("a frame was lost, or the node has restarted")
            if answer.sequence in waiting:
                result = answer.results[0]
                record_result(waiting.pop(answer.sequence), result.status, result.value,
                              int.from_bytes(result.extras[:8], "little"))

    def compose(self, op: Op) -> bytes:
        value, extras = b"", b""
        if OPCODES[op.kind] == native.SET:
            value, extras = op.value(), native.set_extras(ttl_ms=1000 * op.ttl_s)
        elif op.kind in (Kind.TOUCH, Kind.INCR):
            extras = struct.pack("<Q", 1 if op.kind is Kind.INCR else 1000 * LONG_TTL_S)
        return bytes(native.operation(OPCODES[op.kind], op.key, value, extras, FLAGS.get(op.kind, 0)))

    def close(self) -> None:
        self.client.sock.close()
