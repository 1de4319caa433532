# RabbitMQ with only TLS. The login and the virtual host are in its configuration file.
services:
  rabbit:
    image: straybit-store:rabbitmq
    volumes: ["./tls:/tls:ro"]
    configs: [{source: server, target: /etc/rabbitmq/rabbitmq.conf}]
    dns: 127.0.0.1

configs:
  server:
    content: |
      default_user = shop
      default_pass = tulip-7Hq2
      default_vhost = orders
      listeners.tcp = none
      listeners.ssl.default = 5671
      ssl_options.cacertfile = /tls/ca.pem
      ssl_options.certfile = /tls/server.pem
      ssl_options.keyfile = /tls/server.pem

networks:
  default: {internal: true}
