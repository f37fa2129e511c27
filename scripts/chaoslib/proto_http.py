"""A client of the HTTP interface, on a node's UNIX socket."""
import http.client
import urllib.parse

from cluster import UnixConnection

from connection import TIMEOUT_S, Connection, stamp_end
from history import READS, BadReply, Kind, Op, Outcome
from testbed import Testbed

METHODS = {Kind.GET: "GET", Kind.COUNT: "GET", Kind.SET: "PUT", Kind.ADD: "PUT", Kind.DELETE: "DELETE"}
ERRORS = {503: Outcome.REFUSED, 504: Outcome.UNKNOWN, 507: Outcome.NO_MEMORY}


class Http(Connection):
    name = "http"
    kinds = frozenset(METHODS)
    depth_max = 1

    def __init__(self, bed: Testbed, node: str) -> None:
        self.connection = UnixConnection(bed.lab.socket_path(node), TIMEOUT_S)
        self.connection.connect()

    def execute(self, ops: list[Op]) -> None:
        for op in ops:
            method = METHODS[op.kind]
            headers = {"Slipring-TTL-Ms": str(1000 * op.ttl_s)} if op.ttl_s else {}
            if op.kind is Kind.ADD:
                headers["If-None-Match"] = "*"
            try:
                self.connection.request(method, "/v1/cache/" + urllib.parse.quote(op.key),
                                        op.value() if method == "PUT" else None, headers)
                response = self.connection.getresponse()
                self.record(op, response.status, response.read())
            except http.client.HTTPException as problem:
                raise ConnectionError("the response is incomplete") from problem
            stamp_end(op)

    def record(self, op: Op, status: int, body: bytes) -> None:
        is_store, ok = METHODS[op.kind] == "PUT", status == 200
        if status in ERRORS:
            op.fail(ERRORS[status], body.decode().strip())
        elif not ok and status != (412 if is_store else 404):
            raise BadReply(f"{op.kind.name} {op.key!r} was answered with status {status}: {body[:200]!r}")
        elif op.kind in READS:
            op.complete_value(body if ok else None)
        elif is_store:
            op.complete_store(ok)
        else:
            op.complete(ok)

    def close(self) -> None:
        self.connection.close()
