services:
  synapse:
    image: straybit-application-synapse
    command:
      - sh
      - -ec
      - |
        synapse_homeserver --config-path /etc/homeserver.yaml --generate-keys
        exec synapse_homeserver --config-path /etc/homeserver.yaml
    volumes: [./homeserver.yaml:/etc/homeserver.yaml:ro]
    ports: ["127.0.0.1:${PORT:-}:8008"]
    networks: [default, published]
    depends_on: {setup: {condition: service_completed_successfully}}
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8008"], interval: 2s, retries: 120}
  setup:
    image: postgres:16-alpine
    environment: {PGHOST: db, PGUSER: postgres}
    command:
      - sh
      - -c
      - psql synapse -c '' || createdb --template template0 --encoding UTF8 --locale C synapse
    depends_on: {db: {condition: service_healthy}}
  db:
    image: postgres:16-alpine
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 2s, retries: 60}
networks:
  default: {internal: true}
  published: {driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}}
