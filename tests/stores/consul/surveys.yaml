# Servers for tests/stores/surveys.py.
services:
  tls:
    image: straybit-store:consul
    command: agent -server -bootstrap -client 0.0.0.0
    environment:
      CHECKPOINT_DISABLE: "1"
      CONSUL_LOCAL_CONFIG: >-
        {"verify_outgoing": true, "ca_file": "/tls/ca.pem",
        "cert_file": "/tls/server.pem", "key_file": "/tls/server.pem"}
    volumes: ["./tls:/tls:ro"]
    dns: 127.0.0.1

networks:
  default: {internal: true}

x-surveys:
  tls: {}
