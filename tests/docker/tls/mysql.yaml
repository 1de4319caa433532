# MySQL with its default settings, from the installation in STRAYBIT_MYSQL.
services:
  web:
    image: python:3.12-slim
    command: python3 /app.py
    environment: {DB: mysql, MODE: "${MODE:-doubling}", PYTHONPATH: /site}
    volumes: ["./app.py:/app.py:ro", "${PYMYSQL}:/site/pymysql:ro"]
    init: true
    ports: ["127.0.0.1:${PORT}:8000"]
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"], interval: 2s, retries: 90}
  db:
    image: python:3.12-slim
    environment: {PATH: "${STRAYBIT_MYSQL:?}/bin:/usr/bin:/bin"}
    volumes: ["${STRAYBIT_MYSQL}:${STRAYBIT_MYSQL}:ro"]
    user: nobody
    command:
      - sh
      - -ec
      - |
        cat > /tmp/init.sql <<END
        create database shop;
        create table shop.invoice (id bigint, price decimal(10, 2));
        create user shop identified by 'only-inside-tls';
        grant all on shop.* to shop;
        END
        [ -d /tmp/data ] || mysqld --no-defaults --datadir=/tmp/data --initialize-insecure --init-file=/tmp/init.sql
        exec mysqld --no-defaults --datadir=/tmp/data
    healthcheck: {test: [CMD, mysqladmin, --no-defaults, -uroot, ping], interval: 3s, retries: 90}
x-straybit:
  copy: false
  state: {db: "mysql --no-defaults -uroot -Ne 'select * from shop.invoice'"}
  reset: {db: "mysql --no-defaults -uroot -e 'flush privileges'"} # the next login sends its password
