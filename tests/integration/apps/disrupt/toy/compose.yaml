services:
  broker:
    image: python:3.12-slim
    command: [python3, /app.py, broker]
    volumes: ["./app.py:/app.py:ro"]
    ports: ["127.0.0.1:${PORT}:7070"]
    init: true
  worker:
    image: python:3.12-slim
    command: [python3, /app.py, worker]
    environment: {BROKER_URL: "toyq://broker:7070", LEDGER: /ledger}
    volumes: ["./app.py:/app.py:ro"]
    healthcheck: {test: [CMD, test, -e, /ledger], interval: 1s, retries: 60}
    init: true
x-straybit:
  copy: false
  state: {worker: cat /ledger}
