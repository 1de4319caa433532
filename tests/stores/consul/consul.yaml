# Three servers and a client.
x-node: &node
  image: straybit-store:consul
  entrypoint: consul agent -data-dir /data -retry-join server-1 -retry-join server-2 -retry-interval 2s
  environment: {CHECKPOINT_DISABLE: "1"}
  dns: 127.0.0.1

services:
  server-1: &server {<<: *node, command: -server -bootstrap-expect 3}
  server-2: *server
  server-3: *server
  client: *node

networks:
  default: {internal: true}
