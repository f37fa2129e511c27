# virtio-net on the PCI bus: virtual machines of KVM, Proxmox and OpenStack.
#
# Bind: slipring nic use DEV --yes (without an IOMMU: README.md). QEMU can emulate an IOMMU:
#   -machine q35,kernel-irqchip=split -device intel-iommu,intremap=on,device-iotlb=on
#   -device virtio-net-pci,...,iommu_platform=on,ats=on,disable-legacy=on
# Tested with QEMU's card with one and two queues, under vfio-pci with an IOMMU and under uio_pci_generic without one
# (make drills-pci).
driver: pci
cards: net_virtio

# The host decides the queue size (QEMU: 256, or rx_queue_size=1024); larger values are reduced to it.
rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

# As many as the host gives the card: QEMU's -netdev tap,queues=N and mq=on, "Multiqueue" of Proxmox.
queues: 16

# virtio does not compute IPv4 header checksums. A node uses offload only if it covers IPv4, UDP and TCP.
checksum_offload: false
verify_checksums: true
external_tx: false
