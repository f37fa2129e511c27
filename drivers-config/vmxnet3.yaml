# VMware's VMXNET3.
#
# Bind: slipring nic use DEV --yes. vfio-pci needs "Expose IOMMU to the guest OS" in the machine's CPU settings
# (otherwise see README.md). The port group needs no special permission as long as `mac` is the card's own.
# Firmware: none.
# Tested with QEMU's card with one queue, under vfio-pci with an IOMMU (make drills-pci).
driver: pci
cards: net_vmxnet3

# RX: 128 to 4096, each with two buffers. TX: 512 to 4096.
rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

# The card has 8 TX queues. Before revision 6, the number of queues, and so of workers, must be 1, 2, 4 or 8.
queues: 8

# The driver does not compute IPv4 header checksums. A node uses offload only if it covers IPv4, UDP and TCP.
checksum_offload: false
verify_checksums: true
external_tx: false
