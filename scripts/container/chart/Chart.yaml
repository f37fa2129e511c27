apiVersion: v2
name: slipring
description: A replicated in-memory cache for Redis and memcached clients
type: application
version: 0.4.0
appVersion: 0.4.0
