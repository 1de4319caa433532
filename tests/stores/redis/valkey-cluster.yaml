# Three primaries and three replicas, with the settings of the cluster's tutorial.
# Neither this file nor the image has a volume.
x-node: &node
  image: straybit-store:valkey
  command: >-
    valkey-server --port 7000 --cluster-enabled yes --cluster-node-timeout 5000 --appendonly yes
  dns: 127.0.0.1

services:
  node-1: *node
  node-2: *node
  node-3: *node
  node-4: *node
  node-5: *node
  node-6: *node
  create:
    <<: *node
    command: >-
      valkey-cli --cluster create node-1:7000 node-2:7000 node-3:7000 node-4:7000 node-5:7000
      node-6:7000 --cluster-replicas 1 --cluster-yes
    depends_on: [node-1, node-2, node-3, node-4, node-5, node-6]

networks:
  default: {internal: true}
