x-site: &site
  image: straybit-wagtail:4.1.9
  volumes: ["./data:/data"]

services:
  migrate:
    <<: *site
    command: python manage.py migrate --noinput
  web:
    <<: *site
    restart: unless-stopped
    depends_on: {migrate: {condition: service_completed_successfully}}
    ports: ["127.0.0.1::8000"]

networks: {default: {internal: true}}
