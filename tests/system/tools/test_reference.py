"""The generated pages of the manual are those of this build."""
import os
import shutil
import subprocess

from nodes import BUILD, ROOT


def check(folder):
    return subprocess.run([f"{ROOT}/scripts/reference", "--check"], text=True, capture_output=True, timeout=120,
                          env={**os.environ, "SLIPRING_BUILD": os.path.abspath(BUILD), "SLIPRING_REFERENCE": folder})


def test_no_generated_page_is_stale():
    done = check("")
    assert done.returncode == 0, done.stderr


def test_a_changed_or_missing_page_is_found(tmp_path):
    folder = shutil.copytree(f"{ROOT}/doc/reference", tmp_path / "reference")
    (folder / "DROPS.md").unlink()
    changed = (folder / "SETTINGS.md").read_text().replace("**reload**", "restart", 1)
    (folder / "SETTINGS.md").write_text(changed)
    done = check(str(folder))
    assert done.returncode == 1 and [line.split()[0] for line in done.stderr.splitlines()] == [
        f"{folder}/SETTINGS.md", f"{folder}/DROPS.md"]
    assert (folder / "SETTINGS.md").read_text() == changed
