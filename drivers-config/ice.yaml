# Intel E810 and E82x (25 to 100 Gbit/s).
#
# Bind: slipring nic use DEV --yes (binds to vfio-pci in place of the kernel's `ice`).
# Firmware: DPDK loads the card's DDP package from /lib/firmware/updates/intel/ice/ddp/ice.pkg, else
# /lib/firmware/intel/ice/ddp/ice.pkg. Debian has it in firmware-misc-nonfree (component non-free-firmware).
# Without that file the driver refuses the card: it cannot spread flows over queues then.
# Checked against the driver's source (DPDK 22.11), not run on the card.
driver: pci
cards: net_ice

# 64 to 4096, in steps of 32. At 100 Gbit/s about 1500 frames of 800 bytes arrive while a worker pauses for 100 us.
rx_descriptors: 2048
tx_descriptors: 1024
mbufs: 8192

# The card has more (64 or more per port); slipringd has at most 16 workers.
queues: 16

checksum_offload: true
verify_checksums: true
external_tx: false
