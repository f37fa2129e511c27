# virtio_user: this node is the guest's side of a vhost-user socket.
#
# For running beside a software switch (Open vSwitch, VPP, testpmd) or a
# generator that owns the socket; `interfaces` lists socket paths. The switch
# must be up first. An idle worker sleeps on the RX interrupt (measured: 2 % of a
# core; the driver cannot tell whether a frame came before, so it looks every 1 ms).
driver: net_virtio_user
arguments: path={interface},queues=1,queue_size=1024

# The other side maps our memory through file descriptors; without one file per
# segment no frame gets across, and no error is reported.
eal: --single-file-segments

rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 8192

checksum_offload: false
verify_checksums: true

# Every buffer sent needs a file descriptor that the other side knows.
external_tx: false

# TCP frames of up to 64 KiB in both directions, if the switch negotiates them.
segmentation_offload: true
receive_offload: true
