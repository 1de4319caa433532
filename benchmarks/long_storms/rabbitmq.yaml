# Three RabbitMQ nodes, with a quorum queue on all of them.
x-straybit-for: ../../tests/stores/rabbitmq/rabbitmq.yaml
x-straybit:
  stores:
    rabbitmq:
      kind: rabbitmq
      nodes: [rabbit-1, rabbit-2, rabbit-3]
      user: $$RABBITMQ_DEFAULT_USER
      password: $$RABBITMQ_DEFAULT_PASS
