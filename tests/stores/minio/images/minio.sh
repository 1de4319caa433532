# Part of .ci/store-image.
from_conda minio-server=2025.01.20 minio
add "$(command -v curl)"
with_busybox
