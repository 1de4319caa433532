"""Reads the copy of a Consul server with its own program."""

import json
from base64 import b64decode


def read(node):
    pairs = json.loads(node.run("consul", "kv", "export", "-stale"))
    return {pair["key"].partition("/")[2]: b64decode(pair["value"]) for pair in pairs}
