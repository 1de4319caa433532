# Three PostgreSQL servers under Patroni, with its default times. The password is only in its file.
x-node: &node
  image: straybit-store:patroni
  command: sh /start.sh
  configs: [{source: start, target: /start.sh}, {source: patroni, target: /patroni.yml}]
  depends_on: [etcd]
  dns: 127.0.0.1

services:
  pg-1: {<<: *node, hostname: pg-1, volumes: ["pg-1:/home/postgres"]}
  pg-2: {<<: *node, hostname: pg-2, volumes: ["pg-2:/home/postgres"]}
  pg-3: {<<: *node, hostname: pg-3, volumes: ["pg-3:/home/postgres"]}
  etcd:
    image: straybit-store:etcd
    command: >-
      etcd --data-dir /etcd-data --listen-client-urls http://0.0.0.0:2379
      --advertise-client-urls http://etcd:2379
    volumes: ["etcd:/etcd-data"]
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
      postgresql:
        listen: 0.0.0.0:5432
        data_dir: /home/postgres/data
        pg_hba: [local all all trust, host all all all md5, host replication all all md5]
        authentication:
          replication:
            username: replicator
            password: poppy-3Kd8
          superuser:
            username: postgres
            password: tulip-7Hq2

volumes: {pg-1: {}, pg-2: {}, pg-3: {}, etcd: {}}

networks:
  default: {internal: true}
