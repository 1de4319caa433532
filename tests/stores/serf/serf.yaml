# Three agents. No flipped bit turns the name of one into that of another.
x-node: &node
  image: straybit-serf:bookworm
  command: serf agent -config-file /etc/serf.json
  configs: [{source: serf, target: /etc/serf.json}]
  dns: 127.0.0.1

services:
  north: {<<: *node, hostname: north}
  south: {<<: *node, hostname: south}
  west: {<<: *node, hostname: west}

configs:
  serf:
    content: |
      {
        "interface": "eth0",
        "profile": "local",
        "tags": {"role": "shop"},
        "retry_join": ["north", "south", "west"],
        "retry_interval": "1s",
        "reconnect_interval": "1s"
      }

networks:
  default: {internal: true}
