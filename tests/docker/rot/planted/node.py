"""One of two replicas of a set of ids. Each id has a file with its CRC, and a line in a journal.

A request is one line. `behave NAME` chooses what the node does about a wrong CRC.
"""

import os
import socket
import socketserver
from pathlib import Path
from zlib import crc32

PEER = os.environ["PEER"]
DATA = Path("/data")
HAS_MET_DAMAGE = DATA / "damaged"
BEHAVIOUR = Path("/tmp/behaviour")


def behaviour():
    return BEHAVIOUR.read_text() if BEHAVIOUR.exists() else "repairs"


def ask_peer(line):
    with socket.create_connection((PEER, 7000), timeout=5) as connection:
        connection.sendall(f"{line}\n".encode())
        return connection.makefile().read().split()[-2]


def store(name, value):
    draft = DATA / f"{os.urandom(8).hex()}.draft"
    draft.write_text(f"{crc32(value.encode()):08x}{value}")
    draft.rename(DATA / f"{name}.record")
    return value


def load(name):
    text = (DATA / f"{name}.record").read_text()
    value = text[8:]
    if behaviour() == "no-check" or text[:8] == f"{crc32(value.encode()):08x}":
        return value
    if behaviour() not in ("repairs-silently", "crashes"):
        print("bad record checksum", flush=True)
    if behaviour() in ("exits", "crashes"):
        os._exit(1)
    if behaviour() == "exits-at-writes":
        HAS_MET_DAMAGE.touch()
        raise ValueError(name)
    if behaviour() == "only-logs":
        return value
    if behaviour() == "repairs-from-damage":
        return ask_peer(f"store {name} {store(name, value)}")
    right = ask_peer(f"load {name}")
    if behaviour() != "never-repairs":
        store(name, right)
    return value if behaviour() == "repairs-too-late" else right


def write(value):
    if HAS_MET_DAMAGE.exists():
        os._exit(1)
    ask_peer(f"store {value} {value}")
    with (DATA / "journal").open("a") as journal:  # nothing ever reads it
        print(value, file=journal)
    return store(value, value)


def read():
    return "\n".join(load(path.stem) for path in DATA.glob("*.record"))


COMMANDS = {
    "behave": BEHAVIOUR.write_text,
    "load": load,
    "ping": str,
    "read": read,
    "store": store,
    "write": write,
}


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        command, *arguments = self.rfile.readline().decode().split()
        self.wfile.write(f"{COMMANDS[command](*arguments)}\nok\n".encode())


if not (DATA / "price.record").exists():
    store("price", "apple=19.99")
    store("note", "a-private-note")
    (DATA / "outside").symlink_to("/etc")
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
