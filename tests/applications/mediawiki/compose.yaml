x-mediawiki: &mediawiki
  image: straybit-application-mediawiki
  volumes: [settings:/etc/mediawiki]
  depends_on: {setup: {condition: service_completed_successfully}}
services:
  wiki:
    <<: *mediawiki
    ports: ["127.0.0.1:${PORT:-}:80"]
    networks: [default, published]
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/80"], interval: 2s, retries: 60}
  jobrunner:
    <<: *mediawiki
    command: php maintenance/runJobs.php --wait
    user: www-data
    restart: always
    init: true
  setup:
    <<: *mediawiki
    command: sh -e /setup.sh
    environment: {SITE: "http://127.0.0.1:${PORT:-80}"}
    volumes: [settings:/etc/mediawiki, ./setup.sh:/setup.sh:ro]
    depends_on: {db: {condition: service_healthy}}
  db:
    image: straybit-application-mariadb
    volumes: [./init.sql:/etc/mysql/init.sql:ro]
    healthcheck: {test: [CMD, mariadb, wiki, -e, SELECT 1], interval: 2s, retries: 60}
volumes:
  settings:
networks:
  default: {internal: true}
  published: {driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}}
