x-node: &node
  image: python:3.12-slim
  volumes: ["./node.py:/node.py:ro"]
  dns: 127.0.0.1
  init: true

services:
  primary: {<<: *node, command: python3 -S -u /node.py replica}
  replica: {<<: *node, command: python3 -S -u /node.py}

networks:
  default: {internal: true}

x-straybit:
  copy: false
  groups:
    nodes: [primary, replica]
  checks:
    crc: bad checksum
  healthy: {nodes: test -e /tmp/pairs}
  write: {primary: echo $$ID $$ID >>/tmp/pairs}
  read: {nodes: "cut -d ' ' -f 2 /tmp/pairs; cat /tmp/old-rows"}
  keeps_data_for: 1h
