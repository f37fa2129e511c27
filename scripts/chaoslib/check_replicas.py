"""Compares the copies that the nodes hold, which shows a replica that lacks data before it has to lead."""
from collections import defaultdict

from testbed import COPIES, Testbed

BATCH = 250  # keys in one request


def why_replicas_differ(bed: Testbed, keys: list[bytes]) -> str | None:
    """In a cache that has evicted nothing, each key has all its copies with the same version, or none."""
    versions: dict[str, dict[str, str]] = defaultdict(dict)
    for node in bed.nodes:
        for first in range(0, len(keys), BATCH):
            request = {"items": [{"key": key.decode()} for key in keys[first:first + BATCH]]}
            response = bed.ask(node, "/v1/cache/batch/get?local=true", request, timeout=10)
            if not response:
                return f"{node} does not return its copies"
            for item in response["items"]:
                if item["status"] == "ok":
                    versions[item["key"]][node] = item["version"]
    for name, copies in versions.items():
        if len(copies) != COPIES or len(set(copies.values())) != 1:
            return f"the copies of {name} differ; the versions are {copies}"
    return None
