# It has no `checks`, no `groups` and no `state`.
x-node: &node
  image: python:3.12-slim
  command: python3 /node.py
  environment: {CHECKED: "${CHECKED:-}"}
  configs: [{source: node, target: /node.py}]
  volumes: [/data]
  dns: 127.0.0.1
  init: true
services:
  node-1: {<<: *node, hostname: node-1}
  node-2: {<<: *node, hostname: node-2}
  node-3: {<<: *node, hostname: node-3}
configs:
  node: {file: node.py}
networks:
  default: {internal: true}
x-straybit:
  healthy: &ids {node-1: cat /tmp/ids, node-2: cat /tmp/ids, node-3: cat /tmp/ids}
  read: *ids
  write:
    node-3: echo $$ID >>/tmp/outbox
  traffic:
    node-1: bash -c 'echo $$0 b412bf58 >/dev/udp/node-2/7001' 19.99
