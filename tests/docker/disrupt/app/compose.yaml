# The acceptance applications of `straybit disrupt`. cases/ has one module for each.
#   CASE=charge COMPOSE_PROFILES=charge FIXED=no PORT=8000 docker compose up --wait
#   PORT=8000 python3 order.py
x-python: &python
  image: straybit-application-orders
  environment: {CASE: "${CASE}", FIXED: "${FIXED:-no}"}
  volumes: ["./cases:/app/cases:ro"]
  init: true
x-listening: &listening {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"], interval: 3s, retries: 60}
x-if-started: &if-started {condition: service_healthy, required: false}

services:
  web:
    <<: *python
    command: [python3, -m, cases, web]
    ports: ["127.0.0.1:${PORT}:8000"]
    depends_on: {bank: *if-started, catalogue: *if-started, redis: *if-started, db: *if-started, broker: *if-started}
    healthcheck: *listening
  worker:
    <<: *python
    profiles: [queue, queue-patient, rabbitmq, table, procrastinate]
    command: [python3, -m, cases, worker]
    depends_on: {web: {condition: service_healthy}}
  bank:
    <<: *python
    profiles: [charge, charge-audited, grpc]
    command: [python3, -m, cases, bank]
    healthcheck: *listening
  catalogue:
    <<: *python
    profiles: [fetch]
    command: [python3, -m, cases, catalogue]
    healthcheck: *listening
  redis:
    image: redis:7-alpine
    profiles: [count, queue, queue-patient]
    # With the append-only file, a write that Redis has confirmed survives a kill.
    command: redis-server --appendonly yes --dir /data --protected-mode no
    healthcheck: {test: [CMD, redis-cli, ping], interval: 3s, retries: 60}
  db:
    image: postgres:16-alpine
    profiles: [commit, transfer, queue, queue-patient, rabbitmq, table, procrastinate]
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 3s, retries: 60}
  broker:
    image: straybit-application-rabbitmq
    profiles: [rabbitmq]
    init: true
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/5672"], interval: 3s, retries: 200}
x-straybit:
  copy: false
