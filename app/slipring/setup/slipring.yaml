# Node @NODE_ID@ of a production cluster. slipring.yaml(5) describes every setting.
# This file and those beside it belong in /etc/slipring on @HOST@.

node_id: @NODE_ID@

# The node uses the kernel's sockets. For a network card, replace the next two lines with those that
# `slipring nic use DEVICE` prints. The name @HOST@ must then lead to the card's address.
sockets:
  bind: [0.0.0.0]

# Each worker needs a CPU. Leave one more CPU for replication.
workers: 2

# Buffers and long commands need memory too. Give all nodes the same amount.
memory: 50%

# A full node evicts only keys with an expiry, so cached values go and the jobs of a queue stay. With none, locks stay
# too, and a full node refuses writes instead. Choose none for a cluster that has only queues.
eviction: volatile

# One node leads all keys, so transactions and scripts need no hash tags, and clients may connect to any node. Keep
# this line with a card too: the default of a card or a cluster is all. Writes and keys then scale with workers and
# nodes, but the keys of a transaction need one hash tag. The setting cannot change after the cluster's first start.
writers: one

# A write is on the replicas before it is acknowledged, and on their disks soon after. With always, it also survives
# a power loss of all nodes at once. /var/lib/slipring needs 3.5 times `memory`.
persistence:
  mode: batch

cluster:
  enabled: true
  replication_factor: 3
  seed_nodes: [@SEEDS@]
  gossip_addr: "@HOST@"
  key_file: /etc/slipring/cluster.key
  # With more than three nodes, name each node's zone, so that the copies of a key are in different zones.
  #rack: zone-a

# Every client must log in. Redis and memcached clients use TLS, on their usual ports.
auth:
  required: true
  users_file: /etc/slipring/users.acl
tls:
  cert: /etc/slipring/node.pem
  key: /etc/slipring/node.key
  only: true
resp:
  tls_port: 6379
memcached:
  tls_port: 11211

# The library and `slipring` encrypt their frames with one of these keys.
native:
  shared_key_file: /etc/slipring/native.key
  user_keys_file: /etc/slipring/native-users.keys
  require_sealed: true

# Metrics, the live page, and `slipring` from other machines.
control:
  listen: 0.0.0.0:7480
  host_names: [@NAMES@]
  tokens_file: /etc/slipring/tokens
  tls_cert: /etc/slipring/node.pem
  tls_key: /etc/slipring/node.key
