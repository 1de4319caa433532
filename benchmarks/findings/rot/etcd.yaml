# Three members. The programs are those of Debian's packages on this machine.
name: straybit-rot-etcd

x-node: &node
  image: python:3.12-slim
  volumes: [/data, "/usr/bin/etcd:/usr/bin/etcd:ro", "/usr/bin/etcdctl:/usr/bin/etcdctl:ro"]
  command:
    - bash
    - -c
    - >-
      exec etcd --name $$HOSTNAME --data-dir /data/etcd --listen-peer-urls http://0.0.0.0:2380
      --initial-advertise-peer-urls http://$$HOSTNAME:2380
      --initial-cluster a=http://a:2380,b=http://b:2380,c=http://c:2380
  dns: 127.0.0.1

services:
  a: {<<: *node, hostname: a}
  b: {<<: *node, hostname: b}
  c: {<<: *node, hostname: c}

networks:
  default: {internal: true}

x-straybit:
  groups: {nodes: [a, b, c]}
  checks: {wal-crc: crc mismatch}
  healthy: {nodes: etcdctl endpoint health}
  write: {b: etcdctl put $$(echo $$ID | cut -c7-) $$ID}
  read: {nodes: etcdctl get --prefix --print-value-only ""}
