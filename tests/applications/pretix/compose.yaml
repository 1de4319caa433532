x-pretix: &pretix
  image: straybit-application-pretix
  environment:
    PRETIX_PRETIX_URL: http://127.0.0.1:${PORT:-80}
    PRETIX_PRETIX_ECB_RATES: "off"
    PRETIX_DATABASE_HOST: db
    PRETIX_REDIS_LOCATION: redis://redis/0
    PRETIX_REDIS_SESSIONS: "true"
    PRETIX_CELERY_BACKEND: redis://redis/1
    PRETIX_CELERY_BROKER: redis://redis/2
  depends_on: {setup: {condition: service_completed_successfully}}
services:
  nginx:
    image: nginx:alpine
    volumes: [./nginx.conf:/etc/nginx/conf.d/default.conf:ro]
    ports: ["127.0.0.1:${PORT:-}:80"]
    networks: [default, published]
    depends_on: {web: {condition: service_healthy}}
  web:
    <<: *pretix
    command: gunicorn pretix.wsgi --bind 0.0.0.0:8000 --preload
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"], interval: 2s, retries: 120}
  worker:
    <<: *pretix
    command: celery -A pretix.celery_app worker -l info
  setup:
    <<: *pretix
    command: python3 seed.py
    volumes: [./seed.py:/pretix/seed.py:ro]
    depends_on: {db: {condition: service_healthy}, redis: {condition: service_healthy}}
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
