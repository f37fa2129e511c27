# AF_XDP on any kernel interface; the default, also in the lab (veth).
#
# The kernel's driver keeps the card and hands frames over in a shared ring, so
# nothing is bound or unloaded, and killing the daemon returns the interface.
# Each worker needs an interface, or a queue of one: a multi-queue veth or card
# listed once gives queue i to worker i. Largest MTU 3506 on veth.
#
# On veth the sender's side must compute checksums itself:
#   ethtool -K PEER tx off
# else frames from the kernel arrive with only a pseudo-header sum in them and
# are dropped as udp_checksum.
driver: net_af_xdp

# busy_budget=0: an empty poll stays in user space instead of costing a system
# call each (measured: 90 million polls/s against 3 million).
arguments: iface={interface},start_queue={queue},busy_budget=0

# The rings of the AF_XDP socket. The fill ring has 2048 entries regardless of
# these values, and each takes a packet buffer: mbufs must be well above that.
rx_descriptors: 2048
tx_descriptors: 2048
mbufs: 8192

# veth and AF_XDP offer no checksum offload.
checksum_offload: false
verify_checksums: true

# The driver silently sends external buffers without their bytes.
external_tx: false

# Where AF_XDP copies frames anyway (veth, and drivers without zero copy), TCP hands
# the kernel up to 64 KiB at a time through a packet socket. Not with a VLAN tag.
segmentation_offload: true
