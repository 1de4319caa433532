# Servers for tests/stores/surveys.py.
services:
  weak:
    image: straybit-store:opensearch
    environment:
      [discovery.type=single-node, DISABLE_INSTALL_DEMO_CONFIG=true, DISABLE_SECURITY_PLUGIN=true]
    dns: 127.0.0.1
  safe:
    image: straybit-store:opensearch2
    environment: [discovery.type=single-node, OPENSEARCH_INITIAL_ADMIN_PASSWORD=tulip-7Hq2]
    dns: 127.0.0.1

networks:
  default: {internal: true}

x-surveys:
  weak: {translog_durability: async, replicas: 0}
  safe: {translog_durability: request, replicas: 1, tls: true, password: tulip-7Hq2}
