# The image traefik, for the tests of a copy's view. Sourced by .ci/store-image.
# Like the public image, it runs as root, exposes port 80, and has BusyBox.
from_conda traefik=3.7.1 traefik
with_busybox wget

build_image <<'END'
FROM scratch
COPY root /
EXPOSE 80
ENTRYPOINT ["/usr/local/bin/traefik"]
END
