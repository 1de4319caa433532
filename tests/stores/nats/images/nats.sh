# The images nats and nats29. Sourced by .ci/store-image; needs Go. From 2.15.4, NATS needs Go 1.27.
# nats29 is kept for a known bug: Debian's version 2.9 loses messages that newer ones keep.
# They follow scratch/Dockerfile of github.com/nats-io/nats-docker: root, and no shell or volume.
if [ "$name" = nats29 ]; then
    from_debian nats-server
    add debian/usr/sbin/nats-server
    mv root/usr/local/bin/nats-server root
else
    GOBIN=$work/root CGO_ENABLED=0 PATH=$PATH:/usr/local/go/bin go install github.com/nats-io/nats-server/v2@v2.15.3
fi
echo 'port: 4222, monitor_port: 8222, cluster {name: my_cluster, port: 6222}' >root/nats-server.conf

build_image <<'END'
FROM scratch
COPY root /
ENV PATH=$PATH:/
EXPOSE 4222 6222 8222
ENTRYPOINT ["/nats-server"]
CMD ["--config", "nats-server.conf"]
END
