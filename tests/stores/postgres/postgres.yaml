# A primary, and a standby that streams from it. Only the primary has the variable for the user.
x-node: &node
  image: straybit-store:postgres
  dns: 127.0.0.1

services:
  primary:
    <<: *node
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: tulip-7Hq2}
    configs: [{source: primary, target: /docker-entrypoint-initdb.d/replication.sh}]
    volumes: ["primary:/var/lib/postgresql"]
  standby:
    <<: *node
    user: postgres
    command: sh /start.sh
    environment: {PGPASSWORD: tulip-7Hq2}
    configs: [{source: standby, target: /start.sh}]
    volumes: ["standby:/var/lib/postgresql"]

configs:
  primary:
    content: |
      echo 'host replication all all scram-sha-256' >>$$PGDATA/pg_hba.conf
  standby:
    content: |
      if [ ! -e $$PGDATA ]; then
          until pg_basebackup -h primary -U shop -R -c fast -D $$PGDATA; do sleep 1; done
      fi
      exec postgres

volumes: {primary: {}, standby: {}}

networks:
  default: {internal: true}
