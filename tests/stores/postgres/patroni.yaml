# Three PostgreSQL servers under Patroni, with its default times. The password is only in its file.
x-node: &node
  image: straybit-store:patroni
  user: postgres
  command: sh /start.sh
  configs: [{source: start, target: /start.sh}, {source: patroni, target: /patroni.yml}]
  depends_on: [etcd]
  dns: 127.0.0.1

services:
  pg-1: {<<: *node, hostname: pg-1}
  pg-2: {<<: *node, hostname: pg-2}
  pg-3: {<<: *node, hostname: pg-3}
  etcd:
    image: straybit-store:etcd
    command: >-
      etcd --data-dir /data/etcd --listen-client-urls http://0.0.0.0:2379
      --advertise-client-urls http://etcd:2379
    dns: 127.0.0.1

configs:
  start:
    content: |
      export PATRONI_NAME=$$(hostname)
      export PATRONI_RESTAPI_CONNECT_ADDRESS=$$PATRONI_NAME:8008
      export PATRONI_POSTGRESQL_CONNECT_ADDRESS=$$PATRONI_NAME:5432
      exec patroni /patroni.yml
  patroni:
    content: |
      scope: shop
      etcd3: {hosts: "etcd:2379"}
      restapi: {listen: "0.0.0.0:8008"}
      bootstrap:
        dcs:
          synchronous_mode: false
          postgresql: {use_pg_rewind: true}
        initdb: [data-checksums]
      postgresql:
        listen: 0.0.0.0:5432
        bin_dir: /usr/lib/postgresql/15/bin
        data_dir: /data/postgres
        pg_hba: [local all all trust, host all all all md5, host replication all all md5]
        authentication:
          replication:
            username: replicator
            password: poppy-3Kd8
          superuser:
            username: postgres
            password: tulip-7Hq2

networks:
  default: {internal: true}
