# Three agents.
x-node: &node
  image: straybit-serf:bookworm
  command: serf agent -config-file /etc/serf.json
  configs: [{source: serf, target: /etc/serf.json}]
  dns: 127.0.0.1

services:
  agent-1: {<<: *node, hostname: agent-1}
  agent-2: {<<: *node, hostname: agent-2}
  agent-3: {<<: *node, hostname: agent-3}

configs:
  serf:
    content: |
      {
        "interface": "eth0",
        "profile": "local",
        "tags": {"role": "shop"},
        "retry_join": ["agent-1", "agent-2", "agent-3"],
        "retry_interval": "1s",
        "reconnect_interval": "1s"
      }

networks:
  default: {internal: true}
