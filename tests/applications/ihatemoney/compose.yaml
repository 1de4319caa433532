services:
  nginx:
    image: nginx:alpine
    volumes: [./nginx.conf:/etc/nginx/conf.d/default.conf:ro]
    ports: ["127.0.0.1:${PORT:-}:80"]
    networks: [default, published]
    depends_on: {web: {condition: service_healthy}}
  web:
    image: straybit-application-ihatemoney
    volumes: [./ihatemoney.cfg:/etc/ihatemoney/ihatemoney.cfg:ro]
    depends_on: {db: {condition: service_healthy}}
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"], interval: 2s, retries: 120}
  db:
    image: postgres:16-alpine
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 2s, retries: 60}
networks:
  default: {internal: true}
  published: {driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}}
