"""On a machine that lacks packages, make names the script that installs them and does not run the compiler."""
import os
import subprocess

import pytest

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def make(goal, **changed):
    environment = {k: v for k, v in os.environ.items() if not k.startswith("MAKE")}
    done = subprocess.run(["/usr/bin/make", "-n", goal], cwd=ROOT, env={**environment, **changed},
                          text=True, capture_output=True, timeout=60)
    return done.returncode, done.stdout, done.stderr


@pytest.fixture
def tools(tmp_path):
    """A folder with all programs of /usr/bin but pkg-config."""
    for name in os.listdir("/usr/bin"):
        if "pkg-config" not in name and "pkgconf" not in name:
            os.symlink(f"/usr/bin/{name}", tmp_path / name)
    return str(tmp_path)


@pytest.mark.parametrize("goal, group", [("check", "test"), ("install", "build"), ("all", "build")])
def test_make_names_the_script_that_installs_missing_packages(goal, group, tools):
    for changed, reason in (({"PKG_CONFIG_LIBDIR": "/nonexistent"}, "pkg-config finds no libdpdk"),
                            ({"PATH": tools}, "pkg-config is not installed")):
        status, out, err = make(goal, **changed)
        assert status == 2 and out == ""
        assert f"{reason}. This installs all that is missing (as root): scripts/deps {group}" in err and \
            err.count("\n") == 1


def test_make_help_needs_no_packages():
    assert make("help", PKG_CONFIG_LIBDIR="/nonexistent")[0] == 0
