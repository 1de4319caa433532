# One node with a password, and without TLS.
services:
  search:
    image: straybit-store:elasticsearch
    environment:
      - discovery.type=single-node
      - xpack.security.enabled=true
      - ELASTIC_PASSWORD=tulip-7Hq2
    volumes: ["data:/usr/share/elasticsearch/data"]
    dns: 127.0.0.1

volumes: {data: {}}

networks:
  default: {internal: true}
