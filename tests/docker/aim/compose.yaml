x-python: &python {image: "python:3.12-slim", init: true, dns: 127.0.0.1}
services:
  node:
    <<: *python
    command: python3 /node.py
    volumes: ["./node.py:/node.py:ro"]
    deploy: {replicas: 2}
  client: {<<: *python, command: sleep infinity}
networks:
  default: {internal: true}
x-straybit:
  copy: false
  groups:
    peers: [node]
  checks:
    crc: bad checksum
    unknown: PATTERN
  healthy:
    peers: test -e /tmp/data
  write:
    peers: echo $$ID >>/tmp/outbox
  read:
    peers: cat /tmp/data
