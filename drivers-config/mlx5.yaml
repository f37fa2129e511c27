# NVIDIA (Mellanox) ConnectX-4 to ConnectX-7 and BlueField.
#
# The kernel's driver stays bound: `ip link` still shows the interface, and slipring.yaml names the card's PCI address.
# While the node runs it receives all frames of the port, including those for the kernel, so use a port that the machine
# does not need.
# Needed: the modules ib_uverbs and mlx5_ib, and the package ibverbs-providers.
# Firmware: on the card; nothing to install.
# Checked against the driver's source (DPDK 22.11), not run on the card.
driver: pci
cards: mlx5_eth

# Powers of two.
rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

queues: 16

checksum_offload: true
verify_checksums: true

# The card reads only registered memory. The cache's memory is not registered, so large values are copied.
external_tx: false
