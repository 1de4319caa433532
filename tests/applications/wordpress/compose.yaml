x-wordpress: &wordpress
  image: straybit-application-wordpress
  environment:
    WORDPRESS_DB_HOST: db
    WORDPRESS_DB_NAME: blog
    WORDPRESS_DB_USER: blog
    WORDPRESS_DB_PASSWORD: only-for-this-test
  volumes: [./config.php:/etc/wordpress/config-default.php:ro, ./setup.php:/setup.php:ro]
services:
  wordpress:
    <<: *wordpress
    ports: ["127.0.0.1:${PORT:-}:80"]
    networks: [default, published]
    depends_on: {setup: {condition: service_completed_successfully}}
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/80"], interval: 2s, retries: 60}
  setup:
    <<: *wordpress
    command: php /setup.php
    depends_on: {db: {condition: service_healthy}}
  db:
    image: straybit-application-wordpress-db
    command:
      - sh
      - -ec
      - |
        install -d -o mysql /run/mysqld
        exec mariadbd --user=mysql --bind-address=0.0.0.0 --skip-name-resolve --init-file=/etc/mysql/init.sql
    volumes: [./init.sql:/etc/mysql/init.sql:ro]
    healthcheck: {test: [CMD, mariadb, blog, -e, SELECT 1], interval: 2s, retries: 60}
networks:
  default: {internal: true}
  published: {driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}}
