"""A system of your own: `straybit check valkey_pair:ValkeyPair`."""

from straybit.search.systems.clients import HOST, RespClient
from straybit.search.systems.history import StoredValue
from straybit.search.systems.programs import Program
from straybit.search.systems.replicated import Replicated


class ValkeyPair(Replicated):
    program = Program(("valkey-server", "redis-server"), install="apt install valkey-server")
    servers = ("primary", "replica")
    usual = ("replica:primary/down/replicated=HSET+prices",)

    def launch(self):
        self.clients = self.connect(RespClient)
        proxy = self.backend.link("replica:primary", (HOST, self.clients["primary"].port), "resp")
        for name, client in self.clients.items():
            words = [
                "--bind",
                HOST,
                "--port",
                client.port,
                "--dir",
                self.backend.folder,
                "--dbfilename",
                name,
            ]
            words += (
                ["--replicaof", *proxy] if name == "replica" else ["--repl-diskless-sync-delay", 0]
            )
            words += [word for key, value in self.settings.items() for word in (f"--{key}", value)]
            self.backend.run(name, [self.program.path, *words])

    def write(self, key, value):
        self.clients["primary"].ask(
            *(("HDEL", "prices", key) if value is None else ("HSET", "prices", key, value))
        )

    def read(self, server):
        words = self.clients[server].ask("HGETALL", "prices")
        return {key: StoredValue(value) for key, value in zip(words[::2], words[1::2], strict=True)}
