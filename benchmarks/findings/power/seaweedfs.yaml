# Master, volume server, filer and S3 in one process. The health check turns fsync on.
services:
  store:
    image: chrislusf/seaweedfs:4.18
    entrypoint: weed
    command: >-
      server -dir=/data -ip=127.0.0.1 -ip.bind=0.0.0.0 -master.peers=none -master.telemetry=false
      -master.volumeSizeLimitMB=64 -volume.max=100 -s3 -s3.ip.bind=0.0.0.0 -s3.port=9000
    environment: {AWS_ACCESS_KEY_ID: chaos, AWS_SECRET_ACCESS_KEY: chaos-secret}
    healthcheck:
      test: >-
        test -e /tmp/configured || { echo fs.configure -locationPrefix=/buckets/ -fsync -apply |
        weed shell -master=127.0.0.1:9333 | grep 'fsync.*true' && : >/tmp/configured; }
      interval: 2s
      retries: 30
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
