# Makes stand-ins for public images, for an engine that reaches no image registry. Part of .ci/engine.
toxiproxy_version=2.12.0
debian=straybit-debian:bookworm-1 # raise the number of an image when its recipe changes
base=straybit-base:bookworm-3

have() { docker image inspect "$1" >/dev/null 2>&1; }

# Debian with Python and pip. Its apt uses this machine's mirror.
debian_image() {
    have "$debian" && return
    "$ci/packages" debootstrap:debootstrap
    say "makes an image of Debian"
    local mirror root
    mirror=$("$ci/debian-mirror")
    root=$(mktemp -d)
    chmod 755 "$root" # it becomes the image's /
    quietly debootstrap --variant=minbase --include=python3,python3-pip,ca-certificates bookworm "$root" "$mirror" ||
        die "debootstrap could not make a Debian"
    rm -rf "$root"/usr/lib/python3.11/EXTERNALLY-MANAGED "$root"/var/cache/apt/{archives/*.deb,*.bin} "$root"/var/lib/apt/lists/*
    ln -sf python3 "$root/usr/bin/python"
    echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/no-sync"
    tar -C "$root" -c . | docker import - "$debian" >/dev/null || die "the image of Debian could not be imported"
    rm -rf "$root"
}

# Build one stage of stand-ins.Dockerfile. The context has the authorities that this machine trusts.
build_stand_in() {
    local stage=$1 image=$2
    debian_image
    quietly docker build --file "$ci/stand-ins.Dockerfile" --build-arg "DEBIAN=$debian" --target "$stage" --tag "$image" /etc/ssl/certs ||
        die "the stand-in $image could not be built"
}

base_image() {
    have "$base" || build_stand_in servers "$base"
    export STRAYBIT_BASE=${STRAYBIT_BASE:-$base}
}

toxiproxy_image() {
    local image=straybit-toxiproxy:$toxiproxy_version flags="-s -w -X github.com/Shopify/toxiproxy/v2.Version=$toxiproxy_version"
    if ! have "$image"; then
        local part
        for part in server cli; do
            [ -x "$cache/bin/$part" ] && continue
            command -v go >/dev/null || die "real Toxiproxy is built with Go, and there is none on the path: install Go 1.23 or newer"
            say "builds Toxiproxy's $part"
            GOBIN=$cache/bin CGO_ENABLED=0 quietly go install -ldflags "$flags" "github.com/Shopify/toxiproxy/v2/cmd/$part@v$toxiproxy_version" || die "Toxiproxy's $part could not be built"
        done
        local context; context=$(mktemp -d)
        cp "$cache/bin/server" "$context/toxiproxy" && cp "$cache/bin/cli" "$context/toxiproxy-cli"
        printf 'FROM scratch\nCOPY toxiproxy toxiproxy-cli /\nEXPOSE 8474\nENTRYPOINT ["/toxiproxy"]\nCMD ["-host=0.0.0.0"]\n' >"$context/Dockerfile"
        quietly docker build --network none -t "$image" "$context" || die "the image of Toxiproxy could not be built"
        rm -rf "$context"
    fi
    export STRAYBIT_TOXIPROXY_IMAGE=$image
}

# The images that tests/ names, and the exact versions that examples/ names.
public_images() {
    build_public_images
    docker tag nginx:alpine nginx:1.22.1-alpine
    docker tag postgres:16-alpine postgres:16.4-alpine
    docker tag python:3.12-slim python:3.12.7-slim
    docker tag redis:7-alpine redis:7.0.15-alpine
}

build_public_images() {
    local marker
    marker=straybit-stand-ins:$(cat "$ci/stand-ins.Dockerfile" /etc/ssl/certs/ca-certificates.crt | cksum | cut -d' ' -f1)
    have "$marker" && return
    say "makes stand-ins for the images of PostgreSQL, Redis, Python and nginx"
    build_stand_in postgres postgres:16-alpine
    build_stand_in redis redis:7-alpine
    build_stand_in nginx nginx:alpine
    build_stand_in python python:3.11-slim-bookworm
    build_stand_in python-with-clients python:3.12-slim
    docker tag nginx:alpine "$marker"
}
