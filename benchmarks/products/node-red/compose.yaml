# In the shape of https://nodered.org/docs/getting-started/docker
services:
  node-red:
    image: straybit-product:node-red
    environment: [TZ=Europe/Lisbon]
    ports: ["127.0.0.1::1880"]
    networks: [flows]
    volumes: ["data:/data"]

volumes: {data: {}}
networks: {flows: {internal: true}}
