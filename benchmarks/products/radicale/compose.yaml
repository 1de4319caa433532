# In the shape of https://github.com/Kozea/Radicale/blob/master/compose.yaml
services:
  radicale:
    image: straybit-product:radicale
    ports: ["127.0.0.1::5232"]
    volumes: ["config:/etc/radicale", "data:/var/lib/radicale"]

volumes:
  config: {driver: local, driver_opts: {type: none, o: bind, device: ./config}}
  data: {driver: local, driver_opts: {type: none, o: bind, device: ./data}}
networks: {default: {internal: true}}
