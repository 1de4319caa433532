# One node of RabbitMQ with all its defaults, as most applications have it.
services:
  rabbit:
    image: straybit-store:rabbitmq
    dns: 127.0.0.1

networks:
  default: {internal: true}
