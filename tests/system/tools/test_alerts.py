"""Checks the alert rules of doc/examples with promtool: each fires in time for its fault, and never without one."""
import pathlib
import re
import shutil
import subprocess

import pytest
import yaml

from rack import ROOT

DOC = pathlib.Path(ROOT, "doc")
RULES = DOC / "examples/alerts.yml"
ALERTS = {rule["alert"]: rule for rule in yaml.safe_load(RULES.read_text())["groups"][0]["rules"] if "alert" in rule}
CASES = pathlib.Path(__file__).with_name("alerts_test.yml")


@pytest.mark.skipif(not shutil.which("promtool"), reason="promtool is not installed")
def test_promtool_passes_the_cases():
    done = subprocess.run(["promtool", "test", "rules", CASES], text=True, capture_output=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr


def test_each_alert_fires_in_a_case():
    assert set(re.findall(r'alertname="(\w+)"', CASES.read_text())) == set(ALERTS)


def test_each_alert_leads_to_its_section_of_the_runbook():
    sections = re.findall(r"^### (Slipring\w+)\n\n\w", (DOC / "operate/RUNBOOK.md").read_text(), re.M)
    assert sections == list(ALERTS)
    for name, rule in ALERTS.items():
        assert rule["annotations"]["runbook"] == f"doc/operate/RUNBOOK.md#{name.lower()}"
