# Intel X710, XL710, XXV710, X722 (10 to 40 Gbit/s).
#
# Bind: slipring nic use DEV --yes (binds to vfio-pci in place of the kernel's `i40e`).
# Firmware: on the card, updated with Intel's nvmupdate; nothing to install.
# Checked against the driver's source (DPDK 22.11), not run on the card.
driver: pci
cards: net_i40e

# 64 to 4096, in steps of 32.
rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

queues: 16

checksum_offload: true
verify_checksums: true
external_tx: false
