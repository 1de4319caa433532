# In the shape of https://docs.gitea.com/installation/install-with-docker
services:
  server:
    image: straybit-product:gitea
    environment: [USER_UID=1000, USER_GID=1000]
    restart: always
    networks: [gitea]
    volumes:
      - ./gitea:/data
      - /etc/localtime:/etc/localtime:ro
    ports: ["127.0.0.1::3000"]

networks: {gitea: {internal: true}}
