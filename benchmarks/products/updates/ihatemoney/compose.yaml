services:
  ihatemoney:
    image: straybit-ihatemoney:5.2.0
    restart: unless-stopped
    volumes: ["./database:/database"]
    ports: ["127.0.0.1::8000"]

networks: {default: {internal: true}}
