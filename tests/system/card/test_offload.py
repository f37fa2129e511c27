"""Large TCP frames and other MTUs, with the kernel's TCP as the client: over AF_XDP, and over vhost through a tap."""
# flake8: noqa: F811 (the imported fixtures are also parameters)
import contextlib
import os
import random
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from nodes import BUILD, ROOT, Node, connect, ip, netns, start  # noqa: F401 (fixtures)
from rack import wait_for

IPV4, IPV6 = "10.9.0.1", "fd09::1"
SIZES = (1, 1448, 2047, 2897, 4096, 8948, 65160, 65537, 300001, 1 << 20)
SEGMENTS = sum(SIZES) // 1460

Start = Callable[..., Node]
Connect = Callable[..., str]


def redis(node: Node, address: str, *words: str, value: bytes = b"") -> bytes:
    return subprocess.run(["ip", "netns", "exec", node.netns, "redis-cli", "--raw", "-h", address, *words], input=value,
                          check=True, capture_output=True, timeout=60).stdout


def exchange(node: Node, address: str = IPV4) -> dict[str, int]:
    """Stores values of many sizes, reads them in one reply and returns the node's counters."""
    values = {f"k{size}": random.Random(size).randbytes(size) for size in SIZES}
    for key, value in values.items():
        assert redis(node, address, "-x", "set", key, value=value) == b"OK\n"
    assert redis(node, address, "mget", *values) == b"".join(value + b"\n" for value in values.values())
    stats = node.get("/stats")
    assert not {name for name, count in stats["drops"].items() if count and ("checksum" in name or "chain" in name)}
    return dict(stats["counters"])


def add_ipv6(node: Node, device: str) -> None:
    inside = ["ip", "netns", "exec", node.netns]
    subprocess.run([*inside, "sysctl", "-qw", f"net.ipv6.conf.{device}.disable_ipv6=0"], check=True)
    ip("-n", node.netns, "addr", "add", "fd09::fa/64", "dev", device, "nodad")
    wait_for(lambda: subprocess.run([*inside, "ping", "-nqc1", "-W1", IPV6], capture_output=True).returncode == 0, 30,
             "duplicate address detection")


def without_offloads(profile: str, folder: Path) -> str:
    """Returns a folder for SLIPRING_PROFILES."""
    text = Path(ROOT, "drivers-config", f"{profile}.yaml").read_text()
    (folder / f"{profile}.yaml").write_text(text.replace("_offload: true", "_offload: false"))
    return str(folder)


@pytest.mark.parametrize("checksums", ["on", "off"], ids=["whole", "cut_by_the_kernel"])
def test_af_xdp_hands_large_frames_to_the_kernel(start: Start, connect: Connect, checksums: str) -> None:
    """Without checksum offload on the interface, the client gets single segments and verifies each."""
    subprocess.run(["ip", "netns", "exec", connect("e0"), "ethtool", "-K", "e0", "tx", checksums], check=True,
                   capture_output=True)
    node = start("--interfaces", "e0", "--ipv6", f"{IPV6}/64").ready()
    first = exchange(node)["tx_offloaded"]
    add_ipv6(node, "pe0")
    assert SEGMENTS // 2 < first < exchange(node, IPV6)["tx_offloaded"] - SEGMENTS // 2


def test_the_profile_turns_it_off(start: Start, connect: Connect, tmp_path: Path) -> None:
    connect("e0")
    node = start("--interfaces", "e0", SLIPRING_PROFILES=without_offloads("af_xdp", tmp_path)).ready()
    assert exchange(node)["tx_offloaded"] == 0


@pytest.mark.parametrize("interface, setting", [("1000", "1500"), ("1500", "1000")], ids=["interface", "setting"])
def test_the_smaller_mtu_applies(start: Start, connect: Connect, interface: str, setting: str) -> None:
    name = connect("e0")
    for device in ("pe0", "e0"):
        ip("-n", name, "link", "set", device, "mtu", interface)
    ip("-n", name, "route", "add", IPV4, "dev", "pe0", "advmss", "1460")  # the client does not know of it
    counters = exchange(start("--interfaces", "e0", "--tcp.mtu", setting).ready())
    assert min(counters["tcp_segments_in"], counters["tcp_segments_out"]) > sum(SIZES) // 960
    assert counters["tcp_black_holes"] == 0


def test_af_xdp_refuses_jumbo_frames(start: Start) -> None:
    said = start("--interfaces", "e0", "--tcp.mtu", "9000").refused()
    assert "tcp.mtu: 9000 is too large for interface e0, whose driver net_af_xdp carries at most 1500" in said


@pytest.fixture
def vhost() -> Iterator[str]:
    """A socket's path must be short."""
    folder = tempfile.mkdtemp(dir="/tmp")
    yield f"{folder}/port"
    shutil.rmtree(folder)


@contextlib.contextmanager
def tap(name: str, device: str, *options: str, mtu: int = 1500) -> Iterator[None]:
    relay = subprocess.Popen(
        ["ip", "netns", "exec", name, f"{BUILD}/bench/bench_tap", "--lcores",
         f"0@({','.join(map(str, os.sched_getaffinity(0)))})", "--no-huge", "-m", "96", "--no-pci", "--no-shconf",
         "--no-telemetry", "--iova-mode=va", "--vdev", device, "--", "tap0", *options],
        stdout=subprocess.PIPE, text=True)
    try:
        assert relay.stdout and "relaying\n" in relay.stdout
        ip("-n", name, "addr", "add", "10.9.0.250/24", "dev", "tap0")
        ip("-n", name, "link", "set", "tap0", "mtu", str(mtu), "up")
        yield
    finally:
        relay.kill()
        relay.communicate()


def guest(node: Node, path: str, *options: str, mtu: int = 1500) -> contextlib.AbstractContextManager[None]:
    return tap(node.netns, f"net_virtio_user0,path={path},queue_size=1024", *options, mtu=mtu)


@pytest.mark.parametrize("mtu", [1500, 9000])
def test_virtio_user_uses_the_offloads_of_its_driver(netns: str, start: Start, vhost: str, mtu: int) -> None:
    with tap(netns, f"net_vhost0,iface={vhost},tso=1", mtu=mtu):
        node = start("--profile", "virtio_user", "--interfaces", vhost, "--tcp.mtu", str(mtu)).ready()
        counters = exchange(node)
        assert counters["tx_offloaded"] > sum(SIZES) // mtu // 2 and counters["rx_gathered"] > 0
        assert node.stop() == 0


def test_vhost_follows_what_each_guest_negotiates(start: Start, vhost: str) -> None:
    node = start("--profile", "vhost", "--interfaces", vhost, "--ipv6", f"{IPV6}/64").ready()
    with guest(node, vhost):
        first = exchange(node)
        assert first["tx_offloaded"] > SEGMENTS // 2 and first["rx_gathered"] > 0 and first["tx_referred"] > 0
        add_ipv6(node, "tap0")
        second = exchange(node, IPV6)
        assert second["tx_offloaded"] > first["tx_offloaded"] and second["rx_gathered"] > first["rx_gathered"]
        native = subprocess.run(["ip", "netns", "exec", node.netns, f"{BUILD}/slipring", "-H", IPV4, "get", "k1"],
                                capture_output=True, timeout=60)
        assert native.returncode == 0, "the guest leaves UDP checksums to the node too"
    with guest(node, vhost, "--plain"):
        third = exchange(node)
        assert (third["tx_offloaded"], third["rx_gathered"]) == (second["tx_offloaded"], second["rx_gathered"])
    assert node.stop() == 0


@pytest.mark.parametrize("options", [(), ("--plain",)], ids=["offloads", "plain"])
def test_jumbo_frames(start: Start, vhost: str, options: tuple[str, ...]) -> None:
    node = start("--profile", "vhost", "--interfaces", vhost, "--tcp.mtu", "9000").ready()
    with guest(node, vhost, *options, mtu=9000):
        counters = exchange(node)
    assert counters["rx_gathered"] > 0 and counters["tcp_segments_out"] < SEGMENTS
    assert node.stop() == 0


def test_jumbo_frames_between_two_cards(start: Start, vhost: str, tmp_path: Path) -> None:
    """The nodes are the two ends of one vhost port. n1 forwards the keys that n2 owns."""
    both = ("--interfaces", vhost, "--cluster.enabled=true", "--cluster.insecure=true", "--cluster.mtu", "9000",
            "--state-dir", str(tmp_path), "--cluster.seed-nodes", "10.9.0.1:7946,10.9.0.2:7946",
            "--cluster.gossip-interval", "200ms")
    first = start("--profile", "vhost", "--tcp.mtu", "9000", *both).ready()
    second = start("--profile", "virtio_user", "--tcp.mtu", "9000", "--ipv4", "10.9.0.2/24", *both, node="n2").ready()
    value = random.Random(1).randbytes(100000)

    def request(key: int, *options: str) -> bytes:
        return subprocess.run(["curl", "-sf", "--unix-socket", f"{tmp_path}/n1.sock", *options,
                               f"http://n1/v1/cache/k{key}"], input=value, capture_output=True, timeout=30).stdout

    def values_pass_in_jumbo_frames() -> bool:
        for key in range(8):
            request(key, "-X", "PUT", "--data-binary", "@-")
        return all(request(key) == value for key in range(8)) and all(
            node.get("/stats")["counters"]["rx_gathered"] > 0 for node in (first, second))

    wait_for(values_pass_in_jumbo_frames, 30, "jumbo frames")
    assert second.get("/stats")["counters"]["cluster_forged"] == 0


def test_a_card_needs_tcp_mtu_for_jumbo_frames_between_nodes() -> None:
    done = subprocess.run([f"{BUILD}/slipringd", "--config", "/dev/null", "--check-config", "--interfaces", "e0",
                           "--ipv4", f"{IPV4}/24", "--cluster.enabled=true", "--cluster.insecure=true",
                           "--cluster.mtu", "9000"], capture_output=True, text=True, timeout=30)
    assert done.returncode == 2 and "set tcp.mtu: 9000 too" in done.stderr
