FROM straybit-application-mediawiki
RUN sed -i 's|DocumentRoot .*|DocumentRoot /var/lib/mediawiki|' /etc/apache2/sites-available/000-default.conf
STOPSIGNAL SIGWINCH
