# A static cluster of three members. The image has no shell.
x-node: &node
  image: straybit-store:etcd
  environment:
    ETCD_INITIAL_CLUSTER: a=http://a:2380,b=http://b:2380,c=http://c:2380
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  dns: 127.0.0.1

services:
  a:
    <<: *node
    command: >-
      etcd --data-dir /etcd-data --name a
      --initial-advertise-peer-urls http://a:2380 --advertise-client-urls http://a:2379
    volumes: ["data-a:/etcd-data"]
  b:
    <<: *node
    command: >-
      etcd --data-dir /etcd-data --name b
      --initial-advertise-peer-urls http://b:2380 --advertise-client-urls http://b:2379
    volumes: ["data-b:/etcd-data"]
  c:
    <<: *node
    command: >-
      etcd --data-dir /etcd-data --name c
      --initial-advertise-peer-urls http://c:2380 --advertise-client-urls http://c:2379
    volumes: ["data-c:/etcd-data"]

volumes: {data-a: {}, data-b: {}, data-c: {}}

networks:
  default: {internal: true}
