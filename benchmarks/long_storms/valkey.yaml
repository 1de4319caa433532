# Three Valkey servers, each with a Sentinel. A write counts once all of them have synced it.
x-node: &node
  image: straybit-store:valkey
  command: sh /start.sh
  configs: [{source: start, target: /start.sh}]
  dns: 127.0.0.1
  init: true
  volumes: [/data]

services:
  valkey-1: {<<: *node, hostname: valkey-1, networks: {default: {ipv4_address: 10.231.7.11}}}
  valkey-2: {<<: *node, hostname: valkey-2, networks: {default: {ipv4_address: 10.231.7.12}}}
  valkey-3: {<<: *node, hostname: valkey-3, networks: {default: {ipv4_address: 10.231.7.13}}}

networks:
  default: {internal: true, ipam: {config: [{subnet: 10.231.7.0/24}]}}

configs:
  start:
    content: |
      if [ ! -e valkey.conf ]; then # Sentinel rewrites both files
          printf '%s\n' "protected-mode no" "appendonly yes" "appendfsync always" \
              "repl-diskless-sync-delay 0" "min-replicas-to-write 2" >valkey.conf
          [ "$$HOSTNAME" = valkey-1 ] || echo "replicaof 10.231.7.11 6379" >>valkey.conf
          printf '%s\n' "protected-mode no" "sentinel monitor shop 10.231.7.11 6379 2" \
              "sentinel down-after-milliseconds shop 3000" \
              "sentinel failover-timeout shop 4000" >sentinel.conf
      fi
      valkey-server /data/sentinel.conf --sentinel &
      exec valkey-server /data/valkey.conf

x-straybit:
  groups:
    nodes: [valkey-1, valkey-2, valkey-3]
  healthy:
    nodes: >-
      valkey-cli -p 26379 info sentinel | grep 'status=ok.*slaves=2,sentinels=3' &&
      valkey-cli info replication | grep -E 'master_link_status:up|connected_slaves:2'
  write:
    nodes: >- # WAITAOF prints whether this server has synced the write, and how many replicas have
      echo $$(printf 'SADD ids $$ID\nWAITAOF 1 2 2000\n' | valkey-cli) | grep -x '1 1 2'
  read: {nodes: valkey-cli -e smembers ids}
  leader: {nodes: valkey-cli role | grep -qx master}
