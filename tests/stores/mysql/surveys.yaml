# Servers for tests/stores/surveys.py.
services:
  unwritten:
    image: straybit-store:mariadb
    command: --innodb-flush-log-at-trx-commit=0
    environment: {MARIADB_ROOT_PASSWORD: tulip-7Hq2}
    dns: 127.0.0.1
  unsynced:
    image: straybit-store:mariadb
    command: --innodb-flush-log-at-trx-commit=2 --skip-slave-start --init-file=/follow.sql
    configs: [{source: follow, target: /follow.sql}]
    environment: {MARIADB_ROOT_PASSWORD: tulip-7Hq2}
    dns: 127.0.0.1

configs:
  follow:
    content: |
      CHANGE MASTER TO master_host='unwritten', master_ssl=0, master_ssl_verify_server_cert=0;

networks:
  default: {internal: true}

x-surveys:
  unwritten: {password: tulip-7Hq2}
  unsynced: {password: tulip-7Hq2}
