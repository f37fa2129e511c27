# Google's gVNIC: the second interface of a Compute Engine instance, created with nic-type=GVNIC.
#
# Its queues have one of two formats. DPDK 22.11 drives GQI, which older machine types have, and not DQO, which
# newer ones have (C3 and later): use DPDK 23.07 or later there (Debian 13), or `profile: af_xdp` with Linux 6.1.
# Bind: slipring nic use DEV --yes (without an IOMMU: README.md).
# The network's MTU must be 1500, and Google's default is 1460: native replies have up to 1480 bytes.
#   gcloud compute networks update NETWORK --mtu=1500
# Firmware: none.
# Checked against the driver's source (DPDK 22.11), not run on the card.
driver: pci
cards: net_gve

# The card ignores these values and uses its own, usually 1024.
rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

# At most half as many as the card has interrupts.
queues: 16

# The card computes UDP and TCP checksums but not IPv4's. A node uses offload only if all three are available.
checksum_offload: false
verify_checksums: true
external_tx: false
