# Part of .ci/store-image.
from_conda mongodb=5.3.2 mongod mongo
with_busybox grep
