# One node with the security plugin, which then needs TLS.
services:
  search:
    image: straybit-store:opensearch2
    environment:
      - discovery.type=single-node
      - OPENSEARCH_INITIAL_ADMIN_PASSWORD=tulip-7Hq2
    volumes: ["data:/usr/share/opensearch/data"]
    dns: 127.0.0.1

volumes: {data: {}}

networks:
  default: {internal: true}
