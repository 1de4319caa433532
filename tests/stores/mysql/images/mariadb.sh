# Part of .ci/store-image. Like the image `mariadb`, as 11.8/Dockerfile and its docker-entrypoint.sh
# in github.com/MariaDB/mariadb-docker describe it. Debian trixie has MariaDB 11.8.
install /dev/stdin docker-entrypoint.sh <<'END'
#!/bin/bash
set -e
shopt -s nullglob
[[ $1 != -* ]] || set -- mariadbd "$@"
[[ $1 == mariadbd ]] || exec "$@"
if ((UID == 0)); then
    chown -R mysql /var/lib/mysql
    exec setpriv --reuid mysql --regid mysql --clear-groups "$0" "$@"
fi

first_statements() {
    echo "set sql_log_bin = 0;"
    echo "grant all on *.* to root identified by '$MARIADB_ROOT_PASSWORD' with grant option;"
    echo "alter user root@localhost identified by '$MARIADB_ROOT_PASSWORD';"
    echo "drop user if exists root@'127.0.0.1', root@'::1', root@'$HOSTNAME';"
    echo "set sql_log_bin = 1;"
    if [[ $MARIADB_MASTER_HOST ]]; then
        echo "change master to master_host = '$MARIADB_MASTER_HOST', master_connect_retry = 10,"
        echo "master_user = '$MARIADB_REPLICATION_USER', master_password = '$MARIADB_REPLICATION_PASSWORD';"
    elif [[ $MARIADB_REPLICATION_USER ]]; then
        echo "grant replication replica on *.* to $MARIADB_REPLICATION_USER identified by '$MARIADB_REPLICATION_PASSWORD';"
    fi
    echo "${MARIADB_DATABASE:+create database if not exists $MARIADB_DATABASE; use $MARIADB_DATABASE;}"
    echo "${MARIADB_USER:+create user $MARIADB_USER identified by '$MARIADB_PASSWORD';}"
    echo "${MARIADB_USER:+${MARIADB_DATABASE:+grant all on * to $MARIADB_USER;}}"
    cat /dev/null /docker-entrypoint-initdb.d/*.sql
}

if [[ ! -e /var/lib/mysql/mysql ]]; then
    for name in DATABASE USER PASSWORD ROOT_PASSWORD RANDOM_ROOT_PASSWORD; do
        older=MYSQL_$name
        [[ ! ${!older} ]] || declare "MARIADB_$name=${!older}"
    done
    [[ ! $MARIADB_RANDOM_ROOT_PASSWORD ]] || MARIADB_ROOT_PASSWORD=$SRANDOM$SRANDOM
    [[ $MARIADB_ALLOW_EMPTY_ROOT_PASSWORD ]] || : "${MARIADB_ROOT_PASSWORD:?}"
    mariadb-install-db --datadir=/var/lib/mysql --skip-test-db --auth-root-authentication-method=normal >/dev/null
    "$@" --skip-networking --skip-slave-start --wsrep-on=off --skip-ssl &
    until mariadb-admin --user=root --skip-ssl --silent ping; do kill -0 $!; sleep 0.2; done
    first_statements | mariadb --user=root --skip-ssl
    kill $! && wait
fi
exec "$@"
END

build_image <<'END'
FROM straybit-debian:bookworm-1
RUN useradd --system --uid 999 --home-dir /var/lib/mysql mysql \
 && sed -i s/bookworm/trixie/ /etc/apt/sources.list && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends mariadb-server galera-4 rsync lsof procps iproute2 \
 && apt-get clean && rm -rf /var/lib/apt/lists/* /var/lib/mysql /var/lib/mariadb /usr/bin/python*
RUN install -d -o mysql -g mysql /var/lib/mysql /run/mysqld && chmod 1777 /run/mysqld && mkdir /docker-entrypoint-initdb.d \
 && printf '%s\n' '[mariadbd]' datadir=/var/lib/mysql pid-file=/run/mysqld/mysqld.pid skip-name-resolve host-cache-size=0 \
    >/etc/mysql/mariadb.conf.d/50-server.cnf
COPY docker-entrypoint.sh /usr/local/bin/
ENV LANG=C.UTF-8
VOLUME /var/lib/mysql
EXPOSE 3306
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["mariadbd"]
END
