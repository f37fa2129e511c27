"""`slipring nic` lists devices, takes them, takes them again after a reboot, and releases them (see machine.py)."""
import json
import os
import shutil
import subprocess

import pytest

from local import preloading
from machine import Machine, ip
from nodes import DAEMON
from rack import need_root

CARD, SECOND = "0000:03:00.0", "0000:03:00.1"


@pytest.fixture
def machine(tmp_path):
    need_root()
    machine = Machine(tmp_path)
    yield machine
    machine.close()


def link(machine, interface):
    return json.loads(ip("-n", machine.name, "-j", "link", "show", interface))[0]


def pages(machine):
    return int(machine.read("proc/sys/vm/nr_hugepages"))


@pytest.mark.parametrize("workers, memory", [(1, "256M"), (4, "256M"), (3, "2G"), (16, "200G"), (16, "500G"),
                                             (16, "1000G")])
def test_as_many_huge_pages_are_reserved_as_the_node_asks_for(machine, workers, memory):
    machine.add_card(CARD, "eth1", group=7)
    size = ["--workers", str(workers), "--memory", memory]
    suggested = machine.nic("use", "eth1", *size).split("to apply it: slipring nic ")[1].splitlines()[0]
    machine.nic(*suggested.split())
    plan = subprocess.run([DAEMON, "--print-plan", "--profile", "ice", "--interfaces", CARD, "--ipv4", "10.9.0.1/24",
                           "--float-lcores", "--sockets.insecure", *size], text=True, capture_output=True, timeout=20,
                          env=os.environ | preloading("large_machine", machine.root))
    assert plan.returncode == 0, plan.stderr
    needed = json.loads(plan.stdout)["dpdk_bytes"] / (2 << 20)
    assert needed <= pages(machine) <= needed * 1.07


def test_a_card_goes_to_vfio_and_comes_back_as_it_was(machine):
    machine.add_card(CARD, "eth1", group=7)
    ip("-n", machine.name, "link", "set", "eth1", "up", "mtu", "9000")
    shown = machine.nic("use", "eth1", "--workers", "2")
    assert f"dpdk-devbind.py -b vfio-pci {CARD}" in shown and "# now ice" in shown and "--yes" in shown
    assert "firmware-misc-nonfree" in shown  # no ice.pkg there
    assert machine.driver(CARD) == "ice" and pages(machine) == 0  # without --yes nothing changes
    machine.write("lib/firmware/intel/ice/ddp/ice.pkg", "")
    done = machine.nic("use", "eth1", "--workers", "2", "--yes")
    assert "firmware" not in done
    assert f'profile: ice\ninterfaces: ["{CARD}"]\nworkers: 2\n' in done
    assert machine.driver(CARD) == "vfio-pci" and pages(machine) > 0
    assert "vfio-pci" in machine.nic()
    assert "nothing to change" in machine.nic("use", CARD, "--yes")
    machine.nic("release", "eth1")  # by its former interface name
    assert machine.driver(CARD) == "ice" and pages(machine) == 0
    assert link(machine, "eth1")["mtu"] == 9000 and "UP" in link(machine, "eth1")["flags"]
    assert machine.read(f"sys/bus/pci/devices/{CARD}/driver_override") == ""
    assert "nothing to undo" in machine.nic("release", "eth1", code=1)


@pytest.mark.parametrize("spare_group", [7, 8], ids=["one IOMMU group", "two groups"])
def test_a_spare_port_is_prepared_too(machine, spare_group):
    machine.add_card(CARD, "eth1", group=7)
    machine.add_card(SECOND, "eth2", group=spare_group)
    shown = machine.nic("use", "eth1", "--spare", "eth2", "--workers", "4")
    assert f"dpdk-devbind.py -b vfio-pci {SECOND}" in shown and machine.driver(SECOND) == "ice"
    done = machine.nic(*shown.split("to apply it: slipring nic ")[1].splitlines()[0].split())
    assert machine.driver(CARD) == machine.driver(SECOND) == "vfio-pci"
    machine.write("node.yaml", done.split("that are there\n")[1] +
                  "ipv4: 10.9.0.1/24\nfloat_lcores: true\nsockets.insecure: true\n")
    plan = json.loads(subprocess.run([DAEMON, "--print-plan", "--config", machine.path("node.yaml")], check=True,
                                     capture_output=True, timeout=20).stdout)
    assert plan["spare_interface"] == SECOND
    assert 1 <= pages(machine) / (plan["dpdk_bytes"] / (2 << 20)) <= 1.07
    assert "changing" not in machine.nic("use", "eth1", "--spare", SECOND, "--yes")
    machine.restart()
    machine.nic("apply")
    assert machine.driver(CARD) == machine.driver(SECOND) == "vfio-pci"
    machine.nic("release", "eth1")
    if spare_group != 7:
        machine.nic("release", "eth2")
    assert machine.driver(CARD) == machine.driver(SECOND) == "ice" and pages(machine) == 0


def test_a_spare_with_fewer_queues_limits_the_workers(machine):
    machine.add_interface("v1", queues=4)
    machine.add_interface("v2", queues=2)
    answer = json.loads(machine.nic("use", "v1", "--spare", "v2", "--json"))
    assert answer["config"].items() >= {"interfaces": ["v1"], "spare_interface": "v2", "workers": 2}.items()
    assert "ip link set dev v2 up" in [change["command"] for change in answer["spare"]["changes"]]
    assert "v2 has at most 2 receive queues" in machine.nic("use", "v1", "--spare", "v2", "--workers", "3", code=2)
    assert "the first port itself" in machine.nic("use", "v1", "--spare", "v1", code=2)


def test_a_card_stays_reserved_for_igb_uio(machine):
    """Without driver_override, the kernel's own driver could take the card back."""
    shutil.rmtree(machine.path("sys/bus/pci/drivers/uio_pci_generic"))
    machine.add_driver("igb_uio")
    machine.add_card(CARD, "eth1")
    machine.nic("use", "eth1", "--yes")
    assert machine.driver(CARD) == machine.read(f"sys/bus/pci/devices/{CARD}/driver_override") == "igb_uio"
    machine.nic("release", "eth1")
    assert machine.driver(CARD) == "ice" and machine.read(f"sys/bus/pci/devices/{CARD}/driver_override") == ""


def test_a_card_is_taken_again_after_a_reboot_and_can_still_be_released(machine):
    machine.add_card(CARD, "eth1", group=7)
    ip("-n", machine.name, "link", "set", "eth1", "mtu", "4000")
    machine.nic("use", "eth1", "--yes")
    count = pages(machine)
    machine.restart()
    assert machine.driver(CARD) == "ice"
    assert "set up for profile ice" in machine.nic("apply")
    assert machine.driver(CARD) == "vfio-pci" and pages(machine) == count
    assert "was ready" in machine.nic("apply") and pages(machine) == count
    machine.nic("release", CARD)
    assert machine.driver(CARD) == "ice" and link(machine, "eth1")["mtu"] == 4000 and pages(machine) == 0


def test_when_a_driver_refuses_the_card_everything_is_as_before(machine):
    machine.add_card(CARD, "eth1", group=7)
    ip("-n", machine.name, "link", "set", "eth1", "up", "mtu", "3000")
    machine.refuses.add("vfio-pci")
    output = machine.nic("use", "eth1", "--yes", code=4)
    assert "vfio-pci did not bind to it" in output and "as it was before" in output
    assert machine.driver(CARD) == "ice" and pages(machine) == 0
    assert link(machine, "eth1")["mtu"] == 3000 and "UP" in link(machine, "eth1")["flags"]
    machine.nic("release", "eth1", code=1)


def test_cards_of_one_iommu_group_go_together(machine):
    machine.add_card(CARD, "eth1", group=7)
    machine.add_card(SECOND, "eth2", group=7)
    assert f"-b vfio-pci {SECOND}" in machine.nic("use", "eth1") and "is rebound too" in machine.nic("use", "eth1")
    ip("-n", machine.name, "addr", "add", "10.9.0.7/24", "dev", "eth2")
    output = machine.nic("use", "eth1", code=4)
    assert "eth2 is used by this machine (address 10.9.0.7)" in output and "shares an IOMMU group with eth1" in output
    ip("-n", machine.name, "addr", "flush", "dev", "eth2")
    machine.nic("use", "eth1", "--yes")
    assert machine.driver(SECOND) == "vfio-pci"
    assert f"was rebound together with {CARD}" in machine.nic("release", SECOND, code=2)
    machine.nic("release", "eth1")
    assert machine.driver(CARD) == machine.driver(SECOND) == "ice"


def test_a_disk_in_the_cards_iommu_group_is_not_taken(machine):
    machine.add_card(CARD, "eth1", group=7)
    machine.add_card("0000:03:00.2", "eth3", group=7)
    machine.write("sys/bus/pci/devices/0000:03:00.2/class", "0x010802")
    output = machine.nic("use", "eth1", "--yes", code=4)
    assert "0000:03:00.2, which is not a network card" in output and "--profile af_xdp" in output
    assert machine.driver(CARD) == "ice"


def test_an_interface_that_stays_with_the_kernel(machine):
    machine.add_interface("v1")
    ip("-n", machine.name, "link", "set", "v1", "mtu", "9000")
    before = link(machine, "v1")
    shown = machine.nic("use", "v1", "--workers", "2")
    assert "ethtool -L v1 rx 2 tx 2" in shown and "ip link set dev v1 mtu 1500" in shown and \
        "ip link set dev v1 up" in shown
    assert link(machine, "v1") == before
    assert 'profile: af_xdp\ninterfaces: ["v1"]\nworkers: 2\n' in machine.nic("use", "v1", "--workers", "2", "--yes")
    [device] = [d for d in json.loads(machine.nic("--json"))["devices"] if d["name"] == "v1"]
    assert (device["mtu"], device["queues"], device["up"], device["virtual"]) == (1500, 2, True, True)
    machine.nic("use", "v1", "--workers", "3", "--yes")  # a second `use` with other settings
    machine.nic("release", "v1")
    [device] = [d for d in json.loads(machine.nic("--json"))["devices"] if d["name"] == "v1"]
    assert (device["mtu"], device["queues"], device["up"]) == (9000, 4, False)


def test_an_interface_that_the_machine_uses_needs_take_nic(machine):
    machine.add_interface("v1")
    ip("-n", machine.name, "addr", "add", "192.0.2.9/24", "dev", "v1")
    ip("-n", machine.name, "link", "set", "v1", "up")
    ip("-n", machine.name, "route", "add", "default", "via", "192.0.2.1")
    output = machine.nic("use", "v1", "--yes", code=4)
    assert "address 192.0.2.9, default route" in output and "--take-nic" in output
    assert "take_nic: true" in machine.nic("use", "v1", "--take-nic")


def test_a_device_in_use_is_not_given_back(machine):
    machine.add_interface("v1")
    machine.nic("use", "v1", "--yes")
    with machine.lock("v1") as holder:
        assert f"process {holder.pid}" in machine.nic("release", "v1", code=4)
    machine.nic("release", "v1")


def test_invalid_arguments(machine):
    machine.add_card(CARD, "eth1", group=7)
    assert "did you mean eth1?" in machine.nic("use", "eht1", code=2)
    assert f"did you mean {CARD}?" in machine.nic("use", "0000:03:01.0", code=2)
    assert "are one device" in machine.nic("use", "eth1", CARD, code=2)
    assert "which device?" in machine.nic("use", code=2)
    assert "slipring nic use eth1" in machine.nic("eth1", code=2)
    assert "which supports: ice, af_xdp, af_packet" in machine.nic("use", "eth1", "--profile", "mlx5", code=2)
    assert "at most 4 receive queues" in machine.nic("use", "eth1", "--profile", "af_xdp", "--workers", "5", code=2)
    assert "only root" in machine.nic("use", "eth1", "--yes", code=4, user="nobody")


def test_the_worker_count_follows_local_cpus_and_card_queues(machine):
    machine.add_cpus(nodes=2, each=8)
    machine.add_card(CARD, "eth1", group=7)
    machine.add_card(SECOND, "eth2", group=8, queues=16)
    for card in (CARD, SECOND):
        machine.write(f"sys/bus/pci/devices/{card}/numa_node", "1")
    assert "workers: 4\ncontrol_cpu: 8\nworker_cpus: [9, 10, 11, 12]\n" in machine.nic("use", "eth1", "--yes")
    assert machine.read("sys/devices/system/node/node1/hugepages/hugepages-2048kB/nr_hugepages") != "0" and \
        pages(machine) == 0
    assert "workers: 7\n" in machine.nic("use", "eth2")


def test_another_card_in_the_slot_is_not_taken_after_a_restart(machine):
    machine.add_card(CARD, "eth1", group=7)
    machine.nic("use", "eth1", "--yes")
    machine.restart()
    ip("-n", machine.name, "link", "set", "eth1", "address", "02:00:00:00:77:77")
    machine.write("var/lib/slipring/nic/0000:09:00.0", "nonsense\n")
    output = machine.nic("apply", code=4)
    assert "is not the card that was taken" in output and "0000:09:00.0:1: not understood" in output
    assert machine.driver(CARD) == "ice"
    assert "setup was removed" in machine.nic("release", CARD)
    assert link(machine, "eth1")["address"] == "02:00:00:00:77:77" and \
        not os.listdir(machine.path("var/lib/slipring/nic"))[1:]


def test_an_interface_that_is_gone_can_be_forgotten(machine):
    machine.add_interface("v1")
    machine.nic("use", "v1", "--yes")
    ip("-n", machine.name, "link", "del", "v1")
    assert "there is no network device v1" in machine.nic("apply", code=4)
    assert "setup was removed" in machine.nic("release", "v1") and pages(machine) == 0


def test_a_card_with_virtual_functions_is_not_taken(machine):
    machine.add_card(CARD, "eth1", group=7)
    machine.write(f"sys/bus/pci/devices/{CARD}/sriov_numvfs", "4")
    assert "4 virtual functions" in machine.nic("use", "eth1", code=4)
    assert "profile ice" in machine.nic("use", "eth1", "--take-nic")


def test_a_moved_card_is_recognized_and_its_old_iommu_group_is_left_alone(machine):
    machine.add_card(CARD, "eth1", group=7)
    machine.add_card(SECOND, "eth2", group=7)
    machine.nic("use", "eth1", "--yes")
    machine.restart()
    machine.move_card(CARD, "0000:05:00.0")
    assert "for profile ice" in machine.nic("apply")
    assert machine.driver("0000:05:00.0") == "vfio-pci" and machine.driver(SECOND) == "ice"
    machine.nic("release", "eth1")
    assert machine.driver("0000:05:00.0") == "ice"
