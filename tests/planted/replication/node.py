"""A set of ids that is replicated over UDP. Clients append to /tmp/inbox, and read /tmp/ids.

A node sends each of its ids until the peer confirms it.
The planted defect: while /tmp/no-retry exists, it sends each id only once.
"""

import socket
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

PORT = 7000
INTERVAL_S = 0.1
INBOX = Path("/tmp/inbox")
IDS = Path("/tmp/ids")
NO_RETRY = Path("/tmp/no-retry")


def store(id):
    if id not in IDS.read_text().split():
        with IDS.open("a") as file:
            file.write(f"{id}\n")


def receive():
    while True:
        datagram, sender = sock.recvfrom(1000)
        kind, peer, id = datagram.decode().split()
        if kind == "put":
            store(id)
            sock.sendto(f"confirm {peer} {id}".encode(), sender)
        else:
            done[peer].add(id)


def replicate(peer):
    while True:
        with suppress(OSError):  # a killed peer has no address
            for id in set(INBOX.read_text().split()) - done[peer]:
                sock.sendto(f"put {peer} {id}".encode(), (peer, PORT))
                if NO_RETRY.exists():
                    done[peer].add(id)
        time.sleep(INTERVAL_S)


done = {peer: set() for peer in sys.argv[1:]}
sock = socket.socket(type=socket.SOCK_DGRAM)
sock.bind(("", PORT))
INBOX.touch()
IDS.touch()
for name in done:
    threading.Thread(target=replicate, args=[name], daemon=True).start()
receive()
