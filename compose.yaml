# Lets `docker compose up -d` find the development cluster from the top of the checkout (doc/start/CONTAINERS.md).
name: slipring
include:
  - scripts/container/compose.yaml
