# Three Kafka brokers. A message counts once the replicas in sync have it on their disks.
x-straybit-for: ../../tests/stores/kafka/kafka.yaml
x-straybit:
  stores:
    kafka: {kind: kafka, nodes: [a, b, c], port: 19092, flush_messages: 1}
