# A source, and a replica that root could write to.
x-node: &node
  image: straybit-store:mysql
  environment: {MYSQL_ROOT_PASSWORD: tulip-7Hq2}
  healthcheck: {test: mysqladmin --host 127.0.0.1 ping, interval: 2s, start_period: 2m}
  dns: 127.0.0.1

services:
  source:
    <<: *node
    command: --server-id=1
    configs: [{source: source, target: /docker-entrypoint-initdb.d/source.sql}]
    volumes: ["source:/var/lib/mysql"]
  replica:
    <<: *node
    command: --server-id=2 --relay-log=relay
    configs: [{source: replica, target: /docker-entrypoint-initdb.d/replica.sql}]
    volumes: ["replica:/var/lib/mysql"]
    depends_on: {source: {condition: service_healthy}}

configs:
  source:
    content: |
      CREATE USER replicator IDENTIFIED BY 'poppy-3Kd8';
      GRANT REPLICATION SLAVE ON *.* TO replicator;
  replica:
    content: |
      CHANGE REPLICATION SOURCE TO SOURCE_HOST='source', SOURCE_USER='replicator',
          SOURCE_PASSWORD='poppy-3Kd8', SOURCE_AUTO_POSITION=1, GET_SOURCE_PUBLIC_KEY=1;

volumes: {source: {}, replica: {}}

networks:
  default: {internal: true}
