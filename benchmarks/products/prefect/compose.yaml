# In the shape of https://docs.prefect.io/v3/how-to-guides/self-hosted/docker-compose
x-server: &server
  image: straybit-product:prefect
  depends_on:
    postgres: {condition: service_healthy}
    redis: {condition: service_healthy}
  environment:
    PREFECT_API_DATABASE_CONNECTION_URL: postgresql+asyncpg://prefect:only-for-this-test@postgres:5432/prefect
    PREFECT_SERVER_API_HOST: 0.0.0.0
    PREFECT_MESSAGING_BROKER: prefect_redis.messaging
    PREFECT_MESSAGING_CACHE: prefect_redis.messaging
    PREFECT_REDIS_MESSAGING_HOST: redis

services:
  postgres:
    image: straybit-store:postgres
    environment: {POSTGRES_USER: prefect, POSTGRES_PASSWORD: only-for-this-test, POSTGRES_DB: prefect}
    volumes: ["postgres:/var/lib/postgresql"]
    healthcheck: {test: pg_isready -U prefect, interval: 5s, timeout: 5s, retries: 5}
  redis:
    image: straybit-store:redis
    volumes: ["redis:/data"]
    healthcheck: {test: redis-cli ping, interval: 5s, timeout: 5s, retries: 5}
  server:
    <<: *server
    command: prefect server start --no-services
    ports: ["127.0.0.1::4200"]
    healthcheck:
      test: [CMD, python3, -c, "import urllib.request as r; r.urlopen('http://localhost:4200/api/health', timeout=1)"]
      interval: 30s
      timeout: 10s
      start_period: 60s
  services:
    <<: *server
    command: prefect server services start
    depends_on: {server: {condition: service_healthy}}
  worker:
    image: straybit-product:prefect
    command: prefect worker start --pool local-pool
    environment: {PREFECT_API_URL: "http://server:4200/api"}
    depends_on: {server: {condition: service_healthy}}
    restart: on-failure

volumes: {postgres: {}, redis: {}}
networks: {default: {internal: true}}
