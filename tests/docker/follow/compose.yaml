services:
  web:
    image: &python "${PYTHON_IMAGE}"
    command: [python3, -u, /app.py, web]
    environment: &settings {QUEUE: queue, QUEUE_PASSWORD: hunter2, MODE: "${MODE}", VAULT_URL: "https://vault:8443"}
    volumes: &app ["./app.py:/app.py:ro"]
    ports: ["127.0.0.1:${PORT}:8000"]
    depends_on: [queue, vault]
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"], interval: 1s, retries: 30}
    init: true
  worker:
    image: *python
    command: [python3, -u, /app.py, worker]
    environment: *settings
    volumes: *app
    depends_on: {queue: {condition: service_started}, migrate: {condition: service_completed_successfully}}
    init: true
  vault:
    image: *python
    command: [python3, -u, /app.py, vault]
    environment: *settings
    volumes: *app
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8443"], interval: 1s, retries: 30}
    init: true
  migrate:
    image: *python
    command: [echo, migrated]
    environment: *settings
  queue:
    image: redis:7-alpine
x-straybit:
  copy: false
  reset: {queue: redis-cli flushall}
