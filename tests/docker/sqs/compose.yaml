# by_request.py explains STRAYBIT_MOTO.
x-app: &app
  image: python:3.12-slim
  environment:
    PYTHONPATH: /site
    AWS_ACCESS_KEY_ID: chaos
    AWS_SECRET_ACCESS_KEY: chaos-secret
    AWS_EC2_METADATA_DISABLED: "true"
    FIXED: ${FIXED:-}
    VISIBILITY_S: ${VISIBILITY_S:-25}
  volumes: ["./app.py:/app.py:ro", "${STRAYBIT_MOTO:?}:/site:ro"]
  init: true
x-ready: &ready {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"], interval: 5s, retries: 60}
services:
  sqs:
    <<: *app
    command: python3 -m moto.server --host 0.0.0.0 --port 8000
    healthcheck: *ready
  web:
    <<: *app
    command: python3 /app.py web
    ports: ["127.0.0.1:${PORT}:8000"]
    healthcheck: *ready
    depends_on: {sqs: {condition: service_healthy}}
  worker:
    <<: *app
    command: python3 /app.py worker
    depends_on: {sqs: {condition: service_healthy}}
  db:
    image: postgres:16-alpine
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
x-straybit:
  copy: false
