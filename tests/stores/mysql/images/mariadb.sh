# Part of .ci/store-image. Galera copies a node's data with scripts, which need a whole system.
on_debian 'mariadb-server galera-4 rsync lsof procps iproute2' \
    'rm -r /etc/mysql/mariadb.conf.d/* /var/lib/mysql && install -d -o mysql /data /run/mysqld'
