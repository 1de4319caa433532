"""The rows of a PostgreSQL server: which databases are read, and with which login."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import closing, suppress

from pg8000.exceptions import DatabaseError, Error
from pg8000.native import Connection

from straybit.engine.state.readers.access import REPLY_TIMEOUT_S, ServerReader, StoreAccess
from straybit.engine.state.readers.logins import StoreLogin, server_logins
from straybit.engine.state.readers.mirror import TableScan
from straybit.engine.state.readers.postgres_tables import PostgresTables
from straybit.engine.state.rows import RowChange

YIELD_INTERVAL_S = 1.0
"""How often to check whether somebody needs a database alone. DROP DATABASE waits 5 s for that."""

_STARTUP_HEAD = 8
"""Size of the length and the version in a client's first message."""
_NO_SUCH_DATABASE = "3D000"
_DATABASES = """
SELECT datname::text, EXISTS (
    SELECT FROM pg_stat_activity a
    WHERE a.datid = d.oid AND a.pid <> pg_backend_pid() AND a.client_addr IS NOT NULL)
FROM pg_database d WHERE datallowconn AND NOT datistemplate
"""


class PostgresReader(ServerReader):
    """Reads the databases to which the application connects."""

    errors = (Error, OSError)
    login_variables = "POSTGRES_USER and POSTGRES_PASSWORD"

    def __init__(self, access: StoreAccess) -> None:
        self._seen = list(dict.fromkeys(_logins_in_traffic(access)))
        self._databases: list[str] = []
        self._sessions: dict[str, PostgresTables] = {}
        self._lock = threading.RLock()
        self._is_closed = threading.Event()
        super().__init__(access)
        threading.Thread(target=self._yield_databases, name="straybit-store", daemon=True).start()

    def find_logins(self) -> Iterator[StoreLogin]:
        """See ServerReader."""
        if not self.access.is_shared:
            yield from server_logins("postgres", self.access.settings, default_user="postgres")
            yield StoreLogin("postgres")
        for login in [*self.access.logins, *self._seen]:
            users = [login.user] if login.user else [seen.user for seen in self._seen]
            for user in users:
                yield StoreLogin(user, login.password)

    def read(self) -> list[RowChange]:
        """See ServerReader."""
        with self._lock:
            return super().read()

    def scan(self) -> Iterator[TableScan]:
        """See ServerReader."""
        self._databases = self._databases or self._find_databases()
        for database in self._databases:
            if database not in self._sessions:
                connection = self._connect(database)
                if connection is None:
                    continue  # it was dropped, and its rows with it
                is_main = len(self._databases) == 1 or {*self._databases} - {"postgres"} == {
                    database
                }
                prefix = "" if is_main else f"{database}."
                self._sessions[database] = PostgresTables(
                    connection, self.mirror, prefix=prefix, is_excluded=self.access.is_excluded
                )
            yield from self._sessions[database].scan()

    def explain(self, error: Exception) -> str:
        """See ServerReader."""
        return _error_field(error, "M") or str(error)

    def disconnect(self) -> None:
        """See ServerReader."""
        with self._lock:
            while self._sessions:
                _, session = self._sessions.popitem()
                with suppress(*self.errors):
                    session.connection.close()

    def close(self) -> None:
        """See RowReader."""
        self._is_closed.set()
        super().close()

    def _find_databases(self) -> list[str]:
        seen = {login.database for login in self._seen}
        named = seen | {login.database for login in self.access.logins if login.database}
        entrances = sorted(named) if self.access.is_shared else [*sorted(named), "postgres"]
        connection = next(filter(None, map(self._connect, entrances)), None)
        if connection is None:
            raise self.no_database()
        with closing(connection):
            is_in_use = dict(connection.run(_DATABASES))
        if missing := seen - is_in_use.keys() - {"template1"}:
            reason = f"the database {min(missing)} does not exist after the test"
            raise self.failure(reason, "Let the test keep it")
        if not self.access.is_shared:
            named.update(filter(is_in_use.get, is_in_use) if seen else is_in_use)
        if databases := sorted(named & is_in_use.keys()):
            return databases
        raise self.no_database()

    def _connect(self, database: str) -> Connection | None:
        """Return a connection, or None if there is no such database."""
        try:
            with self.access.reach() as (host, port):
                return Connection(
                    self.login.user,
                    password=self.login.password,
                    host=host,
                    port=port,
                    database=database,
                    timeout=REPLY_TIMEOUT_S,
                    application_name="straybit",
                    startup_params={"client_encoding": "UTF8"},
                )
        except DatabaseError as error:
            if _error_field(error, "C") == _NO_SUCH_DATABASE:
                return None
            raise

    def _yield_databases(self) -> None:
        """Disconnect when a `reset` or a test wants to drop or copy a database."""
        while not self._is_closed.wait(YIELD_INTERVAL_S):
            with self._lock, suppress(*self.errors):
                if any(session.is_in_the_way() for session in self._sessions.values()):
                    self.disconnect()


def _error_field(error: Exception, code: str) -> str:
    fields = error.args[0] if error.args else None
    return str(fields.get(code, "")) if isinstance(fields, dict) else ""


def _logins_in_traffic(access: StoreAccess) -> Iterator[StoreLogin]:
    for request in access.requests:
        if request.kind == "startup":
            words = request.data[_STARTUP_HEAD:].decode(errors="replace").split("\0")
            settings = dict(zip(words[::2], words[1::2], strict=False))
            if user := settings.get("user"):
                yield StoreLogin(user, database=settings.get("database") or user)
