"""The rows of a MySQL or MariaDB server: which databases are read, and with which login."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress

from pymysql import Connection, MySQLError
from pymysql.constants import CLIENT
from pymysql.cursors import SSCursor

from straybit.engine.state.readers.access import REPLY_TIMEOUT_S, ServerReader, StoreAccess
from straybit.engine.state.readers.logins import StoreLogin, server_logins
from straybit.engine.state.readers.mirror import TableScan
from straybit.engine.state.readers.mysql_program import MysqlProgram
from straybit.engine.state.readers.mysql_tables import MysqlSession, MysqlTables

_OWN_DATABASES = {"information_schema", "mysql", "performance_schema", "sys"}
_BY_PROGRAM = StoreLogin(source="program")
"""Stands for whichever login the client program in the store's container is set up with."""
_USE = re.compile(rb"\x03(?:\x00\x01)?\s*USE\s+(?:`([^`]+)`|(\w+))", re.IGNORECASE)
"""The statement USE in a query, which may have an empty list of attributes."""
_HEADER_BYTES = 4
_LOGIN_HEAD_BYTES = 36
"""Size of the header, the flags and the filler before the user's name in a login."""


class MysqlReader(ServerReader):
    """Reads all databases of the application's own server, or those in use of a shared one."""

    # PyMySQL raises RuntimeError if a login needs the package `cryptography`, and names it.
    errors = (MySQLError, OSError, RuntimeError)
    login_variables = "MYSQL_ROOT_PASSWORD, or MYSQL_USER and MYSQL_PASSWORD,"

    def __init__(self, access: StoreAccess) -> None:
        self._seen = list(dict.fromkeys(_logins_in_traffic(access)))
        self._session: MysqlSession | None = None
        self._tables: MysqlTables | None = None
        super().__init__(access)

    def find_logins(self) -> Iterator[StoreLogin]:
        """See ServerReader."""
        yield from server_logins("mysql", self.access.settings, default_user="root")
        for login in self.access.logins:
            users = [login.user] if login.user else [seen.user for seen in self._seen]
            for user in filter(None, users):
                yield StoreLogin(user, login.password)
        if self.access.exec_words:
            yield _BY_PROGRAM

    def scan(self) -> Iterator[TableScan]:
        """See ServerReader."""
        if self._session is None or self._tables is None:
            self._session = self._connect()
            if self._tables is None or not self.mirror.is_loaded:
                databases = self._find_databases(self._session)
                self._tables = MysqlTables(databases, self.mirror, self.access.is_excluded)
            self._tables.use(self._session)
        return self._tables.scan()

    def explain(self, error: Exception) -> str:
        """See ServerReader."""
        return str(error.args[-1] if error.args else error)

    def disconnect(self) -> None:
        """See ServerReader."""
        session, self._session = self._session, None
        if session is not None:
            with suppress(*self.errors):
                session.close()

    def _connect(self) -> MysqlSession:
        if self.login == _BY_PROGRAM:
            return MysqlProgram(self.access.exec_words)
        with self.access.reach() as address:
            try:
                return _Driver(address, self.login)
            except RuntimeError:  # inside TLS, MySQL's default login needs no `cryptography`
                return _Driver(address, self.login, tls={"check_hostname": False})

    def _find_databases(self, session: MysqlSession) -> list[str]:
        visible = {name.decode() for (name,) in session.query("SHOW DATABASES")} - _OWN_DATABASES
        seen = {login.database for login in self._seen if login.database} - _OWN_DATABASES
        if hidden := seen - visible:
            raise PermissionError(f"the database {min(hidden)} is missing, or may not be read")
        if self.access.is_shared:
            visible &= seen | {login.database for login in self.access.logins}
        if not visible:
            raise PermissionError("the application's database was not found")
        return sorted(visible)


class _Driver:
    """A MysqlSession over TCP."""

    def __init__(
        self, address: tuple[str, int], login: StoreLogin, *, tls: dict[str, bool] | None = None
    ) -> None:
        self._connection = Connection(
            host=address[0],
            port=address[1],
            user=login.user,
            password=login.password.encode(),
            ssl=tls,
            conv={},
            use_unicode=False,
            autocommit=True,
            read_timeout=REPLY_TIMEOUT_S,
            write_timeout=REPLY_TIMEOUT_S,
        )

    def query(self, statement: str) -> Iterator[tuple[bytes, ...]]:
        cursor = SSCursor(self._connection)
        cursor.execute(statement)
        return iter(cursor.fetchone, None)

    def close(self) -> None:
        self._connection.close()


def _logins_in_traffic(access: StoreAccess) -> Iterator[StoreLogin]:
    for request in access.requests:
        body = request.data[_HEADER_BYTES:]
        if request.kind == "login":
            user, _, rest = request.data[_LOGIN_HEAD_BYTES:].partition(b"\0")
            database = b""
            if rest and body[0] & CLIENT.CONNECT_WITH_DB:
                database = rest[1 + rest[0] :].partition(b"\0")[0]  # after the password's hash
            yield StoreLogin(_text(user), database=_text(database))
        elif request.kind == "init_db":
            yield StoreLogin(database=_text(body[1:]))
        elif use := _USE.match(body):
            yield StoreLogin(database=_text(use[1] or use[2]))


def _text(name: bytes) -> str:
    return name.decode(errors="replace")
