# The images redis, valkey and redis62. Sourced by .ci/store-image.
# They follow the Alpine images of redis/docker-library-redis and valkey-io/valkey-container.
# Version 6.2 is for upgrades: it declares a volume, and cannot load today's snapshots.
case $name in
    redis) family=redis version=8.8.0 volume= ;;
    redis62) family=redis version=6.2.6 volume='VOLUME /data' ;;
    valkey) family=valkey version=9.1.0 volume= ;;
    *) echo "store-image: there is no recipe for $name" >&2; exit 2 ;;
esac

from_conda "$family-server=$version" "$family-server" "$family-cli"
ln -s "$family-server" "root/usr/local/bin/$family-sentinel"
add "$(command -v getent)" "$(command -v setpriv)"
with_busybox chown cp cut grep hostname id mkdir mv sed
echo "$family:x:999:1000::/data:/bin/sh" >>root/etc/passwd
echo "$family:x:1000:" >root/etc/group

# The public servers are compiled without the protected mode. Here, an option turns it off.
sed "s/FAMILY/$family/g" >root/usr/local/bin/docker-entrypoint.sh <<'END'
#!/bin/sh -e
case $1 in -* | *.conf) set -- FAMILY-server "$@" ;; esac
[ "$1" = FAMILY-server ] || exec "$@"
set -- "$@" --protected-mode no $VALKEY_EXTRA_FLAGS
umask 077
[ "$(id -u)" = 0 ] || exec "$@"
chown -R FAMILY .
exec /usr/local/bin/setpriv --reuid=999 --regid=1000 --clear-groups "$@"
END
chmod +x root/usr/local/bin/docker-entrypoint.sh

build_image <<END
FROM scratch
COPY root /
ENV PATH=/usr/local/bin:/bin
RUN mkdir /data && chown 999:1000 /data
$volume
WORKDIR /data
EXPOSE 6379
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["$family-server"]
END
