# Three servers with JetStream and a password. The image has no shell.
x-node: &node
  image: straybit-store:nats
  entrypoint: >-
    nats-server --jetstream --store_dir /data --user shop --pass tulip-7Hq2
    --cluster_name shop --cluster nats://0.0.0.0:6222
    --routes nats://nats-1:6222,nats://nats-2:6222,nats://nats-3:6222
  dns: 127.0.0.1

services:
  nats-1: {<<: *node, command: --name nats-1}
  nats-2: {<<: *node, command: --name nats-2}
  nats-3: {<<: *node, command: --name nats-3}

networks:
  default: {internal: true}
