# One server without a replica set.
services:
  mongo:
    image: straybit-store:mongodb
    command: mongod --bind_ip_all --dbpath /data
    dns: 127.0.0.1

networks:
  default: {internal: true}
