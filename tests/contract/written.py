"""The cluster of `node.py` as a written target."""

import socket
import sys
from pathlib import Path

from straybit.target import Notice, System

NODE = Path(__file__).with_name("node.py")
GOSSIP = ("gossip-1", "gossip-2", "gossip-3")


class SmallCluster:
    def start(self, backend):
        peers = {name: [peer for peer in GOSSIP if peer != name] for name in GOSSIP}
        peers |= {"lb-1": ["storage-1"], "storage-1": [], "bystander": ["storage-1"]}
        listen = {name: ("127.0.0.1", backend.port()) for name in peers}
        for name, callees in peers.items():
            wire = "turns" if name in GOSSIP else "http1"
            links = [backend.link(f"{name}:{peer}", listen[peer], wire) for peer in callees]
            addresses = [f"{host}:{port}" for host, port in (listen[name], *links)]
            command = [sys.executable, "-u", NODE, name, *addresses]
            backend.run(name, command, env={"DATA": str(backend.folder)}, errors="CRC of")
        backend.link("client:lb-1", listen["lb-1"], "http1")
        backend.s3("client:lb-1")
        backend.group("eu", ["gossip-1", "gossip-2"])
        return RunningCluster(listen)


class RunningCluster(System):
    steady_s = 0.0

    def __init__(self, addresses):
        self.addresses = addresses

    def ask(self, name, question):
        try:
            with socket.create_connection(self.addresses[name], timeout=0.5) as connection:
                connection.sendall(f"{question}\n".encode())
                return connection.recv(100).decode().strip()
        except OSError:
            return None

    def steady(self):
        return [f"{name} is unhealthy" for name in GOSSIP if self.ask(name, "health") != "2 peers"]

    def drive(self, link):
        return []

    def state(self):
        answers = {name: self.ask(name, "state") for name in GOSSIP}
        return {name: {"state": answer} if answer else None for name, answer in answers.items()}

    def notices(self):
        return [
            Notice(by="gossip-crc", service=one.service, at=one.at) for one in super().notices()
        ]
