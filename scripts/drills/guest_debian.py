"""A disk image of a small Debian with systemd, for testing boot and services in an emulated machine (guest.py)."""
import os
import shutil
import subprocess

from guest import Skip, WORK, run

PACKAGES = "systemd systemd-sysv udev kmod iproute2 ethtool pciutils procps"
UNIT = """[Unit]
Description=The script of guest.py
After=slipring-nic.service slipring.service

[Service]
ExecStart=/bin/sh /etc/run
StandardInput=tty-force
StandardOutput=tty
TTYPath=/dev/ttyS0
Environment=HOME=/root
"""
ETC = {
    "hostname": "guest\n",
    "fstab": "/dev/vda / ext4 defaults 0 0\n",
    # Without a machine id, systemd would see a first boot and reset which services are enabled.
    "machine-id": "5e1195e5000040008000000000000001\n",
    "systemd/system/guest.service": UNIT,
}
MASKED = ("serial-getty@ttyS0", "getty@tty1", "systemd-logind", "apt-daily.timer", "apt-daily-upgrade.timer",
          "dpkg-db-backup.timer")


def image() -> str:
    """Returns the path of the image. The first call builds it from Debian's archive, which takes minutes."""
    root, made = os.path.join(WORK, "debian"), os.path.join(WORK, "debian.img")
    if os.path.exists(made):
        return made
    for tool, package in (("debootstrap", "debootstrap"), ("mkfs.ext4", "e2fsprogs")):
        if not shutil.which(tool):
            raise Skip(f"{tool} is missing (package {package}; scripts/deps drills installs it)")
    shutil.rmtree(root, ignore_errors=True)
    done = run("debootstrap", "--variant=minbase", f"--include={PACKAGES.replace(' ', ',')}", "bookworm", root)
    if done.returncode:
        raise Skip(f"debootstrap cannot build a Debian here: {(done.stdout + done.stderr).strip().splitlines()[-1]}")
    configure(root)
    subprocess.run(["mkfs.ext4", "-q", "-F", "-O", "^has_journal", "-d", root, f"{made}.new", "1200M"], check=True)
    os.rename(f"{made}.new", made)
    shutil.rmtree(root)
    return made


def configure(root: str) -> None:
    for path, text in ETC.items():
        with open(f"{root}/etc/{path}", "w") as file:
            file.write(text)
    units = f"{root}/etc/systemd/system"
    for name in MASKED:
        link(f"{units}/{name if '.' in name else name + '.service'}", "/dev/null")
    os.makedirs(f"{units}/multi-user.target.wants", exist_ok=True)
    link(f"{units}/multi-user.target.wants/guest.service", "../guest.service")
    for name in ("usr/share/doc", "usr/share/locale", "usr/share/man", "var/cache/apt", "var/lib/apt/lists"):
        shutil.rmtree(f"{root}/{name}", ignore_errors=True)


def link(path: str, target: str) -> None:
    if os.path.lexists(path):
        os.unlink(path)
    os.symlink(target, path)
