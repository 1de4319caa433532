# In the shape of https://hub.docker.com/_/redmine
services:
  redmine:
    image: straybit-product:redmine
    restart: always
    ports: ["127.0.0.1::3000"]
    environment:
      REDMINE_DB_POSTGRES: db
      REDMINE_DB_PASSWORD: only-for-this-test
      SECRET_KEY_BASE: only-for-these-sessions
  db:
    image: straybit-store:postgres
    restart: always
    environment: {POSTGRES_PASSWORD: only-for-this-test}

networks: {default: {internal: true}}
