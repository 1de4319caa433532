# Three servers and a client. By default, an agent that starts first would wait 30 s to join.
x-node: &node
  image: straybit-store:consul
  command: agent -server -bootstrap-expect 3
  environment:
    CHECKPOINT_DISABLE: "1"
    CONSUL_LOCAL_CONFIG: '{"retry_join": ["server-1", "server-2"], "retry_interval": "2s"}'
  dns: 127.0.0.1

services:
  server-1: {<<: *node, hostname: server-1, volumes: ["server-1:/consul/data"]}
  server-2: {<<: *node, hostname: server-2, volumes: ["server-2:/consul/data"]}
  server-3: {<<: *node, hostname: server-3, volumes: ["server-3:/consul/data"]}
  client: {<<: *node, hostname: client, command: agent, volumes: ["client:/consul/data"]}

volumes: {server-1: {}, server-2: {}, server-3: {}, client: {}}

networks:
  default: {internal: true}
