# Added to compose.yaml, this gives all keys one leader, and opens a Sentinel port on each node
# (doc/start/CONTAINERS.md). Data cannot change its writers, so the project has a name and volumes of its own.
name: slipring-sentinel

x-settings: &settings
  SLIPRING_WRITERS: one
  SLIPRING_RESP__CLUSTER: sentinel

services:
  n1: {environment: *settings, ports: ["127.0.0.1:26379:26379"]}
  n2: {environment: *settings, ports: ["127.0.0.1:26380:26380"]}
  n3: {environment: *settings, ports: ["127.0.0.1:26381:26381"]}
  n4: {environment: *settings, ports: ["127.0.0.1:26382:26382"]}
  n5: {environment: *settings, ports: ["127.0.0.1:26383:26383"]}
