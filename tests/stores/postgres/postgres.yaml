# A primary, and a standby that streams from it. Only the primary has the variable for the user.
x-node: &node
  image: postgres:16-alpine
  configs: [{source: start, target: /start.sh}]
  stop_signal: SIGINT # as in the official image
  dns: 127.0.0.1

services:
  primary:
    <<: *node
    command: sh /start.sh initdb --data-checksums -U shop
    environment: {POSTGRES_USER: shop}
  standby:
    <<: *node
    command: sh /start.sh pg_basebackup -h primary -U shop -R -c fast

configs:
  start:
    content: |
      export PGDATA=/var/lib/postgresql/data
      if [ ! -e $$PGDATA ]; then
          until "$$@" -D $$PGDATA; do sleep 1; done
          echo 'host replication all all trust' >>$$PGDATA/pg_hba.conf
      fi
      exec postgres -c 'listen_addresses=*'

networks:
  default: {internal: true}
