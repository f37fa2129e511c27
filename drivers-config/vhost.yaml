# vhost: this node is the switch's side of a vhost-user socket.
#
# A virtual machine's virtio card, or a generator with virtio_user, connects to
# the socket. `interfaces` lists the paths; the node makes them. Robust when the
# other side leaves and comes back. Cheapest software transport: the CPU cost of
# the data path is measured on it. The driver cannot wake a sleeping worker, which
# therefore looks again after 50 us, and up to every 1 ms the longer nothing comes
# (measured: an idle node takes 3 % of a core).
driver: net_vhost
arguments: iface={interface},queues=1

rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

checksum_offload: false
verify_checksums: true

# The driver copies frames into the guest's memory, large values directly from the cache.
external_tx: true

# TCP frames of up to 64 KiB in both directions, if the guest negotiates them.
segmentation_offload: true
receive_offload: true
