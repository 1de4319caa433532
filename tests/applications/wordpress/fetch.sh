# Debian replaces a version with each security update, so only the series is pinned.
debs 'wordpress=6.1.*' wordpress-theme-twentytwentythree apache2 libapache2-mod-php php-cli
mv debs wordpress
debs 'mariadb-server=1:10.11.*'
