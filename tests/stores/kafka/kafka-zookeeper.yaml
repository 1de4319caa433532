# Kafka 3 with ZooKeeper. The listener for clients has SASL PLAIN, and advertises localhost.
x-node: &node
  image: straybit-store:kafka3
  dns: 127.0.0.1

x-settings: &settings
  KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:SASL_PLAINTEXT,PEERS:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: PEERS
  KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
  KAFKA_LISTENER_NAME_HOST_PLAIN_SASL_JAAS_CONFIG: >-
    org.apache.kafka.common.security.plain.PlainLoginModule required user_shop="tulip-7Hq2";
  KAFKA_LOG_DIRS: /var/lib/kafka/data

services:
  zookeeper:
    <<: *node
    volumes: ["zookeeper:/var/lib/kafka/data"]
    command: kafka-run-class org.apache.zookeeper.server.ZooKeeperServerMain 2181 /var/lib/kafka/data
    environment: {KAFKA_OPTS: -Dzookeeper.admin.enableServer=false}
  a:
    <<: *node
    volumes: ["data-a:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_LISTENERS: HOST://:29091,PEERS://:9092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:29091,PEERS://a:9092
  b:
    <<: *node
    volumes: ["data-b:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_LISTENERS: HOST://:29092,PEERS://:9092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:29092,PEERS://b:9092
  c:
    <<: *node
    volumes: ["data-c:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_LISTENERS: HOST://:29093,PEERS://:9092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:29093,PEERS://c:9092

volumes: {zookeeper: {}, data-a: {}, data-b: {}, data-c: {}}

networks:
  default: {internal: true}
