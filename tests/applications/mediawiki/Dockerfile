ARG BASE
FROM $BASE AS mariadb
COPY debs /debs
RUN DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /debs/*.deb
VOLUME /var/lib/mysql
EXPOSE 3306
CMD ["mariadbd", "--user=mysql", "--bind-address=0.0.0.0", "--skip-name-resolve", "--init-file=/etc/mysql/init.sql"]

FROM $BASE AS mediawiki
COPY mediawiki /debs
RUN DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /debs/*.deb \
    && ln -sf /dev/stderr /var/log/apache2/error.log && ln -sf /dev/stdout /var/log/apache2/access.log
ENV MW_INSTALL_PATH=/var/lib/mediawiki
WORKDIR /var/lib/mediawiki
EXPOSE 80
CMD ["bash", "-c", ". /etc/apache2/envvars; rm -f $APACHE_PID_FILE; exec apache2 -DFOREGROUND"]
