# Part of .ci/store-image.
from_conda consul=1.7.3 consul
with_busybox grep
