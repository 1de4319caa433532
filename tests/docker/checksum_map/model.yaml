# One region of the model, as a user's own nodes.
x-node: &node
  image: ${STRAYBIT_IMAGE:?}
  entrypoint: python3 /model_node.py
  environment: {DEFENCES: "${DEFENCES:?}"}
  configs: [{source: node, target: /model_node.py}]
  networks: [cluster]
  dns: 127.0.0.1
  init: true
services:
  storage-1: {<<: *node, hostname: storage-1, volumes: [/data]}
  storage-2: {<<: *node, hostname: storage-2, volumes: [/data]}
  storage-3: {<<: *node, hostname: storage-3, volumes: [/data]}
  gossip-1: {<<: *node, hostname: gossip-1}
  gossip-2: {<<: *node, hostname: gossip-2}
  gossip-3: {<<: *node, hostname: gossip-3}
  lb-1: {<<: *node, hostname: lb-1, ports: ["127.0.0.1::8000"], networks: [cluster, public]}
configs:
  node: {file: model_node.py}
networks:
  cluster: {internal: true}
  public: {}
x-straybit:
  s3:
    lb-1: {access_key: any-key, secret_key: any-secret}
