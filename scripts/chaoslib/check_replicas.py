"""Compares the replicas on all nodes, to detect a replica that lacks data before it becomes a leader."""
from collections import defaultdict

from testbed import COPIES, Testbed

BATCH = 250  # keys in one request
FINAL = ("ok", "not_found", "wrong_type")


def read_versions(bed: Testbed, node: str, keys: list[str]) -> dict[str, str] | None:
    """Returns the versions of a node's own strings, or None if the node does not answer."""
    versions: dict[str, str] = {}
    while keys:
        batch, keys = keys[:BATCH], keys[BATCH:]
        request = {"items": [{"key": key} for key in batch]}
        response = bed.ask(node, "/v1/cache/batch/get?local=true", request, timeout=10)
        items = response["items"] if response else []
        if items and items[0]["status"] == "too_large":  # even alone, so it is a string in pages
            items[0] |= {"status": "ok", "version": "unknown"}
        # A response has room for 2 MiB of values, so the others are asked for again.
        left = [item["key"] for item in items if item["status"] not in FINAL]
        if len(left) == len(items):
            return None
        versions |= {item["key"]: item["version"] for item in items if item["status"] == "ok"}
        keys = left + keys
    return versions


def why_replicas_differ(bed: Testbed, keys: list[bytes]) -> str | None:
    """Without evictions, each key must have all its replicas with the same version, or none."""
    replicas_of: dict[str, dict[str, str]] = defaultdict(dict)
    for node in bed.nodes:
        versions = read_versions(bed, node, [key.decode() for key in keys])
        if versions is None:
            return f"{node} does not return its local items"
        for name, version in versions.items():
            replicas_of[name][node] = version
    for name, replicas in replicas_of.items():
        if len(replicas) != COPIES or len(set(replicas.values())) != 1:
            return f"the replicas of {name} differ; the versions are {replicas}"
    return None
