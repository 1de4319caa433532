services:
  web:
    image: straybit-kinto:11.2.1
    restart: unless-stopped
    depends_on: {db: {condition: service_healthy}}
    ports: ["127.0.0.1::8888"]
  db:
    image: straybit-store:postgres
    restart: unless-stopped
    environment: {POSTGRES_USER: kinto, POSTGRES_PASSWORD: only-for-this-test}
    volumes: ["./db:/var/lib/postgresql"]
    healthcheck: {test: pg_isready -h localhost -U kinto, interval: 5s, retries: 30}

networks: {default: {internal: true}}
