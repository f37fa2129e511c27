"""On a machine that lacks packages, make names the script that installs them and does not run the compiler."""
import os
import shutil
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
    """A folder with the current compiler, and all other programs of /usr/bin but pkg-config."""
    for name in os.listdir("/usr/bin"):
        if "pkg-config" not in name and "pkgconf" not in name:
            os.symlink(shutil.which(name) if name == "gcc" else f"/usr/bin/{name}", tmp_path / name)
    return str(tmp_path)


@pytest.mark.parametrize("goal, group", [("check", "test"), ("install", "build"), ("all", "build")])
def test_make_names_the_script_that_installs_missing_packages(goal, group, tools):
    for changed, reason in (({"PKG_CONFIG_LIBDIR": "/nonexistent"}, "pkg-config finds no libdpdk"),
                            ({"PATH": tools}, "pkg-config is not installed")):
        status, out, err = make(goal, **changed)
        assert status == 2 and out == ""
        assert f"{reason}. This installs all that is missing (as root): scripts/deps {group}" in err and \
            err.count("\n") == 1


def deps_on(system, tmp_path, *groups, **changed):
    """Returns the status and the output of scripts/deps. A request for packages is printed instead of executed."""
    (tmp_path / "os-release").write_text(system)
    for name, text in (("id", "echo 1000"), ("dpkg-query", "true")):
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    done = subprocess.run([f"{ROOT}/scripts/deps", *groups], text=True, capture_output=True, timeout=60, env={
        "PATH": f"{tmp_path}:{os.environ['PATH']}", "OS_RELEASE": str(tmp_path / "os-release"), **changed})
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize("system", ['ID="rhel"\nID_LIKE="fedora"\nVERSION_ID="9.4"', "ID=arch",
                                    'ID=ubuntu\nID_LIKE=debian\nVERSION_ID="22.04"', 'ID=debian\nVERSION_ID="11"'])
def test_an_unknown_system_needs_only_the_libraries(system, tmp_path):
    assert deps_on(system, tmp_path) == deps_on(system, tmp_path, "redis-cli") == (0, "")
    status, said = deps_on(system, tmp_path, PKG_CONFIG_LIBDIR="/nonexistent")
    assert status == 1 and "apt-get" not in said and "make dist" in said
    assert all(f"\n  pkg-config finds no {name}\n" in said for name in ("libdpdk", "jemalloc", "lua5.1-bitop"))
    assert deps_on(system, tmp_path, "test") == (1, "scripts/deps: the group 'test' needs Debian 12 or 13\n")


@pytest.mark.parametrize("system, is_untested", [
    ('ID=ubuntu\nID_LIKE=debian\nVERSION_ID="24.04"', True), ('ID=linuxmint\nID_LIKE="ubuntu debian"', True),
    ('ID=debian\nVERSION_ID="13"', False), ("ID=debian", False)])
def test_ubuntus_packages_are_named_as_untested(system, is_untested, tmp_path):
    status, said = deps_on(system, tmp_path, PKG_CONFIG_LIBDIR="/nonexistent")
    assert status == 1 and "apt-get install" in said and " libdpdk-dev " in said and ("untested" in said) == is_untested


@pytest.mark.parametrize("version, status", [("12", 1), ("15.2.0", 1), ("16.2.0", 0), ("17", 0)])
def test_an_old_compiler_is_named_with_its_remedy(version, status, tools, tmp_path):
    script = tmp_path / "checkout/scripts/toolchain"  # where no compiler has been fetched
    script.parent.mkdir(parents=True)
    shutil.copy(f"{ROOT}/scripts/toolchain", script)
    (tmp_path / "micromamba").unlink(missing_ok=True)
    (tmp_path / "gcc").unlink()
    (tmp_path / "gcc").write_text(f"#!/bin/sh\necho {version}\n")
    (tmp_path / "gcc").chmod(0o755)
    done = subprocess.run([script, "gcc"], env={"PATH": tools}, text=True, capture_output=True, timeout=60)
    assert done.returncode == status
    assert ("GCC 16 or later is needed" in done.stderr and "install micromamba" in done.stderr) == bool(status)


def test_make_help_needs_no_packages():
    assert make("help", PKG_CONFIG_LIBDIR="/nonexistent")[0] == 0
