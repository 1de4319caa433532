# README.md explains the variables.
x-app: &app
  image: python:3.12-slim
  environment:
    PYTHONPATH: /site
    CLIENT: ${CLIENT:-confluent-kafka}
    FIXED: ${FIXED:-}
    WORK_S: ${WORK_S:-0}
  volumes: [".:/app:ro", "${SITE:?}:/site:ro"]
  init: true
services:
  web:
    <<: *app
    command: python3 /app/app.py web
    ports: ["127.0.0.1:${PORT:-8000}:8000"]
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"], interval: 5s, retries: 60}
    depends_on: {kafka: {condition: service_healthy}}
  worker:
    <<: *app
    command: python3 /app/app.py worker
    depends_on: {web: {condition: service_healthy}}
  kafka:
    image: python:3.12-slim
    command:
      - sh
      - -ec
      - |
        /jdk/bin/java kafka.tools.StorageTool format --ignore-formatted -t shop -c /server.properties
        exec /jdk/bin/java kafka.Kafka /server.properties
    environment:
      CLASSPATH: /libs/*
      JAVA_TOOL_OPTIONS: -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1
    volumes:
      - ./server.properties:/server.properties:ro
      - ${JDK:?}:/jdk:ro
      - ${KAFKA_LIBS:?}:/libs:ro
    init: true
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/9092"], interval: 5s, retries: 60}
  db:
    image: postgres:16-alpine
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
x-straybit:
  copy: false
  state: {db: "psql -U postgres -Atc 'select id, price from invoice'"}
