# Servers for tests/stores/surveys.py.
services:
  tls:
    image: straybit-store:etcd
    command: >-
      etcd --data-dir /tmp/data --listen-client-urls http://0.0.0.0:2379
      --advertise-client-urls http://tls:2379 --peer-auto-tls --listen-peer-urls https://0.0.0.0:2380
      --initial-advertise-peer-urls https://tls:2380 --initial-cluster default=https://tls:2380
    dns: 127.0.0.1

networks:
  default: {internal: true}

x-surveys:
  tls: {}
