"""Labs leave nothing behind, and leftovers.py fails a run in which one did."""
import os
import re
import subprocess
import sys

import pytest

import leftovers
from rack import Lab, lab, need_root


def test_a_crashed_lab_is_cleaned_up():
    """Its state files lost, its switch cut, its node killed: down still takes all of it away."""
    with lab("crash", nodes=2) as it:
        assert len([line for line in leftovers.daemons() if f"/{it.name}/" in line]) == 2
        subprocess.run(["rm", "-rf", f"/run/slipring-lab/{it.name}"], check=True)
        it("in", "sw", "ip", "link", "del", "p2")
        it("down")
        assert not [n for n in os.listdir("/run/netns") if n.startswith(it.name + "-")]
    assert not [line for line in leftovers.daemons() if f"/{it.name}/" in line]


@pytest.mark.parametrize("options", ([], ["-n", "1"]), ids=("alone", "parallel"))
def test_a_lab_that_stays_up_fails_the_run(tmp_path, options):
    need_root()
    (tmp_path / "test_careless.py").write_text(
        "import pathlib, rack\ndef test_up():\n    name = rack.unused_name('')\n"
        "    pathlib.Path('name').write_text(name)\n    rack.Lab(name)('up', '--no-huge')\n")
    done = subprocess.run([sys.executable, "-B", "-m", "pytest", "-p", "leftovers", *options], cwd=tmp_path, text=True,
                          capture_output=True, env={**os.environ, "PYTHONPATH": os.path.dirname(__file__)})
    Lab((tmp_path / "name").read_text())("down", "--wipe")
    assert done.returncode == 1 and "1 failed, 1 passed" in done.stdout, done.stdout
    assert {"namespaces", "run directories", "daemons"} <= set(re.findall(r"^(.*): \[\] before", done.stdout, re.M))
