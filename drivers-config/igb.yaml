# Intel's gigabit server cards (82575, 82576, 82580, I350, I210, I211) and I225, I226 (2.5 Gbit/s).
#
# Bind: slipring nic use DEV --yes (binds to vfio-pci in place of the kernel's `igb` or `igc`).
# Firmware: none.
# Checked against the drivers' source (DPDK 22.11), not run on the card.
driver: pci
cards: net_e1000_igb net_e1000_igb_vf net_igc

# 32 to 4096, in steps of 8. At 1 Gbit/s, 512 frames of 64 bytes arrive in a third of a millisecond.
rx_descriptors: 512
tx_descriptors: 512
mbufs: 4096

# 82576 has 16; 82580, I350 and I354 have 8; 82575, I210, I225 and I226 have 4; I211 has 2.
queues: 16

checksum_offload: true
verify_checksums: true
external_tx: false
