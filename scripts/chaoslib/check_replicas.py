"""Compares the replicas on all nodes, to detect a replica that lacks data before it becomes a leader."""
from collections import defaultdict

from testbed import COPIES, Testbed

BATCH = 250  # keys in one request


def why_replicas_differ(bed: Testbed, keys: list[bytes]) -> str | None:
    """Without evictions, each key must have all its replicas with the same version, or none."""
    versions: dict[str, dict[str, str]] = defaultdict(dict)
    for node in bed.nodes:
        for first in range(0, len(keys), BATCH):
            request = {"items": [{"key": key.decode()} for key in keys[first:first + BATCH]]}
            response = bed.ask(node, "/v1/cache/batch/get?local=true", request, timeout=10)
            if not response:
                return f"{node} does not return its local items"
            for item in response["items"]:
                if item["status"] == "ok":
                    versions[item["key"]][node] = item["version"]
    for name, replicas in versions.items():
        if len(replicas) != COPIES or len(set(replicas.values())) != 1:
            return f"the replicas of {name} differ; the versions are {replicas}"
    return None
