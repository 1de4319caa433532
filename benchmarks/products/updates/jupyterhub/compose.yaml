services:
  hub:
    image: straybit-jupyterhub:2.3.1
    restart: unless-stopped
    depends_on: {db: {condition: service_healthy}}
    volumes: ["./hub:/srv/jupyterhub"]
    ports: ["127.0.0.1::8000"]
  db:
    image: straybit-store:mysql
    restart: unless-stopped
    environment:
      MYSQL_DATABASE: hub
      MYSQL_USER: hub
      MYSQL_PASSWORD: only-for-this-test
      MYSQL_ROOT_PASSWORD: only-for-this-test
    volumes: ["./db:/var/lib/mysql"]
    healthcheck: {test: mysqladmin ping -h 127.0.0.1, interval: 5s, retries: 60}

networks: {default: {internal: true}}
