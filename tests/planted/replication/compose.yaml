x-node: &node
  image: python:3.12-slim
  command: python3 -S -u /node.py node-1 node-2 node-3
  volumes: ["./node.py:/node.py:ro"]
  dns: 127.0.0.1
  init: true

services:
  node-1: *node
  node-2: *node
  node-3: *node

networks:
  default: {internal: true}

x-straybit:
  copy: false
  groups:
    nodes: [node-1, node-2, node-3]
  healthy: {nodes: test -e /tmp/ids}
  write: {nodes: echo $$ID >>/tmp/inbox}
  read: {nodes: cat /tmp/ids}
