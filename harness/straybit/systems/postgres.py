"""A PostgreSQL primary with a subscriber, which gets rows, and a replica, which gets the log."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from functools import cache, partial
from pathlib import Path
from signal import SIGINT
from tempfile import TemporaryDirectory

from straybit.backends import BackendError
from straybit.systems.clients import HOST, PostgresClient
from straybit.systems.history import Contents, StoredValue
from straybit.systems.programs import Program
from straybit.systems.replicated import Replicated

USER = "nobody"
"""PostgreSQL refuses to run as root."""
ORDERS = "CREATE TABLE orders (id text PRIMARY KEY, price numeric)"
OPTIONS = {
    **{
        "listen_addresses": HOST,
        "unix_socket_directories": "",
        "wal_level": "logical",
        "fsync": "off",
    },
    **{"shared_buffers": "4MB", "restart_after_crash": "off", "autovacuum": "off"},
    **{
        "wal_receiver_status_interval": 1,
        "wal_retrieve_retry_interval": 300,
        "wal_keep_size": "16MB",
    },
    **{
        "wal_receiver_timeout": "4s",
        "wal_sender_timeout": "4s",
        "dynamic_shared_memory_type": "mmap",
    },
}
ERRORS = r"ERROR|FATAL|PANIC|LOG: +(invalid|incorrect|record with|unexpected|terminating)"
CHANGES = ("BEGIN", "INSERT@", "UPDATE@", "DELETE@", "COMMIT", "KEEPALIVE")
ANSWER = ("row_description", "data_row", "command_complete", "ready_for_query")
IDENTITY = tuple(f"down/{kind}=IDENTIFY_SYSTEM" for kind in ANSWER)
STARTING = ("up/query=START_REPLICATION@", "down/copy_response", "up/copy_data=FEEDBACK", *IDENTITY)


class PostgresReplication(Replicated):
    """See the module. Settings are parameters of `postgres`."""

    program = Program(
        ("postgres", "/usr/lib/postgresql/*/bin/postgres"), "apt install postgresql", (13, 0), 18
    )
    servers, restarted_first, lanes = (
        ("primary", "subscriber", "replica"),
        ("subscriber", "replica"),
        8,
    )
    usual = (
        *(f"subscriber:primary/down/copy_data={what}" for what in CHANGES),
        "replica:primary/down/copy_data=WAL",
        *(f"{name}:primary/up/copy_data=STATUS" for name in servers[1:]),
    )
    rare = ("subscriber:primary/down/copy_data=RELATION@",)
    rejoining = tuple(f"replica:primary/{kind}" for kind in STARTING)
    start_errors = (
        r"LOG: .* at \w+/\w+|unexpected pageaddr|the database system is"  # its own log has ended
    )

    @classmethod
    def preload(cls) -> None:
        """Run initdb."""
        _initialise(cls.program.path)

    def launch(self) -> None:
        """Start all servers from copies of one folder."""
        host, self.clients = self.backend, self.connect(PostgresClient)
        primary, source = (
            self.clients["primary"],
            "host={} port={} user=postgres sslmode=disable gssencmode=disable",
        )
        sources = {
            name: source.format(*host.link(f"{name}:primary", (HOST, primary.port), "postgres"))
            for name in self.servers[1:]
        }
        for name, client in self.clients.items():
            (folder := host.folder / name).mkdir()
            subprocess.run(
                ["tar", "-xpf", "-", "-C", folder], input=_initialise(self.program.path), check=True
            )
            if name == "replica":
                (folder / "standby.signal").touch()
            options = {
                **OPTIONS,
                "port": client.port,
                "primary_conninfo": sources["replica"],
                **self.settings,
            }
            words = [
                self.program.path,
                "-D",
                str(folder),
                *(f"--{key}={value}" for key, value in options.items()),
            ]
            host.run(
                name,
                words,
                user=USER,
                ready=partial(client.ask, "SELECT 1"),
                stop=SIGINT,
                errors=ERRORS,
            )
        primary.ask(f"{ORDERS}; CREATE PUBLICATION shop FOR TABLE orders")
        subscription = (
            f"shop CONNECTION '{sources['subscriber']}' PUBLICATION shop WITH (copy_data = false)"
        )
        for statement in (ORDERS, f"CREATE SUBSCRIPTION {subscription}"):
            self.clients["subscriber"].ask(statement)

    def write(self, key: str, value: str | None) -> None:
        """See Replicated."""
        put = (
            f"INSERT INTO orders VALUES ('{key}', "
            f"{value}) ON CONFLICT (id) DO UPDATE SET price = {value}"
        )
        self.clients["primary"].ask(
            f"DELETE FROM orders WHERE id = '{key}'" if value is None else put
        )

    def read(self, server: str) -> Contents:
        """See Replicated."""
        rows = self.clients[server].ask(
            "SELECT json_object_agg(id, coalesce(price::text, 'NULL')) FROM orders"
        )
        return {key: StoredValue(value) for key, value in json.loads(rows or "{}").items()}

    def rearrange(self) -> None:
        """Change the table, so that it is described to the subscriber again."""
        self.clients["primary"].ask("ALTER TABLE orders SET (fillfactor = 90)")


@cache
def _initialise(postgres: str) -> bytes:
    """Return an archive of a new data folder, without the templates for other databases.

    Raises BackendError.
    """
    with TemporaryDirectory(prefix="straybit-") as top:
        if user := USER if os.geteuid() == 0 else None:
            shutil.chown(top, user)
        words = [
            str(Path(postgres).resolve().with_name("initdb")),
            "-NUpostgres",
            "--wal-segsize=1",
            "--locale=C",
            top,
        ]
        try:
            subprocess.run(words, user=user, cwd=top, capture_output=True, text=True, check=True)
        except (OSError, subprocess.CalledProcessError) as error:
            advice = "; run straybit as another user than root" if user else ""
            raise BackendError(
                f"initdb failed: {getattr(error, 'stderr', error)}{advice}"
            ) from None
        return subprocess.check_output(["tar", "-cf", "-", "--exclude=./base/[14]", "-C", top, "."])
