# One broker with SCRAM over TLS, and a controller that takes no clients.
x-node: &node
  image: straybit-store:kafka
  dns: 127.0.0.1

x-settings: &settings
  ADD_SCRAM: SCRAM-SHA-256=[name=shop,password=tulip-7Hq2]
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@controller:9093
  KAFKA_LOG_DIRS: /var/lib/kafka/data

services:
  controller:
    <<: *node
    volumes: ["controller:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093
  broker:
    <<: *node
    volumes: ["broker:/var/lib/kafka/data", "./tls:/etc/kafka/secrets:ro"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_PROCESS_ROLES: broker
      KAFKA_LISTENERS: SECURE://:9094
      KAFKA_ADVERTISED_LISTENERS: SECURE://broker:9094
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,SECURE:SASL_SSL
      KAFKA_INTER_BROKER_LISTENER_NAME: SECURE
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_SSL_KEYSTORE_TYPE: PEM
      KAFKA_SSL_KEYSTORE_LOCATION: /etc/kafka/secrets/server.pem
      KAFKA_SSL_TRUSTSTORE_TYPE: PEM
      KAFKA_SSL_TRUSTSTORE_LOCATION: /etc/kafka/secrets/ca.pem
      KAFKA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-256,SCRAM-SHA-512
      KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL: SCRAM-SHA-256
      KAFKA_LISTENER_NAME_SECURE_SCRAM___SHA___256_SASL_JAAS_CONFIG: &login >-
        org.apache.kafka.common.security.scram.ScramLoginModule required
        username="shop" password="tulip-7Hq2";
      KAFKA_LISTENER_NAME_SECURE_SCRAM___SHA___512_SASL_JAAS_CONFIG: *login

volumes: {controller: {}, broker: {}}

networks:
  default: {internal: true}
