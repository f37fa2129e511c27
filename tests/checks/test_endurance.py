"""scripts/endurance tells figures that still grow from those that have settled."""
import runpy
from pathlib import Path

import pytest

SCRIPTS = Path(__file__).resolve().parents[2] / "scripts"
SETTLED = [(240, 150, 61), (280, 190, 61), (300, 200, 62), (290, 195, 61)]


@pytest.mark.parametrize("last, expected", [
    ([(305, 203, 62), (310, 205, 62)], []),
    ([(340, 230, 63), (290, 190, 61)], []),
    ([(320, 190, 61), (330, 190, 61)], ["peak_mib rose from 300 to 320"]),
    ([(285, 211, 61), (285, 215, 61)], ["empty_mib rose from 200 to 211"]),
    ([(285, 190, 63), (285, 190, 64)], ["descriptors rose from 62 to 63"])])
def test_only_lasting_growth_beyond_the_earlier_periods_fails(monkeypatch, last, expected):
    monkeypatch.syspath_prepend(SCRIPTS)
    script = runpy.run_path(str(SCRIPTS / "endurance"))
    assert script["find_growth"]([script["Figures"](*period) for period in SETTLED + last]) == expected
