FROM straybit-application-wordpress
RUN rm /usr/share/wordpress/wp-content/uploads /usr/share/wordpress/.htaccess /var/www/html/index.html \
    && cp --recursive --dereference /usr/share/wordpress /usr/src/wordpress \
    && sed -i 's|DocumentRoot .*|DocumentRoot /var/www/html|' /etc/apache2/sites-available/000-default.conf
COPY wp-config.php /usr/src/wordpress/
COPY entrypoint.sh /usr/local/bin/docker-entrypoint.sh
WORKDIR /var/www/html
VOLUME /var/www/html
STOPSIGNAL SIGWINCH
ENTRYPOINT ["docker-entrypoint.sh"]
