# Part of .ci/store-image. Debian's version 2.9 loses messages that newer ones keep.
if [ "$name" = nats29 ]; then
    from_debian nats-server
    add debian/usr/sbin/nats-server
else
    GOBIN=$work CGO_ENABLED=0 PATH=$PATH:/usr/local/go/bin go install github.com/nats-io/nats-server/v2@v2.15.3
    add nats-server
fi
