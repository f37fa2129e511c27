"""bench/history keeps the latest results only, and no path of the machine that measured them."""
import json
import pathlib
import re
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "bench"))
import harness  # noqa: E402
from callgrind_part import LOADS, find_rises  # noqa: E402


def kept(monkeypatch, folder, *records):
    monkeypatch.setattr(harness, "HISTORY", str(folder))
    for record in records:
        harness.keep_result("part", record)
    return [json.loads(line) for line in (folder / "part.jsonl").read_text().splitlines()]


def test_a_run_replaces_the_last_one(monkeypatch, tmp_path):
    assert kept(monkeypatch, tmp_path, {"runs": [1]}, {"runs": [2]}) == [{"runs": [2]}]


def test_a_run_of_some_rows_leaves_the_others_and_other_setups(monkeypatch, tmp_path):
    both, jumbo, one = {"rows": {"a": 1, "b": 1}}, {"rows": {"a": 2}, "cable": "jumbo"}, {"rows": {"a": 3}}
    assert kept(monkeypatch, tmp_path, both, jumbo, one) == [{"rows": {"b": 1}}, jumbo, one]
    assert kept(monkeypatch, tmp_path, both) == [jumbo, both]


@pytest.mark.parametrize("argument, recorded", [
    ("/home/a/p3.txt:100", "p3.txt:100"), ("--pktgen=/opt/pktgen", "--pktgen=pktgen"), ("../t/x.bin", "x.bin"),
    ("198.18.0.0/16", "198.18.0.0/16"), ("https://node:7480", "https://node:7480")])
def test_a_command_is_recorded_without_folders(argument, recorded):
    assert harness.without_folder(argument) == recorded


def test_the_kept_results_are_single_and_name_no_folder():
    for path in (ROOT / "bench/history").glob("*.jsonl"):
        text = path.read_text()
        assert path.stem == "peers" or len(text.splitlines()) == 1, path
        assert not re.search(r'[" ](\.\.)?/[a-z]+/', text), path


def test_a_rise_of_three_per_cent_is_found_and_so_is_a_load_without_a_count():
    before = {"get": 1000, "set": 2000}
    assert find_rises({"get": 1029, "set": 1500}, before) == []
    assert find_rises({"get": 1031, "set": 1500}, before) == ["get: 1031 instructions, 3.1% more than 1000"]
    assert find_rises({"get": 1000, "new": 1}, before) == ["new: counted only now", "set: counted only before"]


def test_every_load_has_a_kept_count_of_instructions():
    record = json.loads((ROOT / "bench/history/callgrind.jsonl").read_text())
    assert set(record["instructions_per_op"]) == set(LOADS) and record["built_with"]["flavour"] == "tuned"
