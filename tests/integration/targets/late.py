"""Shops that silently accept a wrong price,
which causes a different kind of damage later in each.
"""

import socket
import sys

from quick import quick

from straybit.target import Answer, System

TILL = """
import os, pathlib, socketserver, sys

disk = pathlib.Path(sys.argv[2])

class Till(socketserver.BaseRequestHandler):
    price = disk.read_bytes() if disk.exists() else b"19.99"
    told = []

    def handle(self):
        words = self.request.recv(99)
        if words[:1].isdigit():
            disk.write_bytes(words.partition(b" ")[0])
            self.told.append(disk.read_bytes())
        if words == b"add up" and set(self.told) != {b"19.99"}:
            os._exit(3)
        self.request.sendall(self.price)

socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer(("127.0.0.1", int(sys.argv[1])), Till).serve_forever()
"""


class Late(System):
    """It crashes when its client adds up the prices, which it does from the second time on."""

    asked = 0

    def start(self, backend):
        self.server = ("127.0.0.1", backend.port())
        backend.run(
            "till",
            [sys.executable, "-ISc", TILL, str(self.server[1]), str(backend.folder / "price")],
        )
        self.till = backend.link("client:till", self.server, "turns")
        return quick(self)

    def steady(self):
        try:
            self.ask(self.server, b"are you there?")
        except OSError as error:
            yield f"no till answers: {error}"

    def drive(self, link):
        self.asked += 1
        for words in (b"19.99 apple", b"add up")[: self.asked]:
            self.ask(self.till, words)
        return [Answer(request="the price of an apple")]

    def ask(self, address, words):
        with socket.create_connection(address, 1) as till:
            till.sendall(words)
            if price := till.recv(9):
                return price
        raise ConnectionResetError


class Forgetful(Late):
    """It asks for the price that it has stored only when it starts again."""

    def drive(self, link):
        self.ask(self.till, b"19.99 apple")
        return [Answer(request="the price of an apple")]

    def reread(self):
        price = self.ask(self.server, b"how much?")
        return [Answer(request="how much?", wrong="" if price == b"19.99" else f"returned {price}")]

    def aftershock(self):
        self.backend.restart("till")
        yield None
