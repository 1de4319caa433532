# Three nodes of RabbitMQ with a password. Each has one unbound scheduler, as they share few cores.
x-node: &node
  image: straybit-store:rabbitmq
  environment:
    RABBITMQ_DEFAULT_USER: shop
    RABBITMQ_DEFAULT_PASS: tulip-7Hq2
    RABBITMQ_ERLANG_COOKIE: shared-by-the-nodes
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: +S 1:1 +stbt u
  configs: [{source: peers, target: /etc/rabbitmq/rabbitmq.conf}]
  dns: 127.0.0.1

services:
  rabbit-1: {<<: *node, hostname: rabbit-1, volumes: ["data-1:/var/lib/rabbitmq"]}
  rabbit-2: {<<: *node, hostname: rabbit-2, volumes: ["data-2:/var/lib/rabbitmq"]}
  rabbit-3: {<<: *node, hostname: rabbit-3, volumes: ["data-3:/var/lib/rabbitmq"]}

volumes: {data-1: {}, data-2: {}, data-3: {}}

configs:
  peers:
    content: |
      cluster_formation.peer_discovery_backend = classic_config
      cluster_formation.classic_config.nodes.1 = rabbit@rabbit-1
      cluster_formation.classic_config.nodes.2 = rabbit@rabbit-2
      cluster_formation.classic_config.nodes.3 = rabbit@rabbit-3

networks:
  default: {internal: true}
