# Configuration of a witness: slipringd --witness --config /etc/slipring/witness.yaml
# A witness votes but holds no keys. It lets a cluster of two nodes keep two copies of each key.

# An address of this machine, with its prefix length. Run the witness on a different machine from the nodes.
ipv4: 192.0.2.9/24

# The witness's name, unique in the cluster.
node_id: w1

# Needed if the nodes have this setting.
#writers: one

# Give it the nodes' name, key, seeds, gossip_interval and dead_delay.
cluster:
  witness: true
  name: slipring
  key_file: /etc/slipring/cluster.key
  seed_nodes: [n1@192.0.2.10, n2@192.0.2.11, w1@192.0.2.9]
