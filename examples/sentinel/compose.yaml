# Three Redis servers, each with a Sentinel. A failover loses acknowledged writes, as Redis's manual
# and https://aphyr.com/posts/283-jepsen-redis describe.
#   pytest examples/sentinel            fails
#   COPIES=1 pytest examples/sentinel   passes: clients wait for a replica
name: sentinel

x-node: &node
  image: redis:7.0.15-alpine
  command: sh /start.sh
  configs: [{source: start, target: /start.sh}]
  dns: 127.0.0.1 # do not look outside for the name of a service that is down
  init: true

services:
  redis-1: {<<: *node, hostname: redis-1}
  redis-2: {<<: *node, hostname: redis-2}
  redis-3: {<<: *node, hostname: redis-3}

networks:
  default: {internal: true}

configs:
  start:
    content: |
      cd /tmp
      if [ ! -e redis.conf ]; then # Sentinel rewrites both files
          until first=$$(getent hosts redis-1); do sleep 0.1; done
          first=$${first%% *}
          echo "protected-mode no" | tee redis.conf >sentinel.conf
          echo "appendonly yes" >>redis.conf
          echo "repl-diskless-sync-delay 0" >>redis.conf
          [ "$$(hostname)" = redis-1 ] || echo "replicaof $$first 6379" >>redis.conf
          echo "sentinel monitor shop $$first 6379 2" >>sentinel.conf
          echo "sentinel down-after-milliseconds shop 3000" >>sentinel.conf
          echo "sentinel failover-timeout shop 4000" >>sentinel.conf
      fi
      redis-server /tmp/sentinel.conf --sentinel &
      exec redis-server /tmp/redis.conf

x-straybit:
  groups:
    nodes: [redis-1, redis-2, redis-3]
  healthy:
    nodes: >-
      redis-cli -p 26379 info sentinel | grep 'status=ok.*slaves=2,sentinels=3' &&
      redis-cli info replication | grep -E 'master_link_status:up|connected_slaves:2'
  write:
    nodes: >- # WAIT prints how many replicas have the write
      printf 'SADD ids $$ID\nWAIT ${COPIES:-0} 2000\n' | redis-cli | tr '\n' ' ' |
      awk '{print} !($$1 == 1 && $$2 >= ${COPIES:-0}) {exit 1} END {if (!NR) exit 1}'
  read: {nodes: redis-cli -e smembers ids}
  leader: {nodes: redis-cli role | grep -qx master}
