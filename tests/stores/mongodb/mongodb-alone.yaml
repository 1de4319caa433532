# One server without a replica set.
services:
  mongo:
    image: straybit-store:mongodb
    volumes: ["mongo:/data/db"]
    dns: 127.0.0.1

volumes: {mongo: {}}

networks:
  default: {internal: true}
