"""Files written by released versions (tests/released) must always be read with the same result."""
import base64
import glob
import json
import os
import subprocess
import time

import pytest
from conftest import BUILD, ROOT

import slipring

# Other databases and fields that expire need a control plane, so tests in tests/system import those.
EXPORTS = sorted(path for path in glob.glob(os.path.join(ROOT, "tests/released/*/export.jsonl"))
                 if not path.split("/")[-2].startswith(("databases-", "field-expiry-", "b9634ef2")))


def bytes_of(line, name):
    return base64.b64decode(line[f"{name}_base64"]) if f"{name}_base64" in line else line[name].encode()


@pytest.mark.parametrize("path", EXPORTS, ids=lambda path: path.split("/")[-2])
def test_an_export_is_imported_with_the_same_items(start, path):
    node = start()
    with open(path, encoding="utf-8") as file:
        lines = [json.loads(line) for line in file]
    done = subprocess.run([os.path.join(BUILD, "slipring"), "-H", f"127.0.0.1:{node.port}", "import", path],
                          text=True, capture_output=True, timeout=30)
    assert (done.returncode, done.stdout, done.stderr) == (0, f"{len(lines)} stored\n", "")
    with slipring.Cache("127.0.0.1", node.port) as cache:
        for line in lines:
            key = bytes_of(line, "key")
            assert cache.get(key) == bytes_of(line, "value")
            if "expires_at_ms" in line:  # the date counts, not the time that was left at the export
                line["ttl_ms"] = line["expires_at_ms"] - time.time() * 1000 + 1000
            meta = cache.meta(key)
            assert meta.flags == line.get("flags", 0)
            assert meta.ttl is None if "ttl_ms" not in line \
                else line["ttl_ms"] / 1000 - 30 < meta.ttl <= line["ttl_ms"] / 1000


def test_there_is_an_export():
    assert EXPORTS
