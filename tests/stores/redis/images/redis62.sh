# Part of .ci/store-image. Version 6.2 cannot load the snapshots of 7.0.
from_conda redis-server=6.2.6 redis-server redis-cli
with_busybox grep
