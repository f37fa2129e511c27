# Intel 82599, X520, X540, X550 and their virtual functions (10 Gbit/s).
#
# Bind: slipring nic use DEV --yes (binds to vfio-pci in place of the kernel's `ixgbe`).
# The card rounds the size of a packet buffer down to whole KiB. Ours have 2 KiB, enough for a tagged frame of MTU 1500.
# Firmware: none.
# Checked against the driver's source (DPDK 22.11), not run on the card.
driver: pci
cards: net_ixgbe net_ixgbe_vf

# 64 to 4096, in steps of 8; the driver's faster receive path needs a power of two.
rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

# The card spreads flows over 16 queues. With virtual functions enabled, it and each function have 1, 2 or 4.
queues: 16

checksum_offload: true
verify_checksums: true
external_tx: false
