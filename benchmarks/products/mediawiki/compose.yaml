# In the shape of https://hub.docker.com/_/mediawiki
x-mediawiki: &mediawiki
  image: straybit-product:mediawiki
  restart: always
  links: [database]
  volumes:
    - images:/var/lib/mediawiki/images
    - ./LocalSettings.php:/etc/mediawiki/LocalSettings.php

services:
  mediawiki:
    <<: *mediawiki
    ports: ["127.0.0.1::80"]
  jobrunner:
    <<: *mediawiki
    user: www-data
    command: bash -c 'trap exit TERM; while true; do php maintenance/runJobs.php --maxjobs=20 & wait; sleep 1; done'
    stop_signal: SIGTERM
  database:
    image: straybit-store:mariadb
    restart: always
    environment:
      MYSQL_DATABASE: wiki
      MYSQL_USER: wiki
      MYSQL_PASSWORD: only-for-this-test
      MYSQL_RANDOM_ROOT_PASSWORD: "yes"
    volumes: ["db:/var/lib/mysql"]

volumes: {images: {}, db: {}}
networks: {default: {internal: true}}
