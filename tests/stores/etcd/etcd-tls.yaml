# Three members that ask their clients for a certificate. etcdctl finds one in its variables.
x-node: &node
  image: straybit-store:etcd
  environment:
    ETCD_INITIAL_CLUSTER: a=http://a:2380,b=http://b:2380,c=http://c:2380
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
    ETCD_CERT_FILE: /tls/server.pem
    ETCD_KEY_FILE: /tls/server.pem
    ETCD_TRUSTED_CA_FILE: /tls/ca.pem
    ETCD_CLIENT_CERT_AUTH: "true"
    ETCDCTL_ENDPOINTS: https://localhost:2379
    ETCDCTL_CACERT: /tls/ca.pem
    ETCDCTL_CERT: /tls/client.pem
    ETCDCTL_KEY: /tls/client.pem
  dns: 127.0.0.1

services:
  a:
    <<: *node
    command: >-
      etcd --data-dir /etcd-data --name a
      --initial-advertise-peer-urls http://a:2380 --advertise-client-urls https://a:2379
    volumes: ["data-a:/etcd-data", "./tls:/tls:ro"]
  b:
    <<: *node
    command: >-
      etcd --data-dir /etcd-data --name b
      --initial-advertise-peer-urls http://b:2380 --advertise-client-urls https://b:2379
    volumes: ["data-b:/etcd-data", "./tls:/tls:ro"]
  c:
    <<: *node
    command: >-
      etcd --data-dir /etcd-data --name c
      --initial-advertise-peer-urls http://c:2380 --advertise-client-urls https://c:2379
    volumes: ["data-c:/etcd-data", "./tls:/tls:ro"]

volumes: {data-a: {}, data-b: {}, data-c: {}}

networks:
  default: {internal: true}
