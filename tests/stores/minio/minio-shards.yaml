# Four nodes with two data shards and two parity shards.
x-node: &node
  image: straybit-store:minio
  volumes: [/data]
  command: minio server http://minio{1...4}:9000/data
  environment:
    MINIO_ROOT_USER: chaos
    MINIO_ROOT_PASSWORD: chaos-secret
    MINIO_BROWSER: "off"
    MINIO_UPDATE: "off"
    MINIO_CI_CD: "1" # accept a drive on the root disk
  dns: 127.0.0.1

services:
  minio1: {<<: *node, ports: ["127.0.0.1::9000"], networks: [default, public]}
  minio2: *node
  minio3: *node
  minio4: *node

networks:
  default: {internal: true}
  public:
    driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}

x-straybit:
  s3:
    minio1: {access_key: chaos, secret_key: chaos-secret}
