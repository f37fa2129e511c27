"""`slipring nic` on a made-up server with two sockets and 256 GiB: its huge pages across boots, cores and drivers."""
import json
import lzma
import os
import shutil
import subprocess
import uuid
from pathlib import Path

import pytest

from machine import ROOT, Machine
from rack import need_root

CARD, SECOND = "0000:98:00.0", "0000:97:00.0"
USUAL_KB, GIANT_KB = 2048, 1 << 20
LARGE = ("--workers", "16", "--memory", "200G", "--yes")


class Server(Machine):
    """Each socket has 12 cores with two threads, numbered as Linux does. Cards are at the second socket."""

    def __init__(self, folder):
        super().__init__(folder)
        self.add_cpus(nodes=2, each=24)
        self.write("sys/devices/system/node/node0/cpulist", "0-11,24-35")
        self.write("sys/devices/system/node/node1/cpulist", "12-23,36-47")
        self.set_siblings(lambda cpu: f"{cpu % 24},{cpu % 24 + 24}")
        self.write(f"sys/kernel/mm/hugepages/hugepages-{GIANT_KB}kB/nr_hugepages", "0")
        self.plug(CARD, "eth1", 7)
        self.boot()

    def set_siblings(self, siblings):
        for cpu in range(48):
            self.write(f"sys/devices/system/cpu/cpu{cpu}/topology/thread_siblings_list", siblings(cpu))

    def plug(self, address, interface, group):
        self.add_card(address, interface, group, queues=16)
        self.write(f"sys/bus/pci/devices/{address}/numa_node", "1")

    def pool(self, size_kb):
        return f"sys/devices/system/node/node1/hugepages/hugepages-{size_kb}kB"

    def boot(self, default_kb=USUAL_KB, usual=0, giant=0, machine_gib=256):
        self.restart()
        self.write("proc/meminfo", f"MemTotal: {machine_gib << 20} kB\nHugepagesize: {default_kb} kB\n")
        self.write("proc/sys/kernel/random/boot_id", str(uuid.uuid4()))
        for size_kb, count in (USUAL_KB, usual), (GIANT_KB, giant):
            shutil.rmtree(self.path(self.pool(size_kb)), ignore_errors=True)
            self.write(f"{self.pool(size_kb)}/nr_hugepages", str(count))
            os.symlink("nr_hugepages", self.path(f"{self.pool(size_kb)}/free_hugepages"))

    def occupy_all_pages(self):
        os.unlink(self.path(f"{self.pool(USUAL_KB)}/free_hugepages"))
        self.write(f"{self.pool(USUAL_KB)}/free_hugepages", "0")

    def pages(self):
        return tuple(int(self.read(f"{self.pool(size_kb)}/nr_hugepages")) for size_kb in (USUAL_KB, GIANT_KB))

    def save_released_plan(self, count=15490):
        text = Path(ROOT, "tests/released/b9634ef2/nic-plan").read_text()
        self.write(f"var/lib/slipring/nic/{CARD}", text.replace(" 15490\n", f" {count}\n"))
        subprocess.run(["ip", "-n", self.name, "link", "set", "eth1", "address", text.split("\nmac ")[1][:17]],
                       check=True)

    def config(self, *options):
        return json.loads(self.nic("use", "eth1", "--json", *options))["config"]


@pytest.fixture
def server(tmp_path):
    need_root()
    made = Server(tmp_path)
    yield made
    made.close()


@pytest.mark.parametrize("is_released", [False, True])
@pytest.mark.parametrize("boot, pages", [
    ({}, (15490, 0)),
    ({"giant": 31}, (0, 31)),
    ({"default_kb": GIANT_KB, "giant": 31}, (0, 31)),
    ({"default_kb": GIANT_KB, "giant": 20}, (0, 31)),
    ({"default_kb": GIANT_KB}, (0, 31)),
    ({"machine_gib": 32}, (0, 0))])
def test_a_boot_adds_only_the_bytes_that_are_missing(server, is_released, boot, pages):
    if is_released:
        server.save_released_plan()
    else:
        server.nic("use", "eth1", *LARGE)
        assert server.pages() == (15490, 0)
    for _ in range(2):
        server.boot(**boot)
        server.nic("apply")
        assert "was ready" in server.nic("apply") and server.pages() == pages
    server.nic("release", CARD)
    assert server.pages() == (0, boot.get("giant", 0))


@pytest.mark.parametrize("count, boot, pages", [
    (31, {"default_kb": GIANT_KB}, (0, 31)), (300, {"default_kb": GIANT_KB}, (0, 1)), (300, {"usual": 900}, (1200, 0))])
def test_the_count_of_a_released_plan_keeps_its_meaning(server, count, boot, pages):
    server.save_released_plan(count)
    server.boot(**boot)
    server.nic("apply")
    assert server.pages() == pages


def test_the_pages_of_other_programs_and_nodes_stay_theirs(server):
    server.plug(SECOND, "eth2", 8)
    server.boot(usual=4000)
    for interface in "eth1", "eth2":
        server.occupy_all_pages()
        server.nic("use", interface, *LARGE)
    server.boot(usual=4000)
    server.nic("apply")
    assert server.pages() == (4000 + 2 * 15490, 0)


def test_pages_that_happened_to_be_free_come_back_at_the_next_boot(server):
    server.boot(usual=20000)
    server.nic("use", "eth1", *LARGE)
    server.nic("use", CARD, "--yes")
    server.boot()
    server.nic("apply")
    assert server.pages() == (15490, 0)


def test_more_memory_than_the_machine_has_is_refused(server):
    assert "the 262144M that this machine has" in server.nic("use", "eth1", "--memory", "300G", "--yes", code=2)
    assert server.pages() == (0, 0)


def test_each_thread_gets_a_core_of_its_own(server):
    config = server.config()
    assert (config["control_cpu"], config["worker_cpus"]) == (12, list(range(13, 24)))
    assert "# Only" not in server.nic("use", "eth1")
    assert server.config("--workers", "16")["worker_cpus"] == [*range(13, 24), *range(5)]
    assert "# Only 11 of the workers" in server.nic("use", "eth1", "--workers", "16")


def test_a_machine_with_one_socket_gets_a_list_of_cpus_only_if_neighbours_share_a_core(server):
    server.add_cpus(nodes=1, each=48)
    assert "worker_cpus" not in server.config("--workers", "3")
    server.set_siblings(lambda cpu: f"{cpu & ~1}-{cpu | 1}")
    assert server.config("--workers", "3")["worker_cpus"] == [2, 4, 6]


@pytest.mark.parametrize("driver", ["ena", "gve"])
def test_xdp_gets_half_of_the_queues_in_a_cloud(server, driver):
    link = server.path(f"sys/bus/pci/devices/{CARD}/driver")
    os.unlink(link)
    os.symlink(f"../../drivers/{driver}", link)
    assert server.config("--profile", "af_xdp")["workers"] == 8
    if driver == "ena":
        assert "at most 8 of its 16" in server.nic("use", "eth1", "--profile", "af_xdp", "--workers", "9", code=2)


def test_xdp_on_a_card_defers_its_interrupts(server):
    files = ["sys/class/net/eth1/napi_defer_hard_irqs", "sys/class/net/eth1/gro_flush_timeout"]
    for command in ("use", "eth1", "--profile", "af_xdp", "--yes"), ("apply",):
        for file in files:
            server.write(file, "0")
        server.nic(*command)
        assert [server.read(file) for file in files] == ["2", "200000"]
    server.nic("release", "eth1")
    assert [server.read(file) for file in files] == ["0", "0"]


def test_compressed_firmware_must_be_unpacked(server):
    folder = Path(server.path("lib/firmware/intel/ice/ddp"))
    folder.mkdir(parents=True)
    (folder / "ice-1.3.pkg.xz").write_bytes(lzma.compress(b"package"))
    (folder / "ice.pkg.xz").symlink_to("ice-1.3.pkg.xz")
    assert "firmware" not in server.nic("use", "eth1", "--profile", "af_xdp")
    [line] = [line for line in server.nic("use", "eth1").splitlines() if "compressed firmware" in line]
    subprocess.run(line.replace("/lib/", server.path("lib/")), shell=True, check=True)
    assert (folder / "ice.pkg").read_bytes() == b"package" and "firmware" not in server.nic("use", "eth1")
