# The image consul. Sourced by .ci/store-image. conda-forge has no newer version.
# It follows 0.X/ of github.com/hashicorp/docker-consul: the agent runs below dumb-init, as the user consul.
from_conda consul=1.7.3 consul
from_debian dumb-init
add debian/usr/bin/dumb-init "$(command -v setpriv)"
with_busybox chown grep
mkdir -p root/consul/{config,data}
echo 'consul:x:100:1000::/home/consul:/bin/sh' >>root/etc/passwd

cat >root/usr/local/bin/docker-entrypoint.sh <<'END'
#!/usr/local/bin/dumb-init /bin/sh
set -e
data=${CONSUL_DATA_DIR:-/consul/data} config=${CONSUL_CONFIG_DIR:-/consul/config}
case $1 in
    agent) shift; set -- agent "-data-dir=$data" "-config-dir=$config" "$@" ;;
    consul) shift ;;
    version | -*) ;;
    *) exec "$@" ;;
esac
[ -z "$CONSUL_LOCAL_CONFIG" ] || printf %s "$CONSUL_LOCAL_CONFIG" >"$config/local.json"
chown 100:1000 "$data" "$config"
exec setpriv --reuid=100 --regid=1000 --clear-groups consul "$@"
END
chmod +x root/usr/local/bin/*

build_image <<'END'
FROM scratch
COPY root /
RUN chown -R 100:1000 /consul
VOLUME /consul/data
EXPOSE 8300 8301 8301/udp 8302 8302/udp 8500 8600 8600/udp
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["agent", "-dev", "-client", "0.0.0.0"]
END
