# PostgreSQL with ssl=on and SCRAM. The image of web needs psycopg, and that of db needs openssl.
services:
  web:
    image: python:3.12-slim
    command: python3 /app.py
    environment:
      DB: postgres
      MODE: ${MODE:-doubling}
      PGSSLMODE: ${SSLMODE:-prefer}
      PGCHANNELBINDING: ${BINDING:-prefer}
    volumes: ["./app.py:/app.py:ro"]
    init: true
    ports: ["127.0.0.1:${PORT}:8000"]
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"], interval: 2s, retries: 90}
  db:
    image: postgres:16-alpine
    user: postgres
    command:
      - sh
      - -ec
      - |
        if [ ! -d /tmp/data ]; then
          echo only-inside-tls > /tmp/login
          initdb --no-sync --pwfile /tmp/login /tmp/data
          cd /tmp/data
          echo 'host all all all scram-sha-256' >> pg_hba.conf
          openssl req -x509 -nodes -subj /CN=db -out server.crt -keyout server.key
          ln -s server.key link.key
          cp server.crt /dev/shm
          echo 'create table invoice (id bigint, price decimal(10, 2))' | postgres --single -D .
        fi
        exec postgres -D /tmp/data -h '*' --ssl=on --fsync=off
    healthcheck: {test: [CMD, pg_isready], interval: 2s, retries: 90}
x-straybit:
  copy: false
  state: {db: "psql -U postgres -Atc 'select * from invoice'"}
