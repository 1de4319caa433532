# In the shape of https://github.com/element-hq/synapse/blob/develop/contrib/docker/docker-compose.yml
services:
  synapse:
    image: straybit-synapse:1.98.0
    restart: unless-stopped
    environment: [SYNAPSE_CONFIG_PATH=/data/homeserver.yaml]
    volumes: ["./files:/data"]
    depends_on: [db]
    ports: ["127.0.0.1::8008"]
  db:
    image: straybit-store:postgres
    environment:
      - POSTGRES_USER=synapse
      - POSTGRES_PASSWORD=only-for-this-test
      - POSTGRES_INITDB_ARGS=--encoding=UTF-8 --lc-collate=C --lc-ctype=C
    volumes: ["./schemas:/var/lib/postgresql"]

networks: {default: {internal: true}}
