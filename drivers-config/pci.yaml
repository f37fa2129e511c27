# Any PCI card that DPDK drives, by its address: interfaces: ["0000:03:00.0"]
#
# The kernel's driver must release the card first (`dpdk-devbind.py -b vfio-pci
# ADDRESS`, IOMMU on), so the card is lost to the kernel until it is bound back.
# One address for several workers gives each a queue; the card then spreads
# flows over them (RSS). An idle worker sleeps on the card's RX interrupt where the
# driver has one, else it looks for frames every 50 us to 1 ms; where latency
# counts, `idle: busy`.
driver: pci

rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

# Queues that one card may be asked for: no more workers may share an address.
queues: 16

# Used only where the card offers them.
checksum_offload: true
verify_checksums: true

# true: the card reads large values in place (vfio with an IOMMU). What that
# costs in memory, and which drivers were seen to do it right: README.md.
external_tx: false
