# Servers for tests/stores/surveys.py.
services:
  broker:
    image: straybit-store:kafka
    dns: 127.0.0.1

networks:
  default: {internal: true}

x-surveys:
  weak: {nodes: broker, acks: 1}
  safe: {nodes: broker, flush_messages: 1}
