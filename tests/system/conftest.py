"""Fixtures of the system tests: one lab for most."""
import os
import pathlib
import sys

import pytest

import clients
import leftovers
import local
import rack
from authority import Authority
from nodes import connect, netns, start  # noqa: F401 (fixtures)

ECHO = 7
# A test may import from one of another subject, so the names of the files must differ.
sys.path += sorted({str(path.parent) for path in pathlib.Path(__file__).parent.glob("*/test_*.py")})


def pytest_configure(config):
    config.pluginmanager.register(leftovers)


@pytest.fixture(scope="session")
def rack_session():
    with rack.lab(settings={"echo.port": ECHO}) as lab:
        yield lab


@pytest.fixture
def lab(rack_session):
    """The common lab: one node, one worker, af_xdp. It must outlive each test."""
    pid = rack_session.pid()
    yield rack_session
    if rack_session.is_impaired():
        rack_session("heal")
    assert rack_session.pid() == pid, "the node did not survive:\n" + rack_session.log()[-3000:]


@pytest.fixture
def machine():
    """Starts nodes on the kernel's sockets, and ends them afterwards."""
    with local.machine() as made:
        yield made


@pytest.fixture
def limited(tmp_path):
    """limited(memory_mib, cpu_max) returns a command prefix that applies these limits."""
    if os.geteuid() != 0:
        pytest.skip("needs root for a mount namespace")

    def make(memory_mib, cpu_max="max 100000"):
        (tmp_path / "tree/node").mkdir(parents=True, exist_ok=True)
        (tmp_path / "tree/memory.max").write_text(f"{memory_mib << 20}\n")
        (tmp_path / "tree/node/cpu.max").write_text(cpu_max + "\n")
        (tmp_path / "cgroup").write_text("0::/node\n")
        (tmp_path / "mountinfo").write_text(f"29 23 0:26 / {tmp_path}/tree rw - cgroup2 cgroup2 rw\n")
        script = 'for f in cgroup mountinfo; do mount --bind "$0/$f" /proc/$$/$f || exit; done; exec "$@"'
        return "unshare", "--mount", "sh", "-c", script, str(tmp_path)
    return make


@pytest.fixture
def authority(machine):
    made = Authority(machine.dir)
    made.issue("server", machine.address)
    return made


@pytest.fixture
def fresh():
    """Makes labs of the test's own: fresh(workers=2, settings={...}); each is down afterwards."""
    stack = []

    def make(**up):
        context = rack.lab(f"f{len(stack)}", **up)
        stack.append(context)
        return context.__enter__()
    yield make
    for context in reversed(stack):
        context.__exit__(None, None, None)


@pytest.fixture(scope="session")
def ends_session():
    """The servers that real clients meet, in one lab: {"oracle": Redis and memcached, "node": ours with two workers}."""
    with clients.both(workers=2) as ends:
        yield ends


@pytest.fixture(scope="session")
def sockets_session():
    """A node with two workers on kernel sockets."""
    with clients.node("sockets", "", workers=2) as it:
        yield it


def chosen_end(request):
    if request.param == "sockets":
        return request.getfixturevalue("sockets_session")
    return request.getfixturevalue("ends_session")["node" if request.param == "card" else "oracle"]


@pytest.fixture(params=(pytest.param("oracle", marks=pytest.mark.long), "card",
                        pytest.param("sockets", marks=pytest.mark.long)))
def end(request):
    """Each server in turn; the node must outlive each test."""
    with clients.surviving(chosen_end(request)) as it:
        yield it


@pytest.fixture(params=clients.TRANSPORTS)
def node_end(request):
    """The same without Redis and memcached."""
    with clients.surviving(chosen_end(request)) as it:
        yield it
