"""pip installs the Python package from a git URL, with nothing to download."""
import os
import pathlib
import shutil
import subprocess
import sys

import pytest

from conftest import ROOT

# No index, and none of this machine's settings that could name one.
ENVIRONMENT = {"PATH": os.environ["PATH"], "PIP_CONFIG_FILE": os.devnull, "PIP_NO_INDEX": "1", "PIP_NO_CACHE_DIR": "1"}
pytestmark = pytest.mark.skipif(not shutil.which("git") or not os.path.isdir("/usr/share/python-wheels"),
                                reason="git or python3-venv is not installed: scripts/deps test")


def run(*command, cwd="/", **environment):
    done = subprocess.run(command, cwd=cwd, env={**ENVIRONMENT, **environment}, text=True, capture_output=True,
                          timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def python(tmp_path_factory):
    """The interpreter of a new virtual environment."""
    folder = tmp_path_factory.mktemp("venv")
    run(sys.executable, "-m", "venv", folder)
    return folder / "bin/python"


@pytest.fixture
def repository(tmp_path):
    """A git repository with the current tree, including uncommitted changes."""
    where = tmp_path / "slipring"
    shutil.copytree(ROOT, where, symlinks=True, ignore=shutil.ignore_patterns("build", ".git", "tests"))
    run("git", "init", "-q", cwd=where)
    run("git", "add", ".", cwd=where)
    run("git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-qm", "All", cwd=where)
    return where


@pytest.mark.long
def test_from_a_git_url(python, repository, node):
    run(python, "-m", "pip", "install", f"git+file://{repository}")
    shutil.rmtree(repository)
    output = run(python, "-c", f"""
import importlib.metadata, slipring
with slipring.Cache("127.0.0.1", {node.port}) as cache:
    cache.set("pip", b"installed")
    print(cache["pip"].decode(), importlib.metadata.version("slipring") == slipring.__version__, slipring.__file__)
""", SLIPRING_LIBRARY=os.path.abspath(os.environ["SLIPRING_LIBRARY"])).split()
    package = pathlib.Path(output[2]).parent
    assert output[:2] == ["installed", "True"] and package.is_relative_to(python.parent.parent) and \
        (package / "py.typed").exists()
    run(python, "-m", "pip", "uninstall", "-y", "slipring")
    assert not list(package.parent.glob("slipring*"))


def test_from_a_source_distribution(python, tmp_path):
    name = run(python, "-B", "-c", f"import python_build; print(python_build.build_sdist({str(tmp_path)!r}))",
               cwd=f"{ROOT}/scripts")
    run(python, "-m", "pip", "install", "--target", tmp_path / "target", tmp_path / name.strip())
    assert run(python, "-c", "import slipring.ring; print(slipring.__file__)",
               cwd=tmp_path / "target").startswith(str(tmp_path))
