"""A toy broker, and a worker that loses a job if the broker's answer is lost."""

import os
import socket
import socketserver
import sys
import time
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

POLL_S = 0.2


class Broker(socketserver.TCPServer):
    def __init__(self, address):
        super().__init__(address, Handler)
        self.queues = defaultdict(list)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        with suppress(ValueError, OSError):
            _, verb, name, job = self.rfile.readline()[:-2].split(b" ", 3)
            queue = self.server.queues[name]
            if verb == b"GIVE":
                queue.append(job)
                answer = b"OK "
            elif queue:
                answer = b"OK " + (queue.pop(0) if verb == b"TAKE" else queue[0])
            else:
                answer = b"NONE".ljust(80)  # longer than any job, so size cannot tell them apart
            self.wfile.write(answer + b"\r\n")


def ask(verb, job=""):
    host, port = os.environ["BROKER_URL"].removeprefix("toyq://").split(":")
    with socket.create_connection((host, port), 30) as broker:
        broker.sendall(f"TOYQ {verb} jobs {job}\r\n".encode())
        status, _, answer = broker.makefile("rb").readline().partition(b" ")
    if not status:
        raise ConnectionError("the broker did not answer")
    return answer.strip().decode(errors="replace")


def order():
    ask("GIVE", '{"price": 19.99}')


def work():
    with suppress(OSError), Path(os.environ["LEDGER"]).open("a") as ledger:
        if job := ask("TAKE"):
            print(job, file=ledger)
            print(job)


if __name__ == "__main__":
    match sys.argv[1]:
        case "broker":
            Broker(("", 7070)).serve_forever()
        case "worker":
            while True:
                work()
                time.sleep(POLL_S)
        case "both":
            work()
            order()
            ask("PEEK")
            work()
