# Part of .ci/store-image. Debian's HAProxy, PgBouncer and pgpool. Each service names its program.
build_image <<END
FROM straybit-debian:bookworm-1
RUN apt-get update && apt-get install --yes --no-install-recommends haproxy pgbouncer pgpool2
USER postgres
END
