# In the shape of https://hub.docker.com/_/wordpress
services:
  wordpress:
    image: straybit-product:wordpress
    restart: always
    ports: ["127.0.0.1::80"]
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: blog
      WORDPRESS_DB_USER: blog
      WORDPRESS_DB_PASSWORD: only-for-this-test
    volumes: ["wordpress:/var/www/html"]
  db:
    image: straybit-store:mysql
    restart: always
    environment:
      MYSQL_DATABASE: blog
      MYSQL_USER: blog
      MYSQL_PASSWORD: only-for-this-test
      MYSQL_RANDOM_ROOT_PASSWORD: "1"
    volumes: ["db:/var/lib/mysql"]

volumes: {wordpress: {}, db: {}}
networks: {default: {internal: true}}
