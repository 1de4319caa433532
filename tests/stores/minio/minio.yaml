# Four servers with two drives each, behind nginx.
x-node: &node
  image: straybit-store:minio
  command: server http://minio{1...4}/data{1...2}
  environment:
    MINIO_ROOT_USER: shop
    MINIO_ROOT_PASSWORD: tulip-7Hq2
    MINIO_UPDATE: "off"
  dns: 127.0.0.1

services:
  minio1: {<<: *node, hostname: minio1, volumes: ["data1-1:/data1", "data1-2:/data2"]}
  minio2: {<<: *node, hostname: minio2, volumes: ["data2-1:/data1", "data2-2:/data2"]}
  minio3: {<<: *node, hostname: minio3, volumes: ["data3-1:/data1", "data3-2:/data2"]}
  minio4: {<<: *node, hostname: minio4, volumes: ["data4-1:/data1", "data4-2:/data2"]}
  nginx:
    image: nginx:alpine
    configs: [{source: nginx, target: /etc/nginx/nginx.conf}]
    ports: ["127.0.0.1::9000"]
    depends_on: [minio1, minio2, minio3, minio4]
    networks: [default, public]
    dns: 127.0.0.1

volumes:
  data1-1:
  data1-2:
  data2-1:
  data2-2:
  data3-1:
  data3-2:
  data4-1:
  data4-2:

configs:
  nginx:
    content: |
      events {}
      http {
          upstream minio {
              server minio1:9000;
              server minio2:9000;
              server minio3:9000;
              server minio4:9000;
          }
          server {
              listen 9000;
              client_max_body_size 0;
              location / {
                  proxy_pass http://minio;
                  proxy_http_version 1.1;
                  proxy_set_header Connection "";
                  proxy_set_header Host $$http_host;
              }
          }
      }

networks:
  default: {internal: true}
  public:
    driver_opts: {com.docker.network.bridge.enable_ip_masquerade: "false"}
