# Configuration of slipringd; slipring.yaml(5) describes every key.
# Check changes with: slipringd --check-config

# Without the next two settings the node serves this machine only, through the
# kernel's sockets. With them it takes a network card and bypasses the kernel.

# The address this node answers on. It must not be an address of this machine:
# the node has a network stack of its own.
#ipv4: 192.0.2.10/24

# The interface that the node uses exclusively while it runs.
#interfaces: [eth1]

# A node that other machines reach needs a secret, such as resp.password_file,
# which also closes the ports that have none. On a network that you trust, this
# serves everyone instead.
#sockets.insecure: true

# A second port in the same network, which takes over when the link is lost.
#spare_interface: eth2

# Names the node in logs and its control socket. The default is n1, or n2 with
# --port-offset 1, and so on.
#node_id: n1

# Each worker takes a queue of the interface, a CPU, and a share of the memory.
workers: 1

# Memory for items, without packet buffers: a size, or a share of the RAM (50%).
memory: 256M

# In a cluster, this gives all keys one leader, so that transactions and scripts
# need no hash tags. Choose it before the cluster's first start.
#writers: one

# Redis clients see a standalone server. In a cluster without the setting above,
# change this to forward, so that cluster-aware clients can connect too.
# With sentinel, the node also answers as Redis Sentinel on port 26379.
resp:
  cluster: off
