name: straybit-rot-planted

x-node: &node
  build: .
  pull_policy: build
  restart: on-failure
  dns: 127.0.0.1
  init: true

services:
  a: {<<: *node, environment: {PEER: b}, volumes: ["data-a:/data", "data-b:/peer:ro"]}
  b: {<<: *node, environment: {PEER: a}, volumes: ["data-b:/data"]}

volumes: {data-a: {}, data-b: {}}

networks:
  default: {internal: true}

x-straybit:
  groups: {nodes: [a, b]}
  checks: {record-crc: bad record checksum}
  healthy: {nodes: ask ping}
  state: {nodes: ask load price}
  write: {a: ask write $$ID}
  read: {nodes: ask read}
