"""A PostgreSQL primary with a logical subscriber and a physical replica."""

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
from straybit.search.systems.clients import HOST, PostgresClient
from straybit.search.systems.history import Contents, StoredValue
from straybit.search.systems.programs import Program
from straybit.search.systems.replicated import Replicated

USER = "nobody"
"""The user that runs the servers if straybit runs as root, which PostgreSQL does not allow."""
CREATE_TABLE = "CREATE TABLE orders (id text PRIMARY KEY, price numeric)"
OPTIONS = {
    "listen_addresses": HOST,
    "unix_socket_directories": "",
    "wal_level": "logical",
    "fsync": "off",
    "shared_buffers": "4MB",
    "restart_after_crash": "off",
    "autovacuum": "off",
    "wal_receiver_status_interval": 1,
    "wal_retrieve_retry_interval": 300,
    "wal_keep_size": "16MB",
    "wal_receiver_timeout": "4s",
    "wal_sender_timeout": "4s",
    "dynamic_shared_memory_type": "mmap",
}
ERRORS = r"ERROR|FATAL|PANIC|LOG: +(invalid|incorrect|record with|unexpected|terminating)"
CHANGES = ("BEGIN", "INSERT@", "UPDATE@", "DELETE@", "COMMIT", "KEEPALIVE")
REPLY_KINDS = ("row_description", "data_row", "command_complete", "ready_for_query")
IDENTIFY_MESSAGES = tuple(f"down/{kind}=IDENTIFY_SYSTEM" for kind in REPLY_KINDS)
STARTUP_MESSAGES = (
    "up/query=START_REPLICATION@",
    "down/copy_response",
    "up/copy_data=FEEDBACK",
    *IDENTIFY_MESSAGES,
)


class PostgresReplication(Replicated):
    """A primary, a subscriber and a replica. Settings are parameters of `postgres`."""

    program = Program(
        ("postgres", "/usr/lib/postgresql/*/bin/postgres"),
        "apt install postgresql",
        oldest=(13, 0),
        newest=18,
    )
    servers = ("primary", "subscriber", "replica")
    restarted_first = ("subscriber", "replica")
    lanes = 8
    usual = (
        *(f"subscriber:primary/down/copy_data={change}" for change in CHANGES),
        "replica:primary/down/copy_data=WAL",
        *(f"{name}:primary/up/copy_data=STATUS" for name in servers[1:]),
    )
    rare = ("subscriber:primary/down/copy_data=RELATION@",)
    rejoining = tuple(f"replica:primary/{kind}" for kind in STARTUP_MESSAGES)
    # A replica that starts logs these when it reaches the end of its own log.
    start_errors = r"LOG: .* at \w+/\w+|unexpected pageaddr|the database system is"

    @classmethod
    def preload(cls) -> None:
        """Run initdb once, and cache the data folder."""
        _initial_data(cls.program.path)

    def launch(self) -> None:
        """Start all servers from copies of one folder."""
        self.clients = self.connect(PostgresClient)
        primary = self.clients["primary"]
        conninfo = {}
        for name in ("subscriber", "replica"):
            host, port = self.backend.link(f"{name}:primary", (HOST, primary.port), "postgres")
            conninfo[name] = (
                f"host={host} port={port} user=postgres sslmode=disable gssencmode=disable"
            )
        for name in self.servers:
            self._start_server(name, conninfo["replica"])

        primary.ask(f"{CREATE_TABLE}; CREATE PUBLICATION shop FOR TABLE orders")
        subscriber = self.clients["subscriber"]
        subscriber.ask(CREATE_TABLE)
        subscriber.ask(
            f"CREATE SUBSCRIPTION shop CONNECTION '{conninfo['subscriber']}' "
            "PUBLICATION shop WITH (copy_data = false)"
        )

    def _start_server(self, name: str, primary_conninfo: str) -> None:
        folder = self.backend.folder / name
        folder.mkdir()
        archive = _initial_data(self.program.path)
        subprocess.run(["tar", "-xpf", "-", "-C", folder], input=archive, check=True)
        if name == "replica":
            (folder / "standby.signal").touch()

        client = self.clients[name]
        options = {
            **OPTIONS,
            "port": client.port,
            "primary_conninfo": primary_conninfo,
            **self.settings,
        }
        words = [self.program.path, "-D", str(folder)]
        words += [f"--{key}={value}" for key, value in options.items()]
        ready = partial(client.ask, "SELECT 1")
        self.backend.run(name, words, user=USER, ready=ready, stop=SIGINT, errors=ERRORS)

    def write(self, key: str, value: str | None) -> None:
        """See Replicated."""
        if value is None:
            statement = f"DELETE FROM orders WHERE id = '{key}'"
        else:
            statement = (
                f"INSERT INTO orders VALUES ('{key}', {value}) "
                f"ON CONFLICT (id) DO UPDATE SET price = {value}"
            )
        self.clients["primary"].ask(statement)

    def read(self, server: str) -> Contents:
        """See Replicated."""
        prices = "json_object_agg(id, coalesce(price::text, 'NULL'))::text"
        # As bytes, since a flip can leave any byte in a text.
        rows = self.clients[server].ask(f"SELECT convert_to({prices}, 'SQL_ASCII') FROM orders")
        return {key: StoredValue(value) for key, value in json.loads(rows or "{}").items()}

    def rearrange(self) -> None:
        """Alter the table, so that the primary sends the subscriber a new RELATION message."""
        self.clients["primary"].ask("ALTER TABLE orders SET (fillfactor = 90)")


@cache
def _initial_data(postgres: str) -> bytes:
    """Return an archive of a new data folder, without the templates for other databases.

    Raises BackendError.
    """
    with TemporaryDirectory(prefix="straybit-") as folder:
        user = USER if os.geteuid() == 0 else None
        if user:
            shutil.chown(folder, user)
        initdb = Path(postgres).resolve().with_name("initdb")
        words = [str(initdb), "-NUpostgres", "--wal-segsize=1", "--locale=C", folder]
        try:
            subprocess.run(words, user=user, cwd=folder, capture_output=True, text=True, check=True)
        except (OSError, subprocess.CalledProcessError) as error:
            advice = "; run straybit as a user other than root" if user else ""
            raise BackendError(
                f"initdb failed: {getattr(error, 'stderr', error)}{advice}"
            ) from None
        return subprocess.check_output(
            ["tar", "-cf", "-", "--exclude=./base/[14]", "-C", folder, "."]
        )
