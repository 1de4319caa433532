services:
  gitea:
    image: straybit-application-gitea
    command:
      - sh
      - -ec
      - |
        if [ ! -d custom ]; then
          install -D /etc/gitea.ini custom/conf/app.ini
          gitea migrate
          gitea admin user create --username tester --password correct-horse --email tester@example.com
        fi
        exec gitea web
    working_dir: /home/git
    volumes: [./app.ini:/etc/gitea.ini:ro]
    ports: ["127.0.0.1:${PORT:-}:3000"]
    networks: [default, published]
    depends_on: {db: {condition: service_healthy}}
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/3000"], interval: 2s, retries: 120}
  db:
    image: postgres:16-alpine
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 2s, retries: 60}
networks:
  default: {internal: true}
  published: {driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}}
