# One server, whose port is not published.
services:
  minio:
    image: straybit-store:minio
    command: server /data
    volumes: ["data:/data"]
    dns: 127.0.0.1

volumes: {data: {}}

networks:
  default: {internal: true}

x-straybit:
  s3:
    minio: {access_key: minioadmin, secret_key: minioadmin, port: 9000}
