# AF_PACKET with memory-mapped rings: for kernels without AF_XDP.
#
# Works wherever tcpdump does, at about three quarters of AF_XDP's rate. The
# kernel still sees the same frames and may answer them itself: give the
# interface no address. Each worker needs its own interface.
#
# On veth, besides `ethtool -K PEER tx off`, segmentation must be off too, or
# frames of up to 64 KiB arrive:  ethtool -K PEER tso off gso off
driver: net_af_packet

# Frames of 2048 bytes hold an MTU of 1500. qdisc_bypass sends past the
# kernel's queueing.
arguments: iface={interface},blocksz=65536,framesz=2048,framecnt=2048,qdisc_bypass=1

rx_descriptors: 1024
tx_descriptors: 1024
mbufs: 4096

checksum_offload: false
verify_checksums: true

# The driver copies frames into the kernel's ring, so it may as well take a large
# value's bytes from the cache: one copy less.
external_tx: true
