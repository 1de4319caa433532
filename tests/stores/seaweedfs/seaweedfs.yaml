# A master, two volume servers with a copy each, a filer and an S3 gateway.
x-node: &node
  image: chrislusf/seaweedfs:4.18
  dns: 127.0.0.1

services:
  master:
    <<: *node
    # By default, the image would reserve 1 GB for each volume.
    command: master -ip=master -defaultReplication=001 -volumeSizeLimitMB=64 -peers=none -telemetry=false
    volumes: ["master:/data"]
  volume-1:
    <<: *node
    command: volume -ip=volume-1 -master=master:9333
    volumes: ["volume-1:/data"]
  volume-2:
    <<: *node
    command: volume -ip=volume-2 -master=master:9333
    volumes: ["volume-2:/data"]
  filer:
    <<: *node
    command: filer -ip=filer -master=master:9333
    volumes: ["filer:/data"]
  s3:
    <<: *node
    command: s3 -filer=filer:8888 -ip.bind=0.0.0.0 -iam=false # it then needs no keys
    ports: ["127.0.0.1::8333"]
    networks: [default, public]

volumes: {master: {}, volume-1: {}, volume-2: {}, filer: {}}

networks:
  default: {internal: true}
  public:
    driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}
