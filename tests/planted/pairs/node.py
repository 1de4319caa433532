"""Lines of a key and a value in /tmp/pairs, which a primary sends to its replica with a CRC.

The planted defect: while /tmp/careless exists, the replica does not verify it.
"""

import socket
import sys
import time
import zlib
from contextlib import suppress
from pathlib import Path

PORT = 7000
PAIRS = Path("/tmp/pairs")


def receive():
    listener = socket.create_server(("", PORT))
    while True:
        with suppress(OSError, ValueError), listener.accept()[0] as connection:
            crc, line = connection.makefile("rb").readline().split(b" ", 1)
            if int(crc) != zlib.crc32(line) and not Path("/tmp/careless").exists():
                print("bad checksum")
                continue
            with PAIRS.open("ab") as file:
                file.write(line)
            connection.sendall(b"ok")


def replicate(replica):
    confirmed = 0
    while True:
        for line in PAIRS.read_bytes().splitlines(keepends=True)[confirmed:]:
            while not send(replica, line):
                time.sleep(0.1)
            confirmed += 1
        time.sleep(0.02)


def send(replica, line):
    with suppress(OSError), socket.create_connection((replica, PORT), 2) as connection:
        connection.sendall(b"%d %s" % (zlib.crc32(line), line))
        return connection.recv(2) == b"ok"
    return False


Path("/tmp/old-rows").touch()
PAIRS.touch()
replicate(sys.argv[1]) if sys.argv[1:] else receive()
