# Amazon's Elastic Network Adapter (ENA): the second interface of an EC2 instance.
#
# Bind: slipring nic use DEV --yes. Only *.metal instances have an IOMMU; the others need igb_uio (README.md, "Without
# an IOMMU"), loaded with wc_activate=1. The driver writes frame headers directly into the card (LLQ), which is fast
# only with write combining.
# Firmware: none.
# Checked against the driver's source (DPDK 22.11), not run on the card.
driver: pci
cards: net_ena

# Powers of two from 128 up. Larger values are reduced to the card's maximum.
rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

# The instance type decides how many queues an interface has.
queues: 16

checksum_offload: true
verify_checksums: true
external_tx: false
