"""Emulated machines: QEMU (software emulation) boots a Debian kernel with the given NICs and runs a shell script.

The machine has no disk. Its initramfs holds busybox, kmod, ip, ethtool, lspci, the drivers of QEMU's NICs, and
Slipring's programs and profiles. The NICs are attached to a bridge in a separate network namespace, where the host is
10.9.0.254. Kernels are unpacked once into build/drills; everything else is removed with the guest.
"""
from __future__ import annotations

import glob
import itertools
import lzma
import os
import re
import shutil
import subprocess
import threading
from dataclasses import dataclass, field
from types import TracebackType
from typing import Mapping, Sequence

HERE = os.path.dirname(os.path.realpath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
BUILD = os.path.join(ROOT, os.environ.get("SLIPRING_BUILD", "build/release"))
WORK = os.path.join(ROOT, "build/drills")
CLIENT = "10.9.0.254"
# For each series: the metapackage of its newest kernel, and its Debian suite if apt does not use that by default.
KERNELS = {
    "6.1": ("linux-image-amd64", ""),
    "6.12": ("linux-image-6.12-amd64", ""),
    "backports": ("linux-image-amd64", "trixie-backports"),
}
TOOLS = {"qemu-system-x86_64": "qemu-system-x86", "busybox": "busybox-static", "cpio": "cpio", "depmod": "kmod",
         "lspci": "pciutils", "ethtool": "ethtool", "ip": "iproute2", "ss": "iproute2"}
# norandmaps: QEMU 7.2 translates code again for each address that it runs at, and caches the translations by physical
# page, even across a reboot. With random addresses a page of libc collects so many that the next kernel needs a minute
# or more to clear it.
BOOT = "console=ttyS0 panic=-1 quiet no_timer_check norandmaps"
MODULES = """e1000 e1000e igb vmxnet3 virtio_net virtio_pci virtio_blk ext4 9p 9pnet_virtio vfio-pci vfio_iommu_type1
 uio_pci_generic crc32c_generic veth bridge tun 8139cp xsk_diag""".split()


class Skip(Exception):
    """No machine can be emulated here. The argument gives the reason."""


@dataclass
class Card:
    """A NIC of the guest. Only virtio has several queues: with `rss` the guest steers flows, otherwise the host."""
    model: str = "e1000e"
    queues: int = 1
    rss: bool = True
    options: str = ""

    def device(self, iommu: bool) -> str:
        parts = [self.model]
        if self.model == "virtio":
            parts = ["virtio-net-pci", "disable-legacy=on"] + ["iommu_platform=on,ats=on"] * iommu
            parts += ["mq=on,vectors=6" + ",hash=on,rss=on" * self.rss] * (self.queues > 1)
        return ",".join(parts + [self.options] * bool(self.options))


@dataclass
class Machine:
    """The description of a machine.

    `files` maps guest paths to their contents, and `copies` maps guest paths to files or programs of the host. If
    `disk` names a Debian image (guest_debian.py), the machine boots that, with the folder `installed` copied over it.
    Writes survive a reboot of the guest, but do not change the image.
    """
    cards: Sequence[Card] = field(default_factory=lambda: [Card()])
    kernel: str = "6.1"
    iommu: bool = False
    memory: int = 768
    cpus: int = 2
    options: Sequence[str] = ()
    boot: str = ""
    files: Mapping[str, str] = field(default_factory=dict)
    copies: Mapping[str, str] = field(default_factory=dict)
    disk: str = ""
    installed: str = ""


def run(*command: str, timeout: float | None = None, cwd: str | None = None) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, text=True, capture_output=True, timeout=timeout, cwd=cwd)


def need_tools() -> None:
    for tool, package in TOOLS.items():
        if not shutil.which(tool):
            raise Skip(f"{tool} is missing (package {package}; scripts/deps drills installs it)")


def archive() -> str:
    """Returns the URL of the Debian archive that the host uses."""
    known = run("apt-get", "indextargets", "--format", "$(SITE) $(RELEASE)", "Identifier: Packages").stdout
    match = re.search(r"^(\S+) bookworm$", known, re.M)
    if not match:
        raise Skip("apt knows no archive with Debian 12")
    return match[1]


def suite_options(suite: str) -> list[str]:
    """Returns apt options that select only this Debian suite. Separate lists leave the host's unchanged."""
    if not suite:
        return []
    folder = f"{WORK}/apt-{suite}"
    os.makedirs(f"{folder}/lists/partial", exist_ok=True)
    with open(f"{folder}/sources.list", "w") as file:
        file.write(f"deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] {archive()} {suite} main\n")
    options = [f"-oDir::Etc::sourcelist={folder}/sources.list", "-oDir::Etc::sourceparts=/dev/null",
               f"-oDir::State::lists={folder}/lists", f"-oDir::Cache={folder}"]
    run("apt-get", *options, "-qq", "update")
    return options


def kernel(series: str) -> str:
    """Returns the folder with the unpacked Debian kernel packages, which are downloaded on first use."""
    where = os.path.join(WORK, f"kernel-{series}")
    if os.path.exists(f"{where}/done"):
        return where
    package, suite = KERNELS[series]
    options = suite_options(suite)
    image = re.findall(r"Depends: (linux-image-\d\S+)", run("apt-cache", *options, "depends", package).stdout)
    if not image:
        raise Skip(f"apt knows no {package}{' of ' * bool(suite)}{suite}; apt-get update may help")
    parts = re.findall(r"Depends: (linux-(?:base|binary|modules)-\d\S+)",
                       run("apt-cache", *options, "depends", image[0]).stdout)
    os.makedirs(where, exist_ok=True)
    if run("apt-get", *options, "-qq", "download", image[0], *parts, cwd=where).returncode:
        raise Skip(f"package {image[0]} cannot be downloaded")
    for name in glob.glob(f"{where}/*.deb"):
        subprocess.run(["dpkg-deb", "-x", name, where], check=True)
        os.unlink(name)
    if not os.path.exists(f"{where}/lib"):
        os.symlink("usr/lib", f"{where}/lib")
    with open(f"{where}/done", "w") as file:
        file.write(image[0] + "\n")
    return where


def put(root: str, source: str, target: str = "") -> None:
    """Copies a file into the guest. A program is stripped of debug information, and its libraries are copied too."""
    where = os.path.join(root, (target or source).lstrip("/"))
    os.makedirs(os.path.dirname(where), exist_ok=True)
    shutil.copy(source, where)
    with open(source, "rb") as file:
        if file.read(4) != b"\x7fELF":
            return
    run("strip", "--strip-debug", where)
    for library in re.findall(r"(/\S+) \(0x", run("ldd", source).stdout):
        if not os.path.exists(os.path.join(root, library.lstrip("/"))):
            put(root, library)


def put_modules(root: str, unpacked: str) -> None:
    """Copies MODULES and their dependencies, uncompressed because the guest's CPU is slow."""
    version = os.listdir(f"{unpacked}/lib/modules")[0]
    folder = f"{unpacked}/lib/modules/{version}"
    if not os.path.exists(f"{folder}/modules.dep"):
        subprocess.run(["depmod", "-b", unpacked, version], check=True)
    needs = {}
    with open(f"{folder}/modules.dep") as file:
        for line in file:
            path, others = line.split(":")
            needs[re.sub(r"\.ko.*", "", os.path.basename(path)).replace("-", "_")] = [path, *others.split()]
    for path in {path for name in MODULES for path in needs.get(name.replace("-", "_"), [])}:
        target = f"{root}/usr/lib/modules/{version}/{path.removesuffix('.xz')}"
        os.makedirs(os.path.dirname(target), exist_ok=True)
        with open(f"{folder}/{path}", "rb") as module, open(target, "wb") as plain:
            plain.write(lzma.decompress(module.read()) if path.endswith(".xz") else module.read())
    for name in ("modules.order", "modules.builtin", "modules.builtin.modinfo"):
        shutil.copy(f"{folder}/{name}", f"{root}/usr/lib/modules/{version}")
    subprocess.run(["depmod", "-b", root, version], check=True)


def put_programs(root: str) -> None:
    put(root, shutil.which("busybox") or "", "usr/bin/busybox")
    put(root, "/bin/dash", "usr/bin/sh")  # busybox's shell prefers its own modprobe
    for tool in ("ip", "ss", "ethtool", "lspci"):
        put(root, shutil.which(tool) or "", f"usr/bin/{tool}")
    put(root, os.path.realpath(shutil.which("depmod") or ""), "usr/bin/kmod")
    for name in ("depmod", "insmod", "lsmod", "modinfo", "modprobe", "rmmod"):
        os.symlink("../bin/kmod", f"{root}/usr/sbin/{name}")
    # Device names for lspci, and the BPF programs of libxdp.
    for path in ["/usr/share/misc/pci.ids", *glob.glob("/usr/lib/*/bpf/*.o")]:
        put(root, path)
    for program in ("slipringd", "slipring"):
        if not os.access(f"{BUILD}/{program}", os.X_OK):
            raise SystemExit(f"{BUILD}/{program} is not built: run make")
        put(root, f"{BUILD}/{program}", f"usr/bin/{program}")
    shutil.copytree(f"{ROOT}/drivers-config", f"{root}/etc/slipring/drivers-config")


def initramfs(machine: Machine, script: str, root: str) -> str:
    """Builds the guest's root in the temporary folder `root`, and returns the path of its cpio archive."""
    shutil.rmtree(root, ignore_errors=True)
    for name in "busybox dev proc sys run etc tmp root mnt var/lib usr/lib usr/lib64 usr/bin usr/sbin".split():
        os.makedirs(f"{root}/{name}")
    for link, target in (("lib", "usr/lib"), ("lib64", "usr/lib64"), ("bin", "usr/bin"), ("sbin", "usr/sbin"),
                         ("var/run", "../run")):
        os.symlink(target, f"{root}/{link}")
    put_programs(root)
    put_modules(root, kernel(machine.kernel))
    for path, source in machine.copies.items():
        put(root, source, path)
    put(root, f"{HERE}/guest-init.sh", "init")
    put(root, f"{HERE}/guest-functions.sh", "etc/functions")
    put(root, f"{HERE}/guest-run.sh", "etc/run")
    for path, text in {**machine.files, "/etc/script": script}.items():
        os.makedirs(os.path.dirname(f"{root}{path}"), exist_ok=True)
        with open(f"{root}{path}", "w") as file:
            file.write(text)
    if machine.installed:
        shutil.copytree(machine.installed, f"{root}/installed", symlinks=True)
    subprocess.run(f"find . | cpio -o -H newc --quiet >'{root}.cpio'", shell=True, cwd=root, check=True)
    shutil.rmtree(root)
    return f"{root}.cpio"


class Guest:
    """A running machine: `with Guest(Machine(...), "script") as guest:`. A thread collects its output in `console`."""

    numbers = itertools.count()

    def __init__(self, machine: Machine, script: str, seconds: int = 180) -> None:
        self.netns = f"guest{os.getpid()}n{next(self.numbers)}"
        self.console, self.more = "", threading.Condition()
        vmlinuz = glob.glob(f"{kernel(machine.kernel)}/**/vmlinuz*", recursive=True)[0]
        self.initrd = initramfs(machine, script, f"{WORK}/{self.netns}")
        command = ["ip", "netns", "exec", self.netns, "timeout", "-k", "2", str(seconds), "qemu-system-x86_64",
                   "-accel", "tcg,thread=multi", "-cpu", "max", "-smp", str(machine.cpus), "-m", str(machine.memory),
                   "-nographic", "-vga", "none", "-nic", "none",
                   "-kernel", vmlinuz, "-initrd", self.initrd, *machine.options,
                   "-append", " ".join([BOOT, *["intel_iommu=on"] * machine.iommu,
                                        *["root=/dev/vda"] * bool(machine.disk), machine.boot])]
        command += (["-drive", f"file={machine.disk},if=virtio,format=raw,snapshot=on"] if machine.disk
                    else ["-no-reboot"])
        command += ["-M", "q35,kernel-irqchip=split" if machine.iommu else "q35"]
        command += ["-device", "intel-iommu,intremap=on,device-iotlb=on"] * machine.iommu
        for i, card in enumerate(machine.cards):
            queues = f",queues={card.queues}" if card.queues > 1 else ""
            command += ["-netdev", f"tap,id=n{i},ifname=tap{i}{queues},script=no,downscript=no",
                        "-device", f"{card.device(machine.iommu)},netdev=n{i},romfile=,mac=02:00:00:09:00:{i + 1:02x}"]
        try:
            self.connect(machine.cards)
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            stderr=subprocess.STDOUT)
        except BaseException:
            self.clean()
            raise
        self.listener = threading.Thread(target=self.listen, daemon=True)
        self.listener.start()

    def connect(self, cards: Sequence[Card]) -> None:
        """Creates a bridge that connects all NICs and the host, whose address is CLIENT."""
        run("ip", "netns", "add", self.netns)
        lines = ["link set lo up", "link add br0 type bridge mcast_snooping 0", f"addr add {CLIENT}/24 dev br0",
                 "link set br0 up"]
        for i, card in enumerate(cards):
            lines += [f"tuntap add tap{i} mode tap{' multi_queue' * (card.queues > 1)}",
                      f"link set tap{i} master br0 up"]
        for line in lines:
            subprocess.run(["ip", "-n", self.netns, *line.split()], check=True)

    def listen(self) -> None:
        assert self.process.stdout
        while data := os.read(self.process.stdout.fileno(), 4096):
            with self.more:
                self.console += data.decode(errors="replace")
                self.more.notify_all()
        self.process.wait()
        with self.more:
            self.more.notify_all()

    def wait(self, pattern: str, seconds: float) -> re.Match[str]:
        """Waits up to `seconds` for the pattern to appear in the console output, and returns the first match."""
        with self.more:
            ended = self.more.wait_for(lambda: re.search(pattern, self.console) or self.process.returncode is not None,
                                       seconds)
            match = re.search(pattern, self.console)
            if not match:
                raise AssertionError(f"the guest {'ended' if ended else 'took too long'} before it printed '{pattern}'")
            return match

    def answer(self, text: str) -> None:
        """Writes to the script's standard input."""
        assert self.process.stdin
        self.process.stdin.write(text.encode())
        self.process.stdin.flush()

    def outside(self, *command: str, timeout: float = 90) -> subprocess.CompletedProcess[str]:
        """Runs a command on the host, in the network namespace of the guest's NICs."""
        return run("ip", "netns", "exec", self.netns, *command, timeout=timeout)

    def output(self) -> str:
        """Returns the script's output, or the whole console output if the script never started."""
        return self.console.replace("\r", "").split("guest: runs\n", 1)[-1]

    def clean(self) -> None:
        run("ip", "netns", "del", self.netns)
        if os.path.exists(self.initrd):
            os.unlink(self.initrd)

    def __enter__(self) -> Guest:
        return self

    def __exit__(self, kind: type[BaseException] | None, value: BaseException | None,
                 trace: TracebackType | None) -> None:
        if self.process.poll() is None:
            self.process.terminate()
        self.process.wait()
        self.clean()
