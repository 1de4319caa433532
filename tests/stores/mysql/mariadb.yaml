# A source, and a replica that root could write to.
x-node: &node
  image: straybit-store:mariadb
  environment: &logins
    MARIADB_ROOT_PASSWORD: tulip-7Hq2
    MARIADB_REPLICATION_USER: replicator
    MARIADB_REPLICATION_PASSWORD: poppy-3Kd8
  dns: 127.0.0.1

services:
  source:
    <<: *node
    command: --server-id=1 --log-basename=shop --log-bin
    volumes: ["source:/var/lib/mysql"]
  replica:
    <<: *node
    command: --server-id=2 --log-basename=shop
    environment: {<<: *logins, MARIADB_MASTER_HOST: source}
    volumes: ["replica:/var/lib/mysql"]

volumes: {source: {}, replica: {}}

networks:
  default: {internal: true}
