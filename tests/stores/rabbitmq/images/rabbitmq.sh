# RabbitMQ with the folders, the user and the defaults of the image of docker-library/rabbitmq, and no plugin.
# .ci/store-image sources this file.
mkdir -p image/opt image/etc/rabbitmq/conf.d image/usr/local/bin
micromamba create --yes --quiet --prefix "$work/conda" --channel conda-forge rabbitmq-server=4.2.5
mkdir -p image/opt/erlang/{bin,lib}
cp -a conda/lib/erlang conda/lib/*.so* image/opt/erlang/lib
sed -i "s|$work/conda|/opt/erlang|" image/opt/erlang/lib/erlang/{.,erts-*}/bin/erl
ln -s ../lib/erlang/bin/{erl,escript,epmd} image/opt/erlang/bin
cp -a conda/lib/rabbitmq image/opt
sed -i '/^SYS_PREFIX=/c SYS_PREFIX=' image/opt/rabbitmq/sbin/rabbitmq-defaults
printf '%s\n' 'loopback_users.guest = false' 'log.console = true' >image/etc/rabbitmq/conf.d/10-defaults.conf
install /dev/stdin image/usr/local/bin/docker-entrypoint.sh <<'END'
#!/bin/sh
chown -R rabbitmq /var/lib/rabbitmq
exec setpriv --reuid=rabbitmq --regid=rabbitmq --clear-groups "$@"
END

build_image <<END
FROM straybit-debian:bookworm-1
RUN useradd --system --uid 999 --home-dir /var/lib/rabbitmq rabbitmq \
 && install -d -o rabbitmq -m 1777 /var/lib/rabbitmq /var/log/rabbitmq
COPY image /
ENV PATH=/opt/rabbitmq/sbin:/opt/erlang/bin:\$PATH HOME=/var/lib/rabbitmq LANG=C.UTF-8
VOLUME /var/lib/rabbitmq
EXPOSE 4369 5671 5672 25672
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["rabbitmq-server"]
END
