# Three servers with JetStream and a password. The image has no shell.
x-node: &node
  image: straybit-store:nats
  dns: 127.0.0.1

services:
  nats-1:
    <<: *node
    command: >-
      --name nats-1 --jetstream --store_dir /data --user shop --pass tulip-7Hq2
      --cluster_name shop --cluster nats://0.0.0.0:6222
      --routes nats://nats-1:6222,nats://nats-2:6222,nats://nats-3:6222
    volumes: ["nats-1:/data"]
  nats-2:
    <<: *node
    command: >-
      --name nats-2 --jetstream --store_dir /data --user shop --pass tulip-7Hq2
      --cluster_name shop --cluster nats://0.0.0.0:6222
      --routes nats://nats-1:6222,nats://nats-2:6222,nats://nats-3:6222
    volumes: ["nats-2:/data"]
  nats-3:
    <<: *node
    command: >-
      --name nats-3 --jetstream --store_dir /data --user shop --pass tulip-7Hq2
      --cluster_name shop --cluster nats://0.0.0.0:6222
      --routes nats://nats-1:6222,nats://nats-2:6222,nats://nats-3:6222
    volumes: ["nats-3:/data"]

volumes: {nats-1: {}, nats-2: {}, nats-3: {}}

networks:
  default: {internal: true}
