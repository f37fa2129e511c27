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
""").split()
    package = pathlib.Path(output[2]).parent
    assert output[:2] == ["installed", "True"] and package.is_relative_to(python.parent.parent) and \
        (package / "py.typed").exists()
    run(python, "-m", "pip", "uninstall", "-y", "slipring")
    assert not list(package.parent.glob("slipring*"))


@pytest.fixture
def sdist(python, tmp_path):
    name = run(python, "-B", "-c", f"import python_build; print(python_build.build_sdist({str(tmp_path)!r}))",
               cwd=f"{ROOT}/scripts")
    return tmp_path / name.strip()


def use(node):
    return f"import slipring; slipring.Cache('127.0.0.1', {node.port}).set('pip', 'x'); print(slipring.__file__)"


@pytest.mark.long
def test_a_wheel_brings_the_library(python, sdist, node, tmp_path):
    run(python, "-m", "pip", "wheel", "--wheel-dir", tmp_path, sdist)
    wheel, = tmp_path.glob("slipring-*-cp38-abi3-linux_*.whl")
    run(python, "-m", "pip", "install", "--target", tmp_path / "target", wheel, CC="false")
    output = run(python, "-c", use(node) + "; print(open('/proc/self/maps').read())", cwd=tmp_path / "target")
    assert f"{tmp_path}/target/slipring/_native.abi3.so" in output and "librte" not in output


def test_without_a_compiler_pip_says_what_to_install(python, sdist, tmp_path):
    with pytest.raises(AssertionError, match="apt-get install gcc libsodium-dev libpython3-dev"):
        run(python, "-m", "pip", "install", "--target", tmp_path / "target", sdist, CC="/nonexistent/cc")
    assert not (tmp_path / "target/slipring").exists()


@pytest.mark.long
def test_make_installs_the_client_without_dpdk(repository, node, tmp_path):
    prefix = tmp_path / "prefix"
    # Without pkg-config, nothing finds DPDK's headers or libraries.
    run("make", "install-client", f"DESTDIR={prefix}", "PREFIX=/usr", "PKG_CONFIG=false", cwd=repository)
    run("gcc", "-o", tmp_path / "hello", "doc/examples/hello.c", f"-I{prefix}/usr/include",
        f"{prefix}/usr/lib/libslipring.a", "-lsodium", cwd=repository)
    shutil.rmtree(repository)
    assert "hello, world" in run(tmp_path / "hello", f"127.0.0.1:{node.port}")
    assert run(sys.executable, "-c", use(node), cwd=prefix / "usr/lib/python3/dist-packages").startswith(str(prefix))
