# A primary and two replicas, with a password and an append-only file.
x-node: &node
  image: redis:7-alpine
  working_dir: /data
  environment: {REDIS_PASSWORD: tulip-7Hq2}
  entrypoint: redis-server --appendonly yes --requirepass tulip-7Hq2 --masterauth tulip-7Hq2
  dns: 127.0.0.1

services:
  primary: *node
  replica-1: {<<: *node, command: --replicaof primary 6379}
  replica-2: {<<: *node, command: --replicaof primary 6379}

networks:
  default: {internal: true}
