# Three members that ask their clients for a certificate. etcdctl finds one in its variables.
x-node: &node
  image: straybit-store:etcd
  entrypoint: >-
    etcd --data-dir /data/etcd --listen-peer-urls http://0.0.0.0:2380
    --listen-client-urls https://0.0.0.0:2379 --advertise-client-urls https://localhost:2379
    --cert-file /tls/server.pem --key-file /tls/server.pem --trusted-ca-file /tls/ca.pem --client-cert-auth
    --initial-cluster a=http://a:2380,b=http://b:2380,c=http://c:2380
  environment:
    ETCDCTL_ENDPOINTS: https://localhost:2379
    ETCDCTL_CACERT: /tls/ca.pem
    ETCDCTL_CERT: /tls/client.pem
    ETCDCTL_KEY: /tls/client.pem
  volumes: ["./tls:/tls:ro"]
  dns: 127.0.0.1

services:
  a: {<<: *node, command: --name a --initial-advertise-peer-urls http://a:2380}
  b: {<<: *node, command: --name b --initial-advertise-peer-urls http://b:2380}
  c: {<<: *node, command: --name c --initial-advertise-peer-urls http://c:2380}

networks:
  default: {internal: true}
