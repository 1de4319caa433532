x-straybit:
  state: {mail: cat /tmp/mails}
x-redmine: &redmine
  image: straybit-application-redmine
  environment: {REDIS_URL: "redis://redis/0", SECRET_KEY_BASE: only-for-this-test}
  volumes:
    - ./database.yml:/etc/redmine/default/database.yml:ro
    - ./configuration.yml:/etc/redmine/default/configuration.yml:ro
    - ./seed.rb:/seed.rb:ro
  depends_on: {setup: {condition: service_completed_successfully}}
services:
  redmine:
    <<: *redmine
    command: bundle exec puma --bind tcp://0.0.0.0:3000
    ports: ["127.0.0.1:${PORT:-}:3000"]
    networks: [default, published]
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/3000"], interval: 2s, retries: 120}
  sidekiq:
    <<: *redmine
    command: bundle exec sidekiq --queue mailers --queue default --concurrency 2
    healthcheck: {test: [CMD, grep, -q, busy, /proc/1/cmdline], interval: 2s, retries: 120}
  setup:
    <<: *redmine
    command: sh -ec 'bundle exec rake db:migrate; ruby bin/rails runner /seed.rb'
    depends_on: {db: {condition: service_healthy}, redis: {condition: service_healthy}}
  mail:
    image: straybit-application-redmine
    command: python3 /catcher.py
    init: true
    volumes: [./catcher.py:/catcher.py:ro]
    ports: ["127.0.0.1:${MAIL_PORT:-}:8025"]
    networks: [default, published]
  redis:
    image: redis:7-alpine
    healthcheck: {test: [CMD, redis-cli, ping], interval: 2s, retries: 60}
  db:
    image: postgres:16-alpine
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 2s, retries: 60}
networks:
  default: {internal: true}
  published: {driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}}
