# One server, whose port is not published.
services:
  minio:
    image: straybit-store:minio
    command: minio server /data
    dns: 127.0.0.1

networks:
  default: {internal: true}

x-straybit:
  s3:
    minio: {access_key: minioadmin, secret_key: minioadmin, port: 9000}
