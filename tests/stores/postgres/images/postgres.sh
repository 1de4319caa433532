# Part of .ci/store-image. Like the image `postgres`, as 18/trixie/Dockerfile and its
# docker-entrypoint.sh in github.com/docker-library/postgres describe it.
version=18.6
prefix=/usr/lib/postgresql/18
micromamba create --yes --quiet --prefix "$work/conda" --relocate-prefix $prefix --channel conda-forge postgresql=$version

install /dev/stdin docker-entrypoint.sh <<'END'
#!/bin/bash
set -e
shopt -s nullglob
[[ $1 != -* ]] || set -- postgres "$@"
[[ $1 == postgres ]] || exec "$@"
mkdir -p "$PGDATA"
chmod 700 "$PGDATA"
if ((UID == 0)); then
    chown -R postgres "$PGDATA"
    HOME=~postgres exec setpriv --reuid postgres --regid postgres --clear-groups "$0" "$@"
fi

if [[ ! -e $PGDATA/PG_VERSION ]]; then
    : "${POSTGRES_USER:=postgres}" "${POSTGRES_DB:=$POSTGRES_USER}" "${POSTGRES_HOST_AUTH_METHOD:=scram-sha-256}"
    [[ $POSTGRES_HOST_AUTH_METHOD == trust ]] || : "${POSTGRES_PASSWORD:?}"
    initdb -U "$POSTGRES_USER" --pwfile <(echo "$POSTGRES_PASSWORD") $POSTGRES_INITDB_ARGS
    echo "host all all all $POSTGRES_HOST_AUTH_METHOD" >>"$PGDATA/pg_hba.conf"
    pg_ctl start --options "${*:2} -c listen_addresses= -p 5432"
    [[ $POSTGRES_DB == postgres ]] || createdb -U "$POSTGRES_USER" "$POSTGRES_DB"
    for file in /docker-entrypoint-initdb.d/*; do
        case $file in
            *.sh) source "$file" ;;
            *.sql) psql -v ON_ERROR_STOP=1 -U "$POSTGRES_USER" -f "$file" "$POSTGRES_DB" ;;
        esac
    done
    pg_ctl stop
fi
exec "$@"
END

build_image <<END
FROM straybit-debian:bookworm-1
COPY conda $prefix
RUN useradd --system --uid 999 --home-dir /var/lib/postgresql postgres && rm /usr/bin/python* \
 && install -d -o postgres -g postgres -m 1777 /var/lib/postgresql && mkdir /docker-entrypoint-initdb.d \
 && echo "listen_addresses = '*'" >>$prefix/share/postgresql.conf.sample
COPY docker-entrypoint.sh /usr/local/bin/
ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:$prefix/bin LANG=C.UTF-8
ENV PG_MAJOR=18 PG_VERSION=$version PGDATA=/var/lib/postgresql/18/docker
VOLUME /var/lib/postgresql
EXPOSE 5432
STOPSIGNAL SIGINT
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["postgres"]
END
