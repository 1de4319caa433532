# Three Garage nodes with three replicas, behind nginx.
#   make chaos-garage
name: garage-cluster

x-node: &node
  image: dxflrs/garage:v2.2.0
  configs: [{source: garage, target: /etc/garage.toml}]
  environment: {NO_COLOR: "1", RUST_LOG: warn}
  networks: [cluster]
  dns: 127.0.0.1 # do not look outside for the name of a service that is down

services:
  storage-1: {<<: *node, hostname: storage-1, volumes: ["storage-1:/var/lib/garage"]}
  storage-2: {<<: *node, hostname: storage-2, volumes: ["storage-2:/var/lib/garage"]}
  storage-3: {<<: *node, hostname: storage-3, volumes: ["storage-3:/var/lib/garage"]}
  admin: # sets the cluster up, and introduces the nodes to each other after a restart
    build: .
    environment:
      S3_KEY: &key GK0000000000000000000c4a05
      S3_SECRET: &secret c4a05c4a05c4a05c4a05c4a05c4a05c4a05c4a05c4a05c4a05c4a05c4a05c4a0
    healthcheck:
      test: [CMD, bash, -c, grep -qx ready </dev/tcp/127.0.0.1/8000]
      interval: 2s
      retries: 60
    depends_on: [storage-1, storage-2, storage-3]
    networks: [cluster]
    dns: 127.0.0.1
    init: true
  lb:
    image: nginx:1.22.1-alpine
    configs: [{source: nginx, target: /etc/nginx/nginx.conf}]
    ports: ["127.0.0.1::80"]
    depends_on: [storage-1, storage-2, storage-3]
    networks: [cluster, public]
    dns: 127.0.0.1
    init: true

volumes: {storage-1: {}, storage-2: {}, storage-3: {}}

networks:
  cluster: {internal: true}
  public: {}

configs: # not bind mounts, because an engine such as docker:dind may not see our files
  garage:
    content: |
      metadata_dir = "/var/lib/garage/meta"
      data_dir = "/var/lib/garage/data"
      db_engine = "lmdb"
      data_fsync = ${FSYNC:-false} # false is the default of both
      metadata_fsync = ${FSYNC:-false}
      replication_factor = 3
      rpc_bind_addr = "0.0.0.0:3901"
      rpc_secret = "5ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2"

      [s3_api]
      api_bind_addr = "0.0.0.0:3900"
      s3_region = "us-east-1"

      [admin]
      api_bind_addr = "0.0.0.0:3903"
      admin_token = "chaos-admin"
  nginx:
    content: |
      error_log stderr;
      events {}

      http {
          access_log off;

          upstream storage {
              server storage-1:3900 max_fails=0; # use a node again as soon as it is back
              server storage-2:3900 max_fails=0;
              server storage-3:3900 max_fails=0;
          }

          server {
              listen 80;
              client_max_body_size 0;

              location / {
                  proxy_pass http://storage;
                  proxy_http_version 1.1;
                  proxy_set_header Connection close; # newer versions keep connections by default
                  proxy_set_header Host $$http_host; # S3 signs this header
                  proxy_connect_timeout 1s;
              }
          }
      }

x-straybit:
  s3:
    lb: {access_key: *key, secret_key: *secret}
  groups:
    storage: [storage-1, storage-2, storage-3]
  healthy:
    storage: /garage status
  checks:
    block-hash: Block \S+ is corrupted
