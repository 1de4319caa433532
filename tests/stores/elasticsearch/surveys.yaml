# Servers for tests/stores/surveys.py.
services:
  search:
    image: straybit-store:elasticsearch
    environment: [discovery.type=single-node, xpack.security.enabled=false]
    dns: 127.0.0.1

networks:
  default: {internal: true}

x-surveys:
  weak: {nodes: search, translog_durability: async, replicas: 0}
  safe: {nodes: search, translog_durability: request, replicas: 1}
