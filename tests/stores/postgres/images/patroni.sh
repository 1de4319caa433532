# Part of .ci/store-image.
on_debian 'postgresql patroni python3-etcd' 'install -d -o postgres /data'
