# A dedicated master, which has no copy of any index, and a data node.
x-node: &node
  image: straybit-store:opensearch
  dns: 127.0.0.1

x-settings: &settings
  discovery.seed_hosts: search-master
  cluster.initial_cluster_manager_nodes: search-master
  DISABLE_INSTALL_DEMO_CONFIG: "true"
  DISABLE_SECURITY_PLUGIN: "true"

services:
  search-data:
    <<: *node
    environment: {<<: *settings, node.name: search-data, node.roles: data}
    volumes: ["data:/usr/share/opensearch/data"]
  search-master:
    <<: *node
    environment: {<<: *settings, node.name: search-master, node.roles: cluster_manager}
    volumes: ["master:/usr/share/opensearch/data"]

volumes: {data: {}, master: {}}

networks:
  default: {internal: true}
