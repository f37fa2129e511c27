"""A node reports that it loads its data, and shows the progress that backups and restores report to it."""
import contextlib
import json
import re

import redis

import local
import loopback
from rack import wait_for


def reason(lab):
    with contextlib.suppress(OSError):
        status, _, body = lab.http("n1", "GET", "/readyz")
        return json.loads(body)["reasons"][0] if status == 503 else ""
    return ""


def test_a_node_answers_while_it_loads(tmp_path):
    hold = tmp_path / "hold"
    with loopback.nodes(1, {"persistence.mode": "batch"}) as lab:
        machine, client = lab.machine, redis.Redis(lab.address(), socket_timeout=60)
        for i in range(4):
            client.set(f"key{i}", bytes(1 << 20))
        lab.kill("n1")
        hold.touch()
        node = machine.start("--persistence.mode", "batch", bind=lab.address(),
                             variables=local.preloading("slow_loading", tmp_path, HOLD_LOADING=hold))
        wait_for(lambda: re.fullmatch(r"loading its data: 2\d % of 4\.\d MB", reason(lab)), 30, "the first item")
        assert [lab.http("n1", "GET", path)[0] for path in ("/healthz", "/", "/v1/cache/key0")] == [200, 200, 503]
        shown = machine.cli("status")
        assert shown.returncode == 4 and re.search(r"n1, not ready: .*\nload +2\d %, 1 items\n", shown.stdout)
        assert json.loads(machine.cli("status", "--json").stdout)["progress"][0]["task"] == "load"
        assert "not ready: loading its data" in machine.cli("status", "--wait", "--timeout", "1ms").stderr
        hold.write_text("x")
        wait_for(lambda: re.search(r"[45]\d % of 4\.\d MB, about \d+ s left", machine.cli("status").stdout), 30,
                 "the time left")
        hold.unlink()
        node.ready()
        assert machine.cli("status", "--wait").returncode == 0 and lab.status("n1")["progress"] == []
        assert lab.http("n1", "GET", "/v1/cache/key3")[0] == 200


def test_reported_progress_is_shown_until_it_ends():
    with loopback.nodes() as lab:
        report = {"id": 7, "task": "backup", "fraction": 0.25, "items": 1000}
        lab.post("n1", "/v1/progress", report)
        assert "\nbackup             25 %, 1000 items\n" in lab.machine.cli("status").stdout
        assert lab.post("n1", "/v1/progress", {**report, "ended": True}) == {"progress": []}
