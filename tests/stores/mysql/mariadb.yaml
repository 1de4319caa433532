# A source, and a replica that root could write to.
x-node: &node
  image: straybit-store:mariadb
  entrypoint: sh /start.sh
  environment: {MARIADB_ROOT_PASSWORD: tulip-7Hq2}
  configs: [{source: start, target: /start.sh}]
  dns: 127.0.0.1

services:
  source: {<<: *node, command: --server-id=1 --log-bin=log --sync-binlog=1}
  replica:
    <<: *node
    command: --server-id=2 --relay-log=relay
    environment: {SOURCE: source}

configs:
  start:
    content: |
      if [ ! -e /data/mysql ]; then
          mariadb-install-db --user=mysql --datadir=/data --skip-test-db >/dev/null
          {
              echo "set sql_log_bin = 0;"
              echo "create user root@'%' identified by 'tulip-7Hq2';"
              echo "grant all on *.* to root@'%';"
              [ -z "$$SOURCE" ] || echo "change master to master_host = '$$SOURCE', master_user = 'root', master_password = 'tulip-7Hq2', master_connect_retry = 1, master_use_gtid = slave_pos;"
              [ -z "$$SOURCE" ] || echo "start slave;"
          } >/tmp/first.sql
          set -- "$$@" --init-file=/tmp/first.sql
      fi
      exec mariadbd --user=mysql --datadir=/data --skip-name-resolve --innodb-log-file-size=16M "$$@"

networks:
  default: {internal: true}
