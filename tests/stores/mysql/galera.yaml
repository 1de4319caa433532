# Three nodes of Galera. If all of them were killed, they find each other again by themselves.
# After a clean stop of all, the first one begins a new cluster. The image does neither.
x-node: &node
  image: straybit-store:mariadb
  command: sh /start.sh
  environment: &login {MARIADB_ROOT_PASSWORD: tulip-7Hq2}
  configs: [{source: start, target: /start.sh}]
  healthcheck:
    test: mariadb -p$$MARIADB_ROOT_PASSWORD --execute "show status like 'wsrep_local_state_comment'" | grep Synced
    interval: 1s
    start_period: 2m
  dns: 127.0.0.1

services:
  galera-1:
    <<: *node
    environment: {<<: *login, IS_FIRST: "1"}
    volumes: ["galera-1:/var/lib/mysql"]
  galera-2:
    <<: *node
    depends_on: {galera-1: {condition: service_healthy}}
    volumes: ["galera-2:/var/lib/mysql"]
  galera-3:
    <<: *node
    depends_on: {galera-2: {condition: service_healthy}}
    volumes: ["galera-3:/var/lib/mysql"]

configs:
  start:
    content: |
      cd /var/lib/mysql
      set -- --innodb-flush-log-at-trx-commit=1 --binlog-format=row --wsrep-on \
          --wsrep-provider=/usr/lib/galera/libgalera_smm.so \
          --wsrep-cluster-address=gcomm://galera-1,galera-2,galera-3 --wsrep-node-address=$$(hostname -i)
      has_peer() { mariadb-admin --connect-timeout=1 -h galera-2 ping || mariadb-admin --connect-timeout=1 -h galera-3 ping; }
      if [ -e grastate.dat ]; then
          position=$$(docker-entrypoint.sh "$$@" --wsrep-recover 2>&1 | sed -n 's/.*Recovered position: \([^,]*\).*/\1/p')
          set -- "$$@" --wsrep-start-position="$$position"
      fi
      if [ "$$IS_FIRST" ] && [ ! -e gvwstate.dat ] && ! has_peer; then
          [ ! -e grastate.dat ] || sed -i 's/safe_to_bootstrap: 0/safe_to_bootstrap: 1/' grastate.dat
          set -- "$$@" --wsrep-new-cluster
      fi
      exec docker-entrypoint.sh "$$@"

volumes: {galera-1: {}, galera-2: {}, galera-3: {}}

networks:
  default: {internal: true}
