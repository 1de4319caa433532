# One server, whose pages have no checksums.
name: straybit-rot-postgres

services:
  db:
    image: postgres:16-alpine
    user: postgres
    environment: {PGDATA: /var/lib/postgresql/data/rot}
    command:
      - sh
      - -ec
      - |
        if [ ! -d $$PGDATA ]; then
            initdb --no-sync $$INITDB_OPTIONS
            echo 'create table ids (id text)' | postgres --single postgres
        fi
        exec postgres
    stop_signal: SIGINT

networks:
  default: {internal: true}

x-straybit:
  checks: {page-checksum: page verification failed}
  healthy: {db: pg_isready}
  write: {db: psql -c "insert into ids values ('$$ID')"}
  read: {db: psql -c "table ids"}
