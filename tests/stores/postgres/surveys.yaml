# Servers for tests/stores/surveys.py.
services:
  weak:
    image: straybit-store:postgres
    command: postgres -c fsync=off -c synchronous_commit=off -c max_slot_wal_keep_size=64MB
    environment: {POSTGRES_PASSWORD: tulip-7Hq2, POSTGRES_INITDB_ARGS: --no-data-checksums}
    dns: 127.0.0.1
  safe:
    image: straybit-store:patroni
    command: sh -c 'install -m 600 /tls/server.pem /tmp && exec patroni /patroni.yml'
    configs: [{source: patroni, target: /patroni.yml}]
    volumes: ["./tls:/tls:ro"]
    dns: 127.0.0.1
  etcd:
    image: straybit-store:etcd
    command: >-
      etcd --data-dir /tmp/data --listen-client-urls http://0.0.0.0:2379
      --advertise-client-urls http://etcd:2379
    dns: 127.0.0.1

configs:
  patroni:
    content: |
      scope: shop
      name: safe
      etcd3: {hosts: "etcd:2379"}
      restapi: {listen: "0.0.0.0:8008", connect_address: "safe:8008"}
      bootstrap: {dcs: {synchronous_mode: true}}
      postgresql:
        listen: 0.0.0.0:5432
        connect_address: safe:5432
        data_dir: /home/postgres/data
        pg_hba: [host all all all trust, host replication all all trust]
        authentication: {superuser: {username: postgres}, replication: {username: replicator}}
        parameters: {ssl: "on", ssl_cert_file: /tmp/server.pem, ssl_key_file: /tmp/server.pem}

networks:
  default: {internal: true}

x-surveys:
  weak: {password: tulip-7Hq2}
  safe: {patroni_port: 8008}
