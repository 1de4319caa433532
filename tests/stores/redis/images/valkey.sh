# Part of .ci/store-image.
from_conda valkey-server=9.1.0 valkey-server valkey-cli
with_busybox grep
