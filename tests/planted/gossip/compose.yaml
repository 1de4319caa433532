x-node: &node
  image: python:3.12-slim
  command: python3 -S -u /node.py gossip-1 gossip-2 gossip-3
  volumes: ["./node.py:/node.py:ro"]
  dns: 127.0.0.1
  init: true
  restart: on-failure

services:
  gossip-1: {<<: *node, hostname: gossip-1}
  gossip-2: {<<: *node, hostname: gossip-2}
  gossip-3: {<<: *node, hostname: gossip-3}

networks:
  default: {internal: true}

x-straybit:
  copy: false
  groups:
    gossip: [gossip-1, gossip-2, gossip-3]
  checks:
    gossip-crc: bad checksum
  healthy:
    gossip: bash -c 'read -r reply </dev/tcp/127.0.0.1/7001; echo "$$reply"; test "$$reply" = ok'
  state:
    gossip: bash -c 'cat </dev/tcp/127.0.0.1/7002'
  traffic:
    gossip-1: bash -c 'read -r reply </dev/tcp/127.0.0.1/7003'
