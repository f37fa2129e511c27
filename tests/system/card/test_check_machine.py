"""slipringd --check-machine reports all problems that a start would find, and changes nothing."""
import contextlib
import os
import subprocess

import pytest

from local import preloading
from machine import Machine
from nodes import DAEMON, ip, xdp_of

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@pytest.fixture
def check(netns, tmp_path):
    """Returns a function that returns the exit status, the problems, and the lines of standard output."""
    # The daemon would warn about SLIPRING_ variables that are not settings.
    clean = {name: value for name, value in os.environ.items() if not name.startswith("SLIPRING_")}

    def run(*arguments, run_dir=tmp_path, **environment):
        done = subprocess.run(["ip", "netns", "exec", netns, DAEMON, "--check-machine", "--no-huge", "--float-lcores",
                               "--memory", "16M", "--ipv4", "10.9.0.1/24", "--run-dir", str(run_dir), "--node-id", "n1",
                               "--sockets.insecure", *arguments],
                              env={**clean, **environment}, text=True, capture_output=True, timeout=20)
        problems = [line.removeprefix("slipringd: ") for line in done.stderr.splitlines()]
        return done.returncode, problems, done.stdout.splitlines()
    return run


def test_a_machine_that_is_ready_stays_as_it_is(check, netns, tmp_path):
    assert check("--interfaces", "e0", run_dir=tmp_path / "later") == (0, [], ["the machine is ready for node n1"])
    assert xdp_of(netns) is None
    assert os.listdir(tmp_path) == []


def test_all_problems_are_reported_at_once(check, netns):
    ip("-n", netns, "link", "set", "e0", "mtu", "9000", "down")
    ip("-n", netns, "addr", "add", "10.9.0.1/24", "dev", "pe0")
    status, problems, _ = check("--interfaces", "e0,eth9", "--workers", "2", "--worker-cpus", "998,999",
                                "--no-float-lcores")
    assert status == 3
    wanted = ["warning: ipv4: this machine already has the address on interface pe0",
              "interface e0 is down: ip link set dev e0 up",
              "interface e0 has an MTU of 9000, and AF_XDP takes 3506 at most; the node sends no frames beyond 1500: "
              "ip link set dev e0 mtu 1500",
              "there is no interface eth9 here",
              "warning: the interfaces all send with one MAC address, so the switch must aggregate their ports",
              "worker_cpus: CPU 998 is not one this process may use"]
    assert [problem[:len(want)] for problem, want in zip(problems, wanted)] == wanted
    assert len(problems) == len(wanted)


@pytest.mark.parametrize("writers", ["one", "all"])
def test_the_recorded_writers_are_judged_despite_another_error(check, tmp_path, writers):
    (tmp_path / "n1.epoch").write_text("3 writers=one\n")
    _, problems, _ = check("--interfaces", "e0", "--join", "10.9.0.1", "--state-dir", str(tmp_path), "--writers",
                           writers, "--cluster.key-file", str(tmp_path / "missing"))
    assert "missing" in problems[0]
    assert any("belongs to a cluster" in problem for problem in problems) == (writers == "all"), problems


def test_a_running_node_does_not_conflict_with_itself(check, start):
    node = start("--interfaces", "e0").ready()
    runs = f"node n1 is running here as process {node.process.pid}"
    for _ in range(3):
        assert check("--interfaces", "e0") == (0, [], [runs, "the machine is ready for node n1"])
    status, problems, _ = check("--interfaces", "e0", "--node-id", "n2")
    assert (status, problems) == \
        (3, [f"interface e0 is in use by another slipringd, process {node.process.pid}: stop that one, "
             "or give this one its own interface"])
    assert node.stop() == 0


def test_bad_settings_exit_with_2_and_machine_problems_are_reported_too(check):
    status, problems, _ = check("--interfaces", "eth9", "--native.shared-key-file", "/nonexistent/key",
                                "--auth.required")
    assert status == 2
    assert len(problems) == 2 and "/nonexistent/key" in problems[0] and "there is no interface eth9" in problems[1]


def test_descriptors_that_the_kernel_would_refuse(check, tmp_path):
    """Regression test: the start failed with the misleading error "is another process attached?"."""
    (tmp_path / "odd.yaml").write_text(
        "driver: net_af_xdp\nrx_descriptors: 3000\narguments: iface={interface},start_queue={queue}\n")
    status, problems, _ = check("--interfaces", "e0", "--profile", "odd", SLIPRING_PROFILES=str(tmp_path))
    assert (status, problems) == \
        (2, [f"{tmp_path}/odd.yaml: "
             "rx_descriptors: 3000 is not a power of two, which AF_XDP requires; use 2048 or 4096"])


@pytest.mark.parametrize("profile", ["af_xdp", "af_packet"])
def test_a_jumbo_tcp_mtu_is_refused_on_a_kernel_interface(check, profile):
    """Regression test: the check passed, and the start then failed."""
    status, problems, _ = check("--interfaces", "e0", "--profile", profile, "--tcp.mtu", "1501")
    assert (status, problems) == \
        (3, [f"tcp.mtu: 1501 is too large for interface e0, whose driver net_{profile} carries at most 1500"])


def test_jumbo_frames_that_a_ring_would_truncate_cause_a_warning(check, netns):
    ip("-n", netns, "link", "set", "e0", "mtu", "9000")
    status, problems, _ = check("--interfaces", "e0", "--profile", "af_packet")
    assert status == 0
    assert [problem.split(":")[:2] for problem in problems] == \
        [["warning", " interface e0 has an MTU of 9000, and the frames of profile af_packet hold 1968"]] and \
        "ip link set dev e0 mtu 1500" in problems[0]


@pytest.mark.skipif(tuple(map(int, os.uname().release.split(".")[:2])) < (6, 3), reason="needs Linux 6.3")
@pytest.mark.parametrize("driver, interface, workers, refusal", [
    ("gve", "q0", 2, "accepts XDP with at most 1 of its 2 queues"),
    ("gve", "br0", 1, "has no XDP for the queue format"),
    ("ena", "br0", 1, "needs two queues for XDP"),
    ("ice", "q0", 2, None)])
def test_a_driver_that_would_refuse_xdp_is_not_ready(check, netns, tmp_path, driver, interface, workers, refusal):
    """The kernel says that a veth offers XDP, and that a bridge does not."""
    ip("-n", netns, "link", "add", "br0", "up", "type", "bridge")
    status, problems, output = check("--interfaces", interface, "--workers", str(workers), CARD_DRIVER=driver,
                                     **preloading("bus_address", tmp_path))
    assert (status, output) == ((3, []) if refusal else (0, ["the machine is ready for node n1"]))
    assert not refusal or refusal in "".join(problems)


@pytest.mark.parametrize("file, status", [("ice.pkg", 0), ("ice.pkg.zst", 3)])
def test_a_card_with_compressed_firmware_is_not_ready(tmp_path, file, status):
    # The overlay creates /lib/firmware where the machine has none.
    script = """mount -t overlay -o lowerdir=lib:/lib none /lib; mount --bind lib/firmware /lib/firmware
        mount --bind sys /sys; exec "$@" """
    with contextlib.closing(Machine(tmp_path)) as machine:
        machine.add_card("0000:03:00.0", "eth1", group=7)
        machine.nic("use", "eth1", "--yes")
        machine.write(f"lib/firmware/intel/ice/ddp/{file}", "")
        done = subprocess.run(["unshare", "-mn", "sh", "-ec", script, "sh", DAEMON, "--check-machine", "--profile=ice",
                               "--interfaces=0000:03:00.0", "--ipv4=10.9.0.1/24", f"--run-dir={tmp_path}",
                               "--sockets.insecure"],
                              cwd=tmp_path, text=True, capture_output=True, timeout=20)
    assert done.returncode == status, done.stderr
    assert ("zstd -dc </lib/firmware/intel/ice/ddp/ice.pkg.zst" in done.stderr) == (status != 0)
