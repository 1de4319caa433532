# One PostgreSQL and one Redis, with passwords, and with their data in the user's folders.
# Their client writes to a folder of its own.
services:
  db:
    image: postgres:16-alpine
    user: root
    command: sh /settings/start.sh
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD_FILE: /run/secrets/password}
    secrets: [password]
    volumes: ["./data/db:/data", "./settings:/settings"]
    stop_signal: SIGINT
    dns: 127.0.0.1
  cache:
    image: redis:7-alpine
    command: redis-server --dir /data --appendonly yes --requirepass tulip-7Hq2
    volumes: ["./data/cache:/data"]
    dns: 127.0.0.1
  web:
    image: python:3.12-slim
    command: bash -c 'while sleep 1; do date >/app/log; (</dev/tcp/cache/6379) 2>&-; done'
    init: true
    volumes: ["./app:/app"]
    dns: 127.0.0.1

secrets:
  password: {file: ./password.txt}

networks:
  default: {internal: true}
