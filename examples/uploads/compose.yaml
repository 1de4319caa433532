# The application of docs/tutorial/quickstart.md. It has mistakes that the tutorial finds and fixes.
services:
  web:
    build: .
    init: true
    ports: ["127.0.0.1:8000:8000"]
    environment:
      DATABASE_URL: postgresql://postgres:example@db/postgres
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"], interval: 1s, retries: 60}
    depends_on:
      db: {condition: service_healthy}
  db:
    image: postgres:18.6
    restart: unless-stopped
    environment:
      POSTGRES_PASSWORD: example
    healthcheck: {test: pg_isready -h 127.0.0.1 -U postgres, interval: 1s, retries: 60}
    volumes: ["db:/var/lib/postgresql"]

volumes:
  db:
