# The image minio. Sourced by .ci/store-image. conda-forge has no newer version.
# It follows Dockerfile.release of github.com/minio/minio: root, and variables that name absent files.
from_conda minio-server=2025.01.20 minio
add "$(command -v curl)"
with_busybox

install -D /dev/stdin root/usr/bin/docker-entrypoint.sh <<'END'
#!/bin/sh
[ "$1" != minio ] || shift
exec minio "$@"
END

build_image <<'END'
FROM scratch
COPY root /
ENV MINIO_ROOT_USER_FILE=access_key MINIO_ROOT_PASSWORD_FILE=secret_key
ENV MINIO_ACCESS_KEY_FILE=access_key MINIO_SECRET_KEY_FILE=secret_key
ENV MINIO_KMS_SECRET_KEY_FILE=kms_master_key MINIO_CONFIG_ENV_FILE=config.env
VOLUME /data
EXPOSE 9000
ENTRYPOINT ["/usr/bin/docker-entrypoint.sh"]
CMD ["minio"]
END
