# Part of .ci/store-image.
from_debian etcd-server etcd-client
add debian/usr/bin/{etcd,etcdctl}
