# SR-IOV virtual functions of Intel's E810, X710 and XL710, as seen by a virtual machine.
#
# On the host, for function N of card PF (`trust on` lets it see all multicast, which IPv6's neighbour discovery needs):
#   ip link set PF vf N trust on
# In the virtual machine: slipring nic use DEV --yes (without an IOMMU: README.md).
# Checked against the driver's source (DPDK 22.11), not run on the card.
driver: pci
cards: net_iavf

# 64 to 4096, in steps of 32.
rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

# The host's driver decides how many queues a virtual function has.
queues: 16

checksum_offload: true
verify_checksums: true
external_tx: false
