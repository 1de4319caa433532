"""Reads the copy of an etcd member with etcdctl."""

import json
from base64 import b64decode


def read(node):
    output = node.run("etcdctl", "get", "--prefix", "straybit_", "--consistency=s", "-w", "json")
    values = {}
    for pair in json.loads(output).get("kvs", ()):
        path = b64decode(pair["key"]).decode(errors="replace")
        values[path.partition("/")[2]] = b64decode(pair["value"])
    return values
