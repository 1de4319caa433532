"""Set up three Garage nodes, and keep them connected. Port 8000 says whether they are ready."""

import json
import os
import socketserver
import threading
import time
from contextlib import closing
from functools import cache
from http.client import HTTPConnection, HTTPException

NODES = ("storage-1", "storage-2", "storage-3")
FIRST = NODES[0]
KEY = os.environ["S3_KEY"]
HAS_KEY = threading.Event()


def call(node, endpoint, body=None):
    """Call a node's admin API."""
    headers = {"Authorization": "Bearer chaos-admin"}
    with closing(HTTPConnection(node, 3903, timeout=10)) as connection:
        if body is None:
            connection.request("GET", f"/v2/{endpoint}", headers=headers)
        else:
            connection.request("POST", f"/v2/{endpoint}", json.dumps(body), headers)
        reply = connection.getresponse()
        if reply.status != 200:
            raise OSError(f"{node}: {reply.read().decode()}")
        return json.load(reply)


def sees_all_peers(node):
    """Ask the endpoint that needs no token, which is much quicker than the others."""
    with closing(HTTPConnection(node, 3903, timeout=4)) as connection:
        connection.request("GET", "/health")
        return b"fully operational" in connection.getresponse().read()


def is_ready():
    """Return whether the key exists, and every node sees all others."""
    return HAS_KEY.is_set() and all(map(sees_all_peers, NODES))


@cache
def id_of(node):
    """Return a node's public key."""
    return next(iter(call(node, "GetNodeInfo?node=self")["success"]))


def set_up():
    """Do whichever steps are missing."""
    ids = {node: id_of(node) for node in NODES}
    for node in NODES:  # each direction has its own connection
        peers = [f"{ids[peer]}@{peer}:3901" for peer in NODES if peer != node]
        call(node, "ConnectClusterNodes", peers)
    if HAS_KEY.is_set():
        return
    if call(FIRST, "GetClusterLayout")["version"] == 0:
        roles = [{"id": ids[node], "zone": node, "capacity": 10**9, "tags": []} for node in NODES]
        call(FIRST, "UpdateClusterLayout", {"roles": roles})
        call(FIRST, "ApplyClusterLayout", {"version": 1})
    if not call(FIRST, "ListKeys"):
        call(FIRST, "ImportKey", {"accessKeyId": KEY, "secretAccessKey": os.environ["S3_SECRET"]})
    call(FIRST, f"UpdateKey?id={KEY}", {"allow": {"createBucket": True}})
    HAS_KEY.set()


def attempt(step):
    """Return the result of a step, or None if a node does not answer."""
    try:
        return step()
    except (OSError, HTTPException) as error:
        print(f"waiting: {error}")


class ReadyHandler(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"ready\n" if attempt(is_ready) else b"not ready\n")


socketserver.ThreadingTCPServer.allow_reuse_address = True
server = socketserver.ThreadingTCPServer(("127.0.0.1", 8000), ReadyHandler)
threading.Thread(target=server.serve_forever, daemon=True).start()
while True:
    if not attempt(is_ready):
        attempt(set_up)
    time.sleep(1)
