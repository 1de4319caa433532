# Three Redis servers and three Sentinels, with the times of Sentinel's tutorial.
x-node: &node
  image: straybit-store:redis
  command: --appendonly yes --replicaof redis-1 6379
  dns: 127.0.0.1
x-sentinel: &sentinel
  <<: *node
  command: sh /start.sh
  configs: [{source: start, target: /start.sh}]
  depends_on: [redis-1, redis-2, redis-3]
  healthcheck: # a replica that they have not met yet would miss the failover
    test: redis-cli -p 26379 info sentinel | grep slaves=2,sentinels=3
    interval: 1s
    start_period: 1m

services:
  redis-1: {<<: *node, command: --appendonly yes, volumes: ["data-1:/data"]}
  redis-2: {<<: *node, volumes: ["data-2:/data"]}
  redis-3: {<<: *node, volumes: ["data-3:/data"]}
  sentinel-1: *sentinel
  sentinel-2: *sentinel
  sentinel-3: *sentinel

volumes: {data-1: {}, data-2: {}, data-3: {}}

configs:
  start:
    content: |
      [ -e sentinel.conf ] || cat >sentinel.conf <<END
      sentinel monitor shop $$(getent hosts redis-1 | cut -d' ' -f1) 6379 2
      sentinel down-after-milliseconds shop 5000
      sentinel failover-timeout shop 60000
      END
      exec redis-server sentinel.conf --sentinel

networks:
  default: {internal: true}
