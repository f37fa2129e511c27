"""A fake machine whose NICs can be bound to other drivers, without hardware.

A folder tree imitates /sys and /proc, and a thread acts as the kernel when a driver is asked to bind or unbind a card.
Interfaces are veth pairs in the test's own network namespace. While a card is bound to a userspace driver, its
interface is hidden in a second namespace.
"""
import contextlib
import os
import select
import shutil
import subprocess
import sys
import threading

BUILD = os.environ.get("SLIPRING_BUILD", "build/release")
ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
USERSPACE_DRIVERS = ("vfio-pci", "uio_pci_generic", "igb_uio")


def ip(*arguments, check=True):
    return subprocess.run(["ip", *arguments], text=True, capture_output=True, check=check, timeout=20).stdout


class Machine:
    def __init__(self, folder):
        self.root = str(folder)
        self.name = f"nic-{os.getpid()}"
        self.hidden = f"{self.name}-hidden"
        self.cards = {}     # address -> (interface, driver)
        self.refuses = set()  # drivers that refuse to bind any card
        self.pipes = {}
        self.ending = False
        for namespace in (self.name, self.hidden):
            ip("netns", "add", namespace)
        self.write("sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages", "0")
        os.symlink("nr_hugepages", self.path("sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages"))
        self.write("proc/sys/vm/x", "")
        os.symlink("../../../sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages",
                   self.path("proc/sys/vm/nr_hugepages"))
        self.write("proc/meminfo", "Hugepagesize:       2048 kB\n")
        self.write("proc/sys/kernel/random/boot_id", "first")
        os.makedirs(self.path("var/lib"))
        for driver in ("vfio-pci", "uio_pci_generic", "ice"):
            self.add_driver(driver)
        self.pipe("sys/bus/pci/drivers_probe", self.probe)
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def close(self):
        self.ending = True
        self.thread.join(5)
        for pipe in self.pipes:
            os.close(pipe)
        for namespace in (self.name, self.hidden):
            ip("netns", "del", namespace, check=False)

    def path(self, name):
        return os.path.join(self.root, name)

    def write(self, name, text):
        os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
        with open(self.path(name), "w") as file:
            file.write(text)

    def read(self, name):
        with open(self.path(name)) as file:
            return file.read().strip()

    # --- the kernel ---

    def pipe(self, name, does):
        os.mkfifo(self.path(name))
        self.pipes[os.open(self.path(name), os.O_RDWR | os.O_NONBLOCK)] = does

    def serve(self):
        while not self.ending:
            for pipe in select.select(list(self.pipes), [], [], 0.05)[0]:
                self.pipes[pipe](os.read(pipe, 100).decode().strip())

    def unbind(self, card):
        link = self.path(f"sys/bus/pci/devices/{card}/driver")
        if os.path.basename(os.readlink(link)) not in USERSPACE_DRIVERS:
            shutil.rmtree(self.path(f"sys/bus/pci/devices/{card}/net"))
            ip("-n", self.name, "link", "set", self.cards[card][0], "netns", self.hidden)
        os.unlink(link)

    def probe(self, card):
        driver = self.read(f"sys/bus/pci/devices/{card}/driver_override") or self.cards[card][1]
        if driver in self.refuses:
            return
        if driver not in USERSPACE_DRIVERS:
            interface = self.cards[card][0]
            ip("-n", self.hidden, "link", "set", interface, "mtu", "1500")  # binding a driver resets the MTU
            ip("-n", self.hidden, "link", "set", interface, "netns", self.name)
            os.makedirs(self.path(f"sys/bus/pci/devices/{card}/net/{interface}"))
        os.symlink(f"../../drivers/{driver}", self.path(f"sys/bus/pci/devices/{card}/driver"))

    # --- actions of the tests ---

    def add_driver(self, driver):
        os.makedirs(self.path(f"sys/bus/pci/drivers/{driver}"))
        self.pipe(f"sys/bus/pci/drivers/{driver}/unbind", self.unbind)

    def add_interface(self, interface, queues=4):
        ip("-n", self.name, "link", "add", interface, "numtxqueues", str(queues), "numrxqueues", str(queues),
           "type", "veth", "peer", "name", f"{interface}-far", "netns", self.hidden,
           "numtxqueues", str(queues), "numrxqueues", str(queues))
        ip("-n", self.hidden, "link", "set", f"{interface}-far", "up")

    def add_cpus(self, nodes, each):
        self.write("sys/devices/system/cpu/online", f"0-{nodes * each - 1}")
        self.write("sys/devices/system/node/online", f"0-{nodes - 1}")
        self.write("proc/self/status", f"Cpus_allowed_list:\t0-{nodes * each - 1}\n")
        for node in range(nodes):
            self.write(f"sys/devices/system/node/node{node}/cpulist", f"{node * each}-{node * each + each - 1}")
            for count in ("nr", "free"):
                self.write(f"sys/devices/system/node/node{node}/hugepages/hugepages-2048kB/{count}_hugepages", "0")

    def add_card(self, address, interface, group=None, queues=4):
        """Adds an Intel E810."""
        folder = f"sys/bus/pci/devices/{address}"
        for name, text in (("class", "0x020000"), ("vendor", "0x8086"), ("device", "0x1592"), ("driver_override", "")):
            self.write(f"{folder}/{name}", text)
        self.cards[address] = (interface, "ice")
        self.add_interface(interface, queues)
        os.makedirs(self.path(f"{folder}/net/{interface}"))
        os.symlink("../../drivers/ice", self.path(f"{folder}/driver"))
        if group is not None:
            self.set_group(address, group)

    def set_group(self, address, group):
        members = self.path(f"sys/kernel/iommu_groups/{group}/devices")
        os.makedirs(members, exist_ok=True)
        os.symlink(f"../../../../bus/pci/devices/{address}", f"{members}/{address}")
        os.symlink(f"../../../../kernel/iommu_groups/{group}", self.path(f"sys/bus/pci/devices/{address}/iommu_group"))

    def driver(self, card):
        link = self.path(f"sys/bus/pci/devices/{card}/driver")
        return os.path.basename(os.readlink(link)) if os.path.lexists(link) else None

    def restart(self):
        """Simulates a reboot: the cards return to the kernel's drivers, and all settings are reset."""
        for card in self.cards:
            self.write(f"sys/bus/pci/devices/{card}/driver_override", "")
            if self.driver(card) in USERSPACE_DRIVERS:
                self.unbind(card)
                self.probe(card)
            ip("-n", self.name, "link", "set", self.cards[card][0], "mtu", "1500", "down")
        self.write("sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages", "0")
        self.write("proc/sys/kernel/random/boot_id", "second")

    def move_card(self, old, new):
        """Moves a card to another PCI slot, which has its own IOMMU group."""
        os.rename(self.path(f"sys/bus/pci/devices/{old}"), self.path(f"sys/bus/pci/devices/{new}"))
        self.cards[new] = self.cards.pop(old)
        os.unlink(self.path(f"sys/bus/pci/devices/{new}/iommu_group"))
        self.set_group(new, 99)

    @contextlib.contextmanager
    def lock(self, interface):
        """Runs a process that locks an interface as slipringd does."""
        code = "import socket, sys; s = socket.socket(socket.AF_UNIX); " \
               "s.bind('\\0slipring/interface/' + sys.argv[1]); s.listen(); print(flush=True); sys.stdin.read()"
        with subprocess.Popen(["ip", "netns", "exec", self.name, sys.executable, "-c", code, interface],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            process.stdout.readline()
            yield process
            process.stdin.close()

    def nic(self, *arguments, code=0, user="root"):
        """Runs `slipring nic` and returns its standard output, or its standard error if it is expected to fail."""
        done = subprocess.run(["ip", "netns", "exec", self.name, "setpriv", "--reuid", user,
                               os.path.join(ROOT, BUILD, "slipring"), "nic", *arguments],
                              text=True, capture_output=True, timeout=60,
                              env={**os.environ, "SLIPRING_ROOT": self.root})
        assert done.returncode == code, (done.returncode, done.stdout, done.stderr)
        return done.stderr if code else done.stdout
