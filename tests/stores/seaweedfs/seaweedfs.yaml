# A master, two volume servers with a copy each, a filer and an S3 gateway.
x-node: &node
  image: chrislusf/seaweedfs:4.18
  entrypoint: weed
  dns: 127.0.0.1

services:
  master:
    <<: *node
    command: >-
      master -ip=master -mdir=/data -defaultReplication=001 -volumeSizeLimitMB=64 -peers=none
      -telemetry=false
  volume-1: {<<: *node, command: "volume -ip=volume-1 -master=master:9333 -dir=/data -max=100"}
  volume-2: {<<: *node, command: "volume -ip=volume-2 -master=master:9333 -dir=/data -max=100"}
  filer: {<<: *node, command: "filer -ip=filer -master=master:9333"}
  s3:
    <<: *node
    command: s3 -filer=filer:8888 -ip.bind=0.0.0.0 -iam=false # it then needs no keys
    ports: ["127.0.0.1::8333"]
    networks: [default, public]

networks:
  default: {internal: true}
  public:
    driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}
