# A primary with an append-only file, and a replica that writes a snapshot when it stops.
name: straybit-rot-redis

x-node: &node
  image: redis:7-alpine
  working_dir: /data
  dns: 127.0.0.1

services:
  primary:
    <<: *node
    command: redis-server --protected-mode no --appendonly yes --repl-diskless-sync-delay 0
  replica:
    <<: *node
    command: redis-server --protected-mode no --save 3600 1 --replicaof primary 6379

networks:
  default: {internal: true}

x-straybit:
  groups: {nodes: [primary, replica]}
  checks: {rdb-crc: Wrong RDB checksum}
  healthy:
    primary: redis-cli -e ping
    replica: redis-cli role | grep -qx connected
  write: {primary: redis-cli -e sadd ids $$ID}
  read: {nodes: redis-cli -e smembers ids}
