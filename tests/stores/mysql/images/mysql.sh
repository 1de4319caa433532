# Part of .ci/store-image. Like the image `mysql`, as Dockerfile.oracle and docker-entrypoint.sh
# in github.com/docker-library/mysql describe it.
version=9.6.0
micromamba create --yes --quiet --prefix "$work/conda" --channel conda-forge mysql-{server,client}=$version
add "$work"/conda/bin/{mysqld,mysql,mysqladmin,mysqldump}
(cd conda && cp --recursive --parents lib/plugin share/mysql ../root/usr/local)

cat >my.cnf <<'END'
[mysqld]
basedir=/usr/local
datadir=/var/lib/mysql
socket=/var/run/mysqld/mysqld.sock
pid-file=/var/run/mysqld/mysqld.pid
skip-name-resolve
host-cache-size=0
[client]
socket=/var/run/mysqld/mysqld.sock
!includedir /etc/mysql/conf.d/
END

install /dev/stdin root/usr/local/bin/docker-entrypoint.sh <<'END'
#!/bin/bash
set -e
shopt -s nullglob
[[ $1 != -* ]] || set -- mysqld "$@"
[[ $1 == mysqld ]] || exec "$@"
if ((UID == 0)); then
    chown -R mysql /var/lib/mysql
    exec setpriv --reuid mysql --regid mysql --clear-groups "$0" "$@"
fi

first_statements() {
    echo "set sql_log_bin = 0;"
    echo "create user root identified by '$MYSQL_ROOT_PASSWORD';"
    echo "grant all on *.* to root with grant option;"
    echo "alter user root@localhost identified by '$MYSQL_ROOT_PASSWORD';"
    echo "set sql_log_bin = 1;"
    echo "${MYSQL_DATABASE:+create database if not exists $MYSQL_DATABASE; use $MYSQL_DATABASE;}"
    echo "${MYSQL_USER:+create user $MYSQL_USER identified by '$MYSQL_PASSWORD';}"
    echo "${MYSQL_USER:+${MYSQL_DATABASE:+grant all on * to $MYSQL_USER;}}"
    cat /dev/null /docker-entrypoint-initdb.d/*.sql
}

if [[ ! -e /var/lib/mysql/mysql ]]; then
    [[ ! $MYSQL_RANDOM_ROOT_PASSWORD ]] || MYSQL_ROOT_PASSWORD=$SRANDOM$SRANDOM
    [[ $MYSQL_ALLOW_EMPTY_PASSWORD ]] || : "${MYSQL_ROOT_PASSWORD:?}"
    "$@" --initialize-insecure
    "$@" --skip-networking &
    until mysqladmin --user=root --silent ping; do kill -0 $!; sleep 0.2; done
    first_statements | mysql --user=root
    kill $! && wait
fi
ln -sf /var/run/mysqld/mysqld.sock /var/lib/mysql/mysql.sock
exec "$@"
END

build_image <<END
FROM straybit-debian:bookworm-1
RUN useradd --system --uid 999 --home-dir /var/lib/mysql mysql && rm /usr/bin/python* \
 && install -d -o mysql -g mysql -m 1777 /var/lib/mysql /var/run/mysqld \
 && mkdir -p /etc/mysql/conf.d /docker-entrypoint-initdb.d
COPY root/usr/local /usr/local
COPY my.cnf /etc/
ENV MYSQL_MAJOR=innovation MYSQL_VERSION=$version
VOLUME /var/lib/mysql
EXPOSE 3306 33060
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["mysqld"]
END
