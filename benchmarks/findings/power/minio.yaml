# One server with one drive, and its defaults. `.ci/store-image minio` makes the image.
services:
  store:
    image: straybit-store:minio
    command: minio server /data
    environment: {MINIO_ROOT_USER: chaos, MINIO_ROOT_PASSWORD: chaos-secret, MINIO_UPDATE: "off"}
    volumes: ["${FOLDER:-data}:/data"]
    ports: ["127.0.0.1::9000"]
    dns: 127.0.0.1

volumes: {data: {}}

networks:
  default:
    driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}

x-straybit:
  s3:
    store: {access_key: chaos, secret_key: chaos-secret}
