# A shop: `web` takes an order, `worker` bills it. Orders wait in Redis; invoices are in PostgreSQL.
#   docker compose up --wait
#   python3 order.py
name: shop
services:
  web:
    build: &app {context: ., args: {BASE: "${BASE:-python:3.12.7-slim}"}}
    command: [python3, app.py, web]
    environment: &servers
      SEAL: ${SEAL:-yes}
      ACK: ${ACK:-no}
      REDIS_URL: redis://queue:6379/0
      DATABASE_URL: postgresql://postgres@db/postgres
    ports: ["127.0.0.1:${PORT:-8000}:8000"]
    depends_on: &ready {queue: {condition: service_healthy}, db: {condition: service_healthy}}
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"], interval: 1s, retries: 30}
    init: true
  worker:
    build: *app
    command: [python3, app.py, worker]
    environment: *servers
    depends_on: *ready
    restart: on-failure
    init: true
  queue:
    image: redis:7.0.15-alpine
    # With ACK=yes, orders also survive a crash of Redis.
    command: redis-server --appendonly ${ACK:-no} --dir /data --protected-mode no
    healthcheck: {test: [CMD, redis-cli, ping], interval: 1s}
  db:
    image: postgres:16.4-alpine
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 1s, retries: 30}
x-straybit:
  copy: false # order.py calls localhost, so faults hit these containers
  traffic: python3 order.py
