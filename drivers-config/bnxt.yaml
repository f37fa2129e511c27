# Broadcom NetXtreme-C and NetXtreme-E (BCM573xx to BCM575xx, 10 to 200 Gbit/s), and their virtual functions.
#
# Bind: slipring nic use DEV --yes (binds to vfio-pci in place of the kernel's `bnxt_en`).
# Firmware: on the card; nothing to install. Old versions offer fewer queues than the card has.
# Checked against the driver's source (DPDK 22.11), not run on the card.
driver: pci
cards: net_bnxt

# RX: 16 to 8192. TX: 16 to 4096. The driver rounds to powers of two.
rx_descriptors: 2048
tx_descriptors: 1024
mbufs: 8192

queues: 16

checksum_offload: true
verify_checksums: true
external_tx: false
