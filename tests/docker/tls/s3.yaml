# SeaweedFS behind nginx, with HTTPS on both links. nginx verifies the certificate of the storage.
x-keys: &keys
  volumes: ["${KEYS}:/keys:ro"]
  dns: 127.0.0.1
  init: true
services:
  storage:
    <<: *keys
    image: chrislusf/seaweedfs:4.18
    entrypoint: weed
    command: >-
      server -dir=/data -ip=127.0.0.1 -master.peers=none -master.telemetry=false
      -master.volumeSizeLimitMB=64 -volume.max=100
      -s3 -s3.ip.bind=0.0.0.0 -s3.port.iceberg=0
      -s3.port.https=8443 -s3.cert.file=/keys/server.crt -s3.key.file=/keys/server.key
    environment: {AWS_ACCESS_KEY_ID: chaos, AWS_SECRET_ACCESS_KEY: chaos-secret}
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8333/healthz"]
      interval: 1s
      retries: 120
    networks: [cluster]
  lb:
    <<: *keys
    image: nginx:alpine
    configs: [{source: nginx, target: /etc/nginx/nginx.conf}]
    depends_on: [storage]
    ports: ["127.0.0.1::443"]
    networks: [cluster, public]
networks:
  cluster: {internal: true}
  public: {}
configs:
  nginx:
    content: |
      error_log stderr;
      events {}
      http {
          access_log off;
          server {
              listen 443 ssl;
              ssl_certificate /keys/server.crt;
              ssl_certificate_key /keys/server.key;
              location / {
                  proxy_pass https://storage:8443;
                  proxy_ssl_verify on;
                  proxy_ssl_name localhost;
                  proxy_ssl_trusted_certificate /keys/server.crt;
                  proxy_http_version 1.1;
                  proxy_set_header Host $$http_host;
              }
          }
      }
x-straybit:
  copy: false
  s3:
    lb: {access_key: chaos, secret_key: chaos-secret, https: true}
  tls:
    storage: {certificate: /keys/server.crt, key: /keys/server.key}
