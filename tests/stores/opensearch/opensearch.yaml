# Three nodes without the security plugin.
x-node: &node
  image: straybit-store:opensearch
  dns: 127.0.0.1

x-settings: &settings
  cluster.name: shop
  discovery.seed_hosts: search-1,search-2,search-3
  cluster.initial_cluster_manager_nodes: search-1,search-2,search-3
  OPENSEARCH_JAVA_OPTS: -Xms384m -Xmx384m
  DISABLE_INSTALL_DEMO_CONFIG: "true"
  DISABLE_SECURITY_PLUGIN: "true"

services:
  search-1:
    <<: *node
    environment: {<<: *settings, node.name: search-1}
    volumes: ["data-1:/usr/share/opensearch/data"]
  search-2:
    <<: *node
    environment: {<<: *settings, node.name: search-2}
    volumes: ["data-2:/usr/share/opensearch/data"]
  search-3:
    <<: *node
    environment: {<<: *settings, node.name: search-3}
    volumes: ["data-3:/usr/share/opensearch/data"]

volumes: {data-1: {}, data-2: {}, data-3: {}}

networks:
  default: {internal: true}
