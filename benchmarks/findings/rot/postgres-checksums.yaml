# One server, whose pages have checksums.
name: straybit-rot-postgres-checksums

services:
  db:
    extends: {file: postgres.yaml, service: db}
    environment: {INITDB_OPTIONS: --data-checksums}

networks:
  default: {internal: true}

x-straybit:
  checks: {page-checksum: page verification failed}
  healthy: {db: pg_isready}
  write: {db: psql -c "insert into ids values ('$$ID')"}
  read: {db: psql -c "table ids"}
