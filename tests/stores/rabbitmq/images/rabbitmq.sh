# RabbitMQ with the folders, the user and the defaults of its official image, and no plugin.
# .ci/store-image sources this file.
mkdir -p image/opt image/etc/rabbitmq/conf.d image/usr/local/bin
case $name in
    rabbitmq)
        micromamba create --yes --quiet --prefix "$work/conda" --channel conda-forge rabbitmq-server=4.2.5
        mkdir -p image/opt/erlang/{bin,lib}
        cp -a conda/lib/erlang conda/lib/*.so* image/opt/erlang/lib
        sed -i "s|$work/conda|/opt/erlang|" image/opt/erlang/lib/erlang/{.,erts-*}/bin/erl
        ln -s ../lib/erlang/bin/{erl,escript,epmd} image/opt/erlang/bin
        cp -a conda/lib/rabbitmq image/opt
        install=true ;;
    rabbitmq3)
        from_debian rabbitmq-server
        cp -a debian/usr/lib/rabbitmq/lib/rabbitmq_server-* image/opt/rabbitmq
        erlang=$(dpkg --field rabbitmq-server*.deb Depends | tr , '\n' | awk '$1 ~ /^erlang/ {printf "%s ", $1}')
        install="apt-get update && apt-get install --yes --no-install-recommends $erlang && rm -r /var/lib/apt/lists/*" ;;
    *) echo "store-image: there is no recipe for $name" >&2; exit 2 ;;
esac
sed -i '/^SYS_PREFIX=/c SYS_PREFIX=' image/opt/rabbitmq/sbin/rabbitmq-defaults
printf '%s\n' 'loopback_users.guest = false' 'log.console = true' >image/etc/rabbitmq/conf.d/10-defaults.conf
install /dev/stdin image/usr/local/bin/docker-entrypoint.sh <<'END'
#!/bin/sh
chown -R rabbitmq /var/lib/rabbitmq
exec setpriv --reuid=rabbitmq --regid=rabbitmq --clear-groups "$@"
END

docker build --quiet --tag "$marker" --tag "straybit-store:$name" --file - image >/dev/null <<END
FROM straybit-debian:bookworm-1
RUN $install && useradd --system --home-dir /var/lib/rabbitmq rabbitmq \
 && install -d -o rabbitmq -m 1777 /var/lib/rabbitmq /var/log/rabbitmq
COPY . /
ENV PATH=/opt/rabbitmq/sbin:/opt/erlang/bin:\$PATH HOME=/var/lib/rabbitmq LANG=C.UTF-8
VOLUME /var/lib/rabbitmq
EXPOSE 4369 5671 5672 25672
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["rabbitmq-server"]
END
exit
