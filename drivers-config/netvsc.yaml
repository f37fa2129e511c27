# The network device of Hyper-V and Azure. It is on the VMBus and has a UUID instead of a PCI address:
#   basename $(readlink /sys/class/net/eth1/device)
#
# Bind: slipring nic use DEV --yes (uio_hv_generic). The host receives physical addresses, so huge pages are needed.
# With accelerated networking most frames arrive on a second card, an NVIDIA one on the PCI bus with the same MAC
# address (`ip link`). Copy this file under another name and give DPDK that card's address:
#   eal: -a 1234:00:02.0
# Firmware: none.
# Checked against the driver's source (DPDK 22.11), not run on Azure.
driver: pci
cards: net_netvsc

# TX: at most 4096.
rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

# The host decides the number of queues.
queues: 16

checksum_offload: true
verify_checksums: true
external_tx: false
