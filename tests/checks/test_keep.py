"""scripts/keep: the larger run of a long check stays in tests/results."""
import os
import shutil
import subprocess

import pytest

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


@pytest.fixture
def keep(tmp_path):
    (tmp_path / "scripts").mkdir()
    shutil.copy(os.path.join(ROOT, "scripts/keep"), tmp_path / "scripts")

    def run(name, size, text, status=0):
        done = subprocess.run([tmp_path / "scripts/keep", name, str(size), "sh", "-c",
                               f"printf '{text}\\n'; exit {status}"],
                              text=True, capture_output=True, timeout=20)
        assert done.returncode == status
        return done.stdout, (tmp_path / f"tests/results/{name}.txt").read_text()
    return run


def test_a_small_run_does_not_replace_a_large_one(keep):
    assert "first" in keep("sim-many", 20000, "first")[1]
    output, kept = keep("sim-many", 50, "second")
    assert "first" in kept and "second" not in kept
    assert "kept in build/results/sim-many.txt: tests/results/sim-many.txt has a larger run (20000, this one 50)" \
        in output
    assert "third" in keep("sim-many", 20000, "third", status=3)[1]


def test_without_a_size_the_number_of_checks_decides(keep):
    keep("drills", "-", "  ok    a\\n  FAIL  b")
    assert "skip" not in keep("drills", "-", "  ok    a\\n  skip  b")[1]
    assert "  ok    c" in keep("drills", "-", "  ok    a\\n  ok    c")[1]
