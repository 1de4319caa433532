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
    # Without --type, the runner looks for new kinds of jobs only every 15 seconds.
    command: php maintenance/runJobs.php --wait --type categoryMembershipChange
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
    command:
      - sh
      - -ec
      - |
        install -d -o mysql /run/mysqld
        exec mariadbd --user=mysql --bind-address=0.0.0.0 --skip-name-resolve --init-file=/etc/mysql/init.sql
    volumes: [./init.sql:/etc/mysql/init.sql:ro]
    healthcheck: {test: [CMD, mariadb, wiki, -e, SELECT 1], interval: 2s, retries: 60}
volumes:
  settings:
networks:
  default: {internal: true}
  published: {driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}}
