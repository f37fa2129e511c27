# A development cluster of five nodes that keeps three copies of each key (doc/start/CONTAINERS.md).
# `docker compose down` keeps the data in the nodes' volumes, and `down -v` deletes it.
# Its token is public and its cache ports have no password, so all ports are published on 127.0.0.1 only.
name: slipring

x-container: &container
  image: slipring:latest
  pull_policy: never
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  depends_on:
    setup: {condition: service_completed_successfully}
  # Enough for a handover that times out (20 s), and for the open connections after it (8 s).
  stop_grace_period: 30s

x-settings: &settings
  SLIPRING_MEMORY: 128M
  SLIPRING_PERSISTENCE__MODE: batch
  SLIPRING_SOCKETS__BIND: 0.0.0.0
  SLIPRING_SOCKETS__INSECURE: "true"
  SLIPRING_CONTROL__LISTEN: 0.0.0.0:7480
  SLIPRING_CONTROL__INSECURE: "true"
  SLIPRING_CONTROL__TOKENS_FILE: /etc/slipring/secrets/tokens
  SLIPRING_CLUSTER__ENABLED: "true"
  SLIPRING_CLUSTER__KEY_FILE: /etc/slipring/secrets/cluster.key
  SLIPRING_CLUSTER__SEED_NODES: n1,n2,n3,n4,n5
  SLIPRING_CLUSTER__REPLICATION_FACTOR: "3"
  # With WRITERS=one, one node leads all keys, and clients need no hash tags. A change needs `down -v` first.
  SLIPRING_WRITERS: ${WRITERS-all}
  # The nodes share the cores of one machine, so their heartbeats can be late.
  SLIPRING_CLUSTER__LEASE_TIME: 200ms
  # Cluster-aware Redis clients connect to this host and to the port that a node listens on. So each node has Redis
  # ports of its own, which are published unchanged. With CLIENT_HOST empty, clients get the names n1 to n5.
  SLIPRING_CLUSTER__CLIENT_HOST: ${CLIENT_HOST-127.0.0.1}

services:
  # Builds the image, writes the cluster key and the tokens, and exits.
  setup:
    <<: *container
    build:
      context: ../..
      dockerfile: scripts/container/Dockerfile
    network_mode: none
    healthcheck: {disable: true}
    volumes: ["secrets:/etc/slipring/secrets"]
    command:
      - sh
      - -ec
      - |
        cd /etc/slipring/secrets
        umask 077
        [ -s cluster.key ] || od -An -N32 -tx1 /dev/urandom | tr -d ' \n' >cluster.key
        [ -s tokens ] || printf 'dev admin dev-token\nreader read dev-reader-token\n' >tokens

  n1:
    <<: *node
    hostname: n1
    environment:
      <<: *settings
      SLIPRING_NODE_ID: n1
      SLIPRING_CLUSTER__GOSSIP_ADDR: n1
      SLIPRING_RESP__PORT: "6379"
    volumes: ["n1:/var/lib/slipring", "secrets:/etc/slipring/secrets:ro"]
    ports:
      - 127.0.0.1:8081:7480
      - 127.0.0.1:9081:7480
      - 127.0.0.1:6379:6379
      - 127.0.0.1:7379:7379
      - 127.0.0.1:11211:11211

  n2:
    <<: *node
    hostname: n2
    environment:
      <<: *settings
      SLIPRING_NODE_ID: n2
      SLIPRING_CLUSTER__GOSSIP_ADDR: n2
      SLIPRING_RESP__PORT: "6380"
    volumes: ["n2:/var/lib/slipring", "secrets:/etc/slipring/secrets:ro"]
    ports:
      - 127.0.0.1:8082:7480
      - 127.0.0.1:9082:7480
      - 127.0.0.1:6380:6380
      - 127.0.0.1:7380:7380
      - 127.0.0.1:11212:11211

  n3:
    <<: *node
    hostname: n3
    environment:
      <<: *settings
      SLIPRING_NODE_ID: n3
      SLIPRING_CLUSTER__GOSSIP_ADDR: n3
      SLIPRING_RESP__PORT: "6381"
    volumes: ["n3:/var/lib/slipring", "secrets:/etc/slipring/secrets:ro"]
    ports:
      - 127.0.0.1:8083:7480
      - 127.0.0.1:9083:7480
      - 127.0.0.1:6381:6381
      - 127.0.0.1:7381:7381
      - 127.0.0.1:11213:11211

  n4:
    <<: *node
    hostname: n4
    environment:
      <<: *settings
      SLIPRING_NODE_ID: n4
      SLIPRING_CLUSTER__GOSSIP_ADDR: n4
      SLIPRING_RESP__PORT: "6382"
    volumes: ["n4:/var/lib/slipring", "secrets:/etc/slipring/secrets:ro"]
    ports:
      - 127.0.0.1:8084:7480
      - 127.0.0.1:9084:7480
      - 127.0.0.1:6382:6382
      - 127.0.0.1:7382:7382
      - 127.0.0.1:11214:11211

  n5:
    <<: *node
    hostname: n5
    environment:
      <<: *settings
      SLIPRING_NODE_ID: n5
      SLIPRING_CLUSTER__GOSSIP_ADDR: n5
      SLIPRING_RESP__PORT: "6383"
    volumes: ["n5:/var/lib/slipring", "secrets:/etc/slipring/secrets:ro"]
    ports:
      - 127.0.0.1:8085:7480
      - 127.0.0.1:9085:7480
      - 127.0.0.1:6383:6383
      - 127.0.0.1:7383:7383
      - 127.0.0.1:11215:11211

volumes:
  secrets:
  n1:
  n2:
  n3:
  n4:
  n5:
