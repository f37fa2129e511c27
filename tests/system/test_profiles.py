"""Each driver profile carries frames, or at least opens and closes, in a real daemon; those of cards are read, and their drivers linked."""
import glob
import os
import re
import shutil
import signal
import subprocess
import tempfile

import pytest
import yaml

from local import preloading
from nodes import BUILD, DAEMON, ROOT, connect, ip, netns, start  # noqa: F401 (fixtures)

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")

FILES = sorted(glob.glob(os.path.join(ROOT, "drivers-config/*.yaml")))
NAMES = [os.path.basename(path)[:-len(".yaml")] for path in FILES]


@pytest.fixture(scope="module")
def linked():
    """DPDK's drivers in the daemon, as dpdk-pmdinfo.py(1) finds them."""
    with open(DAEMON, "rb") as file:
        return {name.decode() for name in re.findall(rb'PMD_INFO_STRING= {"name": "([^"]+)"', file.read())}


@pytest.mark.parametrize("path", FILES, ids=NAMES)
def test_a_profile_is_valid_and_its_drivers_are_linked(path, linked, tmp_path):
    name = os.path.basename(path)[:-len(".yaml")]
    with open(path) as file:
        profile = yaml.safe_load(file)
    drivers = profile.get("cards", "").split() if profile["driver"] == "pci" else [profile["driver"]]
    assert set(drivers) <= linked
    assert drivers or name == "pci"  # the one for all other cards
    done = subprocess.run([DAEMON, "--check-config", "--profile", name, "--ipv4", "10.9.0.1/24", "--interfaces", "e0",
                           "--run-dir", tmp_path, "--sockets.insecure"],
                          env={"SLIPRING_PROFILES": os.path.dirname(path)}, text=True, capture_output=True, timeout=20)
    assert done.returncode == 0, done.stderr


def test_the_table_of_profiles_names_every_file():
    with open(os.path.join(ROOT, "drivers-config/README.md")) as file:
        table = re.findall(r"^\| `(\w+)` \|", file.read().split("## Keys")[0], re.M)
    assert sorted(table) == NAMES


def cli(netns, *arguments):
    done = subprocess.run(["ip", "netns", "exec", netns, os.path.join(BUILD, "slipring"), "-H", "10.9.0.1", *arguments],
                          text=True, capture_output=True, timeout=20)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.fixture
def path():
    """Of a vhost-user socket; pytest's own directories are longer than such a path may be."""
    folder = tempfile.mkdtemp(prefix="vhost-", dir="/tmp")
    yield os.path.join(folder, "link")
    shutil.rmtree(folder)


@pytest.mark.parametrize("profile", ["af_xdp", "af_packet"])
def test_a_kernel_interface(start, connect, profile):
    client = connect("e0")
    node = start("--profile", profile, "--interfaces", "e0").ready()
    value = "v" * 1000
    cli(client, "set", "k", value)
    assert cli(client, "get", "k").strip() == value
    worker = node.get("/workers")[0]
    assert (worker["interface"], worker["driver"]) == ("e0", "net_" + profile)
    assert worker["rx_frames"] >= 2
    assert worker["large_values"] == {"af_xdp": "copied:profile", "af_packet": "referred"}[profile]
    assert node.stop() == 0


def test_af_xdp_with_the_pool_of_a_real_card(start, connect, tmp_path):
    client = connect("e0")
    node = start("--interfaces", "e0", **preloading("bus_address", tmp_path)).ready()
    cli(client, "set", "k", "v")
    assert cli(client, "get", "k").strip() == "v" and "e0 has a bus address" in node.said
    assert node.stop() == 0


def test_the_mac_address_may_be_given(start, connect):
    client = connect("e0")
    node = start("--interfaces", "e0", "--mac", "02:00:00:00:00:77").ready()
    cli(client, "set", "k", "v")
    neighbour = ip("-n", client, "neigh", "show", "10.9.0.1")
    assert "02:00:00:00:00:77" in neighbour
    assert node.stop() == 0


@pytest.mark.parametrize("interfaces, places", [
    ("e0,e1", [("e0", 0), ("e1", 0)]), ("q0", [("q0", 0), ("q0", 1)]), ("q0,q0", [("q0", 0), ("q0", 1)])])
def test_two_workers(start, connect, interfaces, places):
    """On two interfaces of one network, and on two queues of one interface."""
    if interfaces == "e0,e1":
        client = connect("e0", "e1")
    else:
        client = connect("q0")
    node = start("--interfaces", interfaces, "--workers", "2").ready()
    assert [(worker["interface"], worker["queue"]) for worker in node.get("/workers")] == places
    for i in range(20):
        cli(client, "set", f"k{i}", str(i))
        assert cli(client, "get", f"k{i}").strip() == str(i)
    workers = node.get("/workers")
    assert sum(worker["rx_frames"] for worker in workers) >= 40
    assert min(worker["tx_frames"] for worker in workers) > 0
    assert node.stop() == 0


def test_virtio_user_meets_vhost(start, path):
    """Two nodes joined by a vhost-user socket; the switch's side first."""
    switch = start("--profile", "vhost", "--interfaces", path).ready()
    guest = start("--profile", "virtio_user", "--interfaces", path, "--ipv4", "10.9.0.2/24",
                  node="n2").ready()
    assert guest.get("/healthz")["status"] == "ok"
    assert guest.get("/workers")[0]["driver"] == "net_virtio_user"
    assert switch.get("/workers")[0]["large_values"] == "referred"
    assert guest.stop() == 0
    assert switch.get("/healthz")["status"] == "ok"  # it outlives its peer
    assert switch.stop() == 0
    assert not os.path.exists(path)


def test_a_stale_vhost_socket_is_no_obstacle(start, path):
    start("--profile", "vhost", "--interfaces", path).ready().stop(signal.SIGKILL)
    node = start("--profile", "vhost", "--interfaces", path, node="n2").ready()
    assert node.stop() == 0


def test_the_ring_needs_nothing(start):
    node = start("--profile", "ring").ready()
    assert node.get("/workers")[0]["interface"] == "-"
    assert node.stop() == 0
