ARG BASE
FROM $BASE AS wordpress-db
COPY debs /debs
RUN DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /debs/*.deb
VOLUME /var/lib/mysql
EXPOSE 3306

FROM $BASE AS wordpress
COPY wordpress /debs
RUN DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /debs/*.deb \
    && ln -sf /dev/stderr /var/log/apache2/error.log && ln -sf /dev/stdout /var/log/apache2/access.log \
    && sed -i 's|DocumentRoot .*|DocumentRoot /usr/share/wordpress\nFallbackResource /index.php|' \
        /etc/apache2/sites-available/000-default.conf \
    && ln -s /var/lib/wordpress/wp-content/uploads /usr/share/wordpress/wp-content/uploads
EXPOSE 80
CMD ["bash", "-c", ". /etc/apache2/envvars; rm -f $APACHE_PID_FILE; exec apache2 -DFOREGROUND"]
