ARG BASE
FROM $BASE AS mongo
COPY conda /opt/mongodb
VOLUME /data/db
EXPOSE 27017
CMD ["/opt/mongodb/bin/mongod", "--bind_ip_all"]

FROM $BASE AS parse-server
COPY debs /debs
RUN DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /debs/*.deb
COPY parse /parse
WORKDIR /parse
EXPOSE 1337
CMD ["node", "node_modules/.bin/parse-server", "config.json"]
