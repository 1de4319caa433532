# Stand-ins for public images, one in each stage. stand-ins.sh builds them.
ARG DEBIAN

# Like the public image, this has neither nftables nor any of straybit's dependencies.
FROM $DEBIAN AS python
COPY ca-certificates.crt /etc/ssl/machine.crt
ENV PIP_CERT=/etc/ssl/machine.crt

# The services of the tests use these clients, `ip` and `ss`.
FROM python AS python-with-clients
RUN pip install --no-cache-dir --root-user-action=ignore redis 'psycopg[binary]'
RUN apt-get update && apt-get install --yes --no-install-recommends iproute2 \
 && apt-get clean && rm -r /var/lib/apt/lists/*

FROM python AS servers
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends postgresql redis-server nginx nftables iproute2 \
 && apt-get clean && rm -r /var/lib/apt/lists/*

FROM servers AS postgres
RUN echo 'host all all all trust' >>/etc/postgresql/15/main/pg_hba.conf
ENV PATH=/usr/lib/postgresql/15/bin:/usr/bin:/bin
USER postgres
VOLUME /var/lib/postgresql
EXPOSE 5432
CMD ["/usr/lib/postgresql/15/bin/postgres", "-c", "config_file=/etc/postgresql/15/main/postgresql.conf", "-c", "listen_addresses=*", "-c", "ssl=off"]

FROM servers AS redis
VOLUME /data
EXPOSE 6379
CMD ["redis-server", "--protected-mode", "no", "--save", ""]

FROM servers AS nginx
RUN rm /etc/nginx/sites-enabled/default && ln -sf /dev/stderr /var/log/nginx/error.log
EXPOSE 80
CMD ["nginx", "-g", "daemon off;"]
