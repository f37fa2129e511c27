# A ring in memory instead of a card: what is sent comes back in.
#
# For tests of the daemon itself on machines without privileges or interfaces;
# nothing outside the process can reach the node. `interfaces` may be left out.
driver: net_ring

rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 4096

checksum_offload: false
verify_checksums: true
external_tx: false
