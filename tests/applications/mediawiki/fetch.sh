# Debian replaces a version with each security update, so only the series is pinned.
debs 'mediawiki=1:1.39.*' apache2 libapache2-mod-php php-cli php-mysql php-apcu
mv debs mediawiki
debs 'mariadb-server=1:10.11.*'
