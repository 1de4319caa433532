# Servers for tests/stores/surveys.py.
services:
  tls:
    image: straybit-store:rabbitmq
    environment:
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: &tls -proto_dist inet_tls -ssl_dist_optfile /tls.config
      RABBITMQ_CTL_ERL_ARGS: *tls
    configs: [{source: tls, target: /tls.config}]
    volumes: ["./tls:/tls:ro"]
    dns: 127.0.0.1

configs:
  tls:
    content: |
      [{server, [{certfile, "/tls/server.pem"}]}, {client, [{verify, verify_none}]}].

networks:
  default: {internal: true}

x-surveys:
  tls: {queue_type: classic, persistent: false}
