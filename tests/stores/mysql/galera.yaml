# Three nodes of Galera. If all of them were killed, they find each other again by themselves.
# After a clean stop of all, the first one begins a new cluster.
x-node: &node
  image: straybit-store:mariadb
  entrypoint: sh /start.sh
  configs: [{source: start, target: /start.sh}]
  healthcheck:
    test: mariadb --execute "show status like 'wsrep_local_state_comment'" | grep Synced
    interval: 1s
    start_period: 2m
  dns: 127.0.0.1

services:
  galera-1: {<<: *node, environment: {IS_FIRST: "1"}}
  galera-2: {<<: *node, depends_on: {galera-1: {condition: service_healthy}}}
  galera-3: {<<: *node, depends_on: {galera-2: {condition: service_healthy}}}

configs:
  start:
    content: |
      set -- --user=mysql --datadir=/data --skip-name-resolve --innodb-log-file-size=16M \
          --innodb-flush-log-at-trx-commit=1 --binlog-format=row --wsrep-on \
          --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-provider-options=gcache.size=16M \
          --wsrep-cluster-address=gcomm://galera-1,galera-2,galera-3 --wsrep-node-address=$$(hostname -i)
      has_peer() { mariadb-admin --connect-timeout=1 -h galera-2 ping || mariadb-admin --connect-timeout=1 -h galera-3 ping; }
      if [ "$$IS_FIRST" ] && [ -e /data/grastate.dat ] && [ ! -e /data/gvwstate.dat ] && ! has_peer; then
          sed -i 's/safe_to_bootstrap: 0/safe_to_bootstrap: 1/' /data/grastate.dat
          set -- "$$@" --wsrep-new-cluster
      fi
      if [ -e /data/mysql ]; then
          position=$$(mariadbd "$$@" --wsrep-recover 2>&1 | sed -n 's/.*Recovered position: \([^,]*\).*/\1/p')
          exec mariadbd "$$@" --wsrep-start-position="$$position"
      fi
      if [ "$$IS_FIRST" ]; then
          mariadb-install-db --user=mysql --datadir=/data --skip-test-db >/dev/null
          printf '%s\n' "create user root@'%';" "grant all on *.* to root@'%';" >/tmp/first.sql
          set -- "$$@" --wsrep-new-cluster --init-file=/tmp/first.sql
      fi
      exec mariadbd "$$@"

networks:
  default: {internal: true}
