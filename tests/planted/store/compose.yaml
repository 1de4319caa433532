x-node: &node
  image: python:3.12-slim
  command: python3 -S -u /node.py
  volumes: ["./node.py:/node.py:ro"]
  dns: 127.0.0.1
  init: true

services:
  lb: {<<: *node, hostname: lb, ports: ["127.0.0.1::80"], networks: [default, public]}
  storage-1: {<<: *node, hostname: storage-1}
  storage-2: {<<: *node, hostname: storage-2}

networks:
  default: {internal: true}
  public:
    driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}

x-straybit:
  copy: false
  s3:
    lb: {access_key: planted, secret_key: planted-secret}
