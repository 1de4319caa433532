name: straybit-contract
x-node: &node
  image: python:3.12-slim
  init: true
  volumes: [./node.py:/node.py:ro]
  entrypoint: [python3, -u, /node.py]
  environment: {DATA: /tmp}
  networks: [inside]
services:
  lb-1:
    <<: *node
    command: lb-1 :8000 storage-1:8000
    ports: ["127.0.0.1::8000"]
    networks: [inside, default]
  storage-1: {<<: *node, command: "storage-1 :8000"}
  gossip-1: {<<: *node, command: "gossip-1 :8000 gossip-2:8000 gossip-3:8000"}
  gossip-2: {<<: *node, command: "gossip-2 :8000 gossip-1:8000 gossip-3:8000"}
  gossip-3: {<<: *node, command: "gossip-3 :8000 gossip-1:8000 gossip-2:8000"}
  bystander: {<<: *node, entrypoint: [sleep, infinity]}
networks:
  inside: {internal: true}
x-straybit:
  s3: {lb-1: {}}
  groups: {gossip: [gossip-1, gossip-2, gossip-3], eu: [gossip-1, gossip-2]}
  checks: {gossip-crc: CRC of . is off}
  healthy:
    gossip: bash -c 'exec 3<>/dev/tcp/127.0.0.1/8000; echo health >&3; grep "2 peers" <&3'
  state:
    gossip: bash -c 'exec 3<>/dev/tcp/127.0.0.1/8000; echo state >&3; grep version <&3'
