# Three NATS servers that sync each message before they acknowledge it.
x-node: &node
  image: straybit-store:nats
  configs: [{source: nats, target: /nats.conf}]
  dns: 127.0.0.1

services:
  nats-1: {<<: *node, command: -c /nats.conf --name nats-1, volumes: ["nats-1:/data"]}
  nats-2: {<<: *node, command: -c /nats.conf --name nats-2, volumes: ["nats-2:/data"]}
  nats-3: {<<: *node, command: -c /nats.conf --name nats-3, volumes: ["nats-3:/data"]}

volumes: {nats-1: {}, nats-2: {}, nats-3: {}}

networks:
  default: {internal: true}

configs:
  nats:
    content: |
      jetstream {store_dir: /data, sync_interval: always}
      cluster {
        name: shop
        port: 6222
        routes: ["nats://nats-1:6222", "nats://nats-2:6222", "nats://nats-3:6222"]
      }

x-straybit:
  stores:
    nats: {kind: nats, nodes: [nats-1, nats-2, nats-3]}
