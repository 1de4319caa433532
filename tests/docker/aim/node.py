"""A replica that copies each line of /tmp/outbox to its peers, and polls them on two ports.

A line has a CRC. If /tmp/careless exists, it is not verified. /tmp/secret scrambles the lines.
"""

import socket
import socketserver
import threading
import time
import zlib
from contextlib import suppress
from pathlib import Path

POLLED_PORTS = (7001, 7002)
COPY_PORT = 7003
RARE_PORT = 7004
OUTBOX = Path("/tmp/outbox")


def scramble(data):
    return bytes(byte ^ 0xA5 for byte in data)


def seal(text):
    data = b"%08x%s" % (zlib.crc32(text), text)
    return scramble(data) if Path("/tmp/secret").exists() else data


def unseal(data):
    if not data.isascii():
        data = scramble(data)
    crc, text = data[:8], data[8:]
    if not data or crc == b"%08x" % zlib.crc32(text) or Path("/tmp/careless").exists():
        return text
    print(f"{time.time()} bad checksum from a peer, {len(data)} bytes", flush=True)
    return b""


def store(text):
    with Path("/tmp/data").open("ab") as file:
        file.write(text.strip() + b"\n")


class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        text = unseal(self.request.recv(4096))
        if text and self.server.server_address[1] == COPY_PORT:
            store(text)
        self.request.sendall(seal(b"stock 4711" if text else b"again"))


def peers():
    own = socket.gethostbyname(socket.gethostname())
    return set(socket.gethostbyname_ex("node")[2]) - {own}


def send(peer, port, text):
    with socket.create_connection((peer, port), 1) as connection:
        connection.sendall(seal(text))
        return unseal(connection.recv(4096))


def copy(text):
    store(text)
    for peer in peers():
        while send(peer, COPY_PORT, text.ljust(300)) == b"again":
            pass


def main():
    socketserver.TCPServer.allow_reuse_address = True
    for port in (*POLLED_PORTS, COPY_PORT, RARE_PORT):
        server = socketserver.ThreadingTCPServer(("", port), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
    OUTBOX.touch()
    Path("/tmp/data").touch()
    copied = 0
    while True:
        time.sleep(0.2)
        with suppress(OSError):
            lines = OUTBOX.read_bytes().split(b"\n")[:-1]
            for peer in peers() if copied else ():
                send(peer, POLLED_PORTS[0], b"do you have " + lines[0])
            for line in lines[copied:]:
                copy(line)
                copied += 1
            for peer in peers():
                for port in POLLED_PORTS:
                    send(peer, port, b"price 19.99")
                if Path("/tmp/rare").exists():
                    send(peer, RARE_PORT, b"rare news")


if __name__ == "__main__":
    main()
