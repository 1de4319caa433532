"""A replica that sends its ids over TCP, and a price over UDP. It keeps the ids in a file.

CHECKED lists what has a CRC: `ids`, `price` and `file`.
"""

import os
import socket
import sys
import threading
import time
import zlib
from contextlib import suppress
from pathlib import Path

CHECKED = os.environ["CHECKED"].split()
NAME = socket.gethostname()
FILE = Path("/data/ids-0001.log")
OUTBOX = Path("/tmp/outbox")
ids = []
lock = threading.Lock()


def seal(content):
    return b"%s %08x\n" % (content, zlib.crc32(content))


def unseal(line, what):
    """Return the content of a line, or None if it is checked and damaged."""
    content = line.partition(b" ")[0]
    if line and what in CHECKED and seal(content) != line:
        print(f"error: bad checksum in {what}", flush=True)
        return None
    return content


def publish():
    Path("/tmp/ids.new").write_bytes(b"\n".join(ids))
    Path("/tmp/ids.new").replace("/tmp/ids")


def store(new_id):
    with lock, FILE.open("ab") as file:
        file.write(seal(new_id))
        ids.append(new_id)
        publish()


def receive_ids():
    server = socket.create_server(("", 7000))
    while True:
        with server.accept()[0] as peer, suppress(OSError):
            peer.settimeout(2)
            if new_id := unseal(peer.recv(99), "ids"):
                store(new_id)
                peer.sendall(b"k")


def send_ids(receiver):
    with OUTBOX.open("rb") as outbox:
        outbox.seek(sent_before)
        while True:
            line = outbox.readline().strip()
            while not line or not was_delivered(line, receiver):
                time.sleep(0.1)
                line = line or outbox.readline().strip()


def was_delivered(new_id, receiver):
    with suppress(OSError), socket.create_connection((receiver, 7000), 2) as peer:
        peer.sendall(seal(new_id))
        return peer.recv(1) == b"k"
    return False


def pass_price():
    """The price goes from node-1 through node-2 to node-3, and nobody stores it."""
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.bind(("", 7001))
        while True:
            price = unseal(udp.recv(99), "price")
            if price and NAME == "node-2":
                with suppress(OSError):
                    udp.sendto(seal(price), ("node-3", 7001))


Path("/tmp/ids").unlink(missing_ok=True)
FILE.touch()
OUTBOX.touch()
sent_before = OUTBOX.stat().st_size
for stored in FILE.read_bytes().splitlines(keepends=True):
    ids.append(unseal(stored, "file") or sys.exit(1))
publish()
for node in ("node-1", "node-2", "node-3"):
    threading.Thread(
        target=send_ids, args=["127.0.0.1" if node == NAME else node], daemon=True
    ).start()
threading.Thread(target=receive_ids, daemon=True).start()
pass_price()
