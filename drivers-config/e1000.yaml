# Intel's gigabit desktop cards (82540 to 82583, I217 to I219), and the cards `e1000` and `e1000e` of
# QEMU, VMware and VirtualBox.
#
# Bind: slipring nic use DEV --yes (binds to vfio-pci in place of the kernel's `e1000` or `e1000e`).
# Firmware: none.
# Tested with QEMU's e1000 and e1000e, under vfio-pci with an IOMMU (make drills-pci).
driver: pci
cards: net_e1000_em

# 32 to 4096, in steps of 8.
rx_descriptors: 512
tx_descriptors: 512
mbufs: 4096

# The driver does not spread flows: a second worker's queue would stay empty.
queues: 1

checksum_offload: true
verify_checksums: true
external_tx: false
