# Servers for tests/stores/surveys.py.
services:
  synced:
    image: straybit-store:nats
    command: -c /nats.conf
    configs: [{source: nats, target: /nats.conf}]
    dns: 127.0.0.1

configs:
  nats:
    content: |
      jetstream {
        store_dir: /tmp/data
        sync_interval: always
      }

networks:
  default: {internal: true}

x-surveys:
  synced: {storage: memory}
