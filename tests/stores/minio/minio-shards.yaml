# Four nodes with two data shards and two parity shards.
x-node: &node
  image: straybit-store:minio
  command: server http://minio{1...4}:9000/data
  environment:
    MINIO_ROOT_USER: chaos
    MINIO_ROOT_PASSWORD: chaos-secret
    MINIO_BROWSER: "off"
    MINIO_UPDATE: "off"
  dns: 127.0.0.1

services:
  minio1: {<<: *node, volumes: ["data1:/data"], ports: ["127.0.0.1::9000"], networks: [default, public]}
  minio2: {<<: *node, volumes: ["data2:/data"]}
  minio3: {<<: *node, volumes: ["data3:/data"]}
  minio4: {<<: *node, volumes: ["data4:/data"]}

volumes: {data1: {}, data2: {}, data3: {}, data4: {}}

networks:
  default: {internal: true}
  public:
    driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}

x-straybit:
  s3:
    minio1: {access_key: chaos, secret_key: chaos-secret}
