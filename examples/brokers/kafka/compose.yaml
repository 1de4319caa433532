# Three brokers for the scripts. They meet on `peers`, and clients use the published ports.
x-node: &node
  image: ${KAFKA_IMAGE:-straybit-store:kafka}
  dns: 127.0.0.1

x-settings: &settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: HOST://:9092,CONTROLLER://:9093,PEERS://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTROLLER:PLAINTEXT,PEERS:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: PEERS
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@peer-1:9093,2@peer-2:9093,3@peer-3:9093
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_LOG_DIRS: /var/lib/kafka/data

services:
  kafka-1:
    <<: *node
    ports: ["127.0.0.1:29091:9092"]
    networks: {default: {}, peers: {aliases: [peer-1]}}
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: HOST://127.0.0.1:29091,PEERS://peer-1:9094
  kafka-2:
    <<: *node
    ports: ["127.0.0.1:29092:9092"]
    networks: {default: {}, peers: {aliases: [peer-2]}}
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: HOST://127.0.0.1:29092,PEERS://peer-2:9094
  kafka-3:
    <<: *node
    ports: ["127.0.0.1:29093:9092"]
    networks: {default: {}, peers: {aliases: [peer-3]}}
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: HOST://127.0.0.1:29093,PEERS://peer-3:9094

networks:
  peers: {internal: true}
