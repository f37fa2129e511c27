#!/bin/sh
# The init process of an emulated machine (guest.py). It loads the drivers of the network cards and runs the script. If
# the machine has a disk, it boots the Debian on that disk instead.
export PATH=/usr/sbin:/usr/bin:/busybox HOME=/root TERM=dumb
/usr/bin/busybox --install -s /busybox
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
if grep -q root= /proc/cmdline; then
	modprobe -a virtio_pci virtio_blk ext4
	mount /dev/vda /mnt
	[ -e /mnt/etc/functions ] || {
		cp -a /usr/lib/modules /mnt/usr/lib
		for library in /usr/lib/x86_64-linux-gnu/*; do # for slipringd; keep those that the disk has
			[ -e "/mnt$library" ] || cp -a "$library" "/mnt$library"
		done
		cp -a /installed/. /mnt
	}
	cp /etc/functions /etc/script /etc/run /mnt/etc
	umount /dev /sys /proc
	exec switch_root /mnt /sbin/init
fi
mount -t tmpfs run /run
mkdir -p /dev/hugepages /dev/pts
mount -t hugetlbfs hugetlbfs /dev/hugepages
mount -t devpts devpts /dev/pts
mount -t bpf bpf /sys/fs/bpf
ip link set lo up
# Load drivers as udev would. Virtio cards only appear after their PCI devices have a driver.
for bus in pci virtio; do
	cat /sys/bus/$bus/devices/*/modalias 2>/dev/null | xargs -r modprobe -qab
done
exec sh /etc/run
