# Three brokers that are also the controllers. Only this network can resolve what they advertise.
x-node: &node
  image: straybit-store:kafka
  dns: 127.0.0.1

x-settings: &settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: CONTROLLER://:9093,PLAINTEXT://:19092
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@a:9093,2@b:9093,3@c:9093
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: 0
  KAFKA_LOG_DIRS: /var/lib/kafka/data

services:
  a:
    <<: *node
    volumes: ["data-a:/var/lib/kafka/data"]
    environment: {<<: *settings, KAFKA_NODE_ID: 1, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://a:19092"}
  b:
    <<: *node
    volumes: ["data-b:/var/lib/kafka/data"]
    environment: {<<: *settings, KAFKA_NODE_ID: 2, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://b:19092"}
  c:
    <<: *node
    volumes: ["data-c:/var/lib/kafka/data"]
    environment: {<<: *settings, KAFKA_NODE_ID: 3, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://c:19092"}

volumes: {data-a: {}, data-b: {}, data-c: {}}

networks:
  default: {internal: true}
