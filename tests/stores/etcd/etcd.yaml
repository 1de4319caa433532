# A static cluster of three members. The image has no shell.
x-node: &node
  image: straybit-store:etcd
  entrypoint: >-
    etcd --data-dir /data/etcd --listen-peer-urls http://0.0.0.0:2380
    --listen-client-urls http://0.0.0.0:2379
    --initial-cluster a=http://a:2380,b=http://b:2380,c=http://c:2380
  dns: 127.0.0.1

services:
  a:
    <<: *node
    command: --name a --initial-advertise-peer-urls http://a:2380 --advertise-client-urls http://a:2379
  b:
    <<: *node
    command: --name b --initial-advertise-peer-urls http://b:2380 --advertise-client-urls http://b:2379
  c:
    <<: *node
    command: --name c --initial-advertise-peer-urls http://c:2380 --advertise-client-urls http://c:2379

networks:
  default: {internal: true}
