# A primary and two replicas, with a password and an append-only file.
x-node: &node
  image: straybit-store:redis
  environment: {REDIS_PASSWORD: tulip-7Hq2}
  command: >-
    --appendonly yes --requirepass tulip-7Hq2 --masterauth tulip-7Hq2 --replicaof primary 6379
  dns: 127.0.0.1

services:
  primary:
    <<: *node
    command: --appendonly yes --requirepass tulip-7Hq2 --masterauth tulip-7Hq2
    volumes: ["primary:/data"]
  replica-1: {<<: *node, volumes: ["replica-1:/data"]}
  replica-2: {<<: *node, volumes: ["replica-2:/data"]}

networks:
  default: {internal: true}

volumes: {primary: {}, replica-1: {}, replica-2: {}}
