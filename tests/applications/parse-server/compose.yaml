services:
  parse:
    image: straybit-application-parse-server
    volumes: [./config.json:/parse/config.json:ro]
    ports: ["127.0.0.1:${PORT:-}:1337"]
    networks: [default, published]
    depends_on: {db: {condition: service_healthy}}
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/1337"], interval: 2s, retries: 120}
  db:
    image: straybit-application-mongo
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/27017"], interval: 2s, retries: 60}
networks:
  default: {internal: true}
  published: {driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}}
