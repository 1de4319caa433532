"""MySQL and MariaDB: alone, with replicas, or under Galera."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, ClassVar, Literal

import pymysql

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.connection import RefusedError, UnmetError
from straybit.chaos.workload.connections.limits import Limit, Unit
from straybit.chaos.workload.connections.transactions import AbortedError, Committed, ListStep
from straybit.stores.capabilities import BackupPlanner, BackupStressor
from straybit.stores.driver import FollowerError, LoginError, UnsupportedServerError, before_sending
from straybit.stores.mysql.contents import (
    count_edits,
    find_texts,
    has_hidden_writer,
    read_table,
    read_texts,
    summarize_table,
)
from straybit.stores.mysql.objects import list_objects
from straybit.stores.mysql.survey import MysqlSurveyor
from straybit.stores.mysql.values import select_cells
from straybit.stores.own_data.buckets import Buckets
from straybit.stores.own_data.contents import (
    EditCounter,
    Edits,
    FoundText,
    Parts,
    Sample,
    Summarizer,
    TableReader,
)
from straybit.stores.own_data.objects import Inventory, ObjectReader
from straybit.stores.own_data.values.tables import Row, TableRows, ValueReader, fetch_batches
from straybit.stores.references import LoginSource
from straybit.stores.settings import DEFAULT, Count, StoreSettings
from straybit.stores.sql import NoTableError, SqlResult
from straybit.stores.transactions import Level, TransactionDriver


class _SyntaxError(RefusedError):
    """The server's version does not know the statement."""


class _NoRsaError(UnsupportedServerError):
    """The server asks for the password itself, which PyMySQL cannot encrypt in this environment."""

    def __init__(self) -> None:
        super().__init__(
            "this login needs TLS or RSA. Set `tls: true` if the server has TLS, "
            "or run `pip install cryptography`"
        )


_REFUSALS: dict[int, type[RefusedError]] = {
    **dict.fromkeys([1044, 1045, 1130, 1142, 1227, 1698], LoginError),
    **dict.fromkeys([1046, 1049, 1146], NoTableError),
    **dict.fromkeys([1290, 1836], FollowerError),
    1047: RefusedError,  # Galera is not ready
    1062: UnmetError,  # a duplicate key
    1064: _SyntaxError,
}
"""By the error's number. A deadlock is left out, since Galera may report one for a commit."""
_CONFLICTS = (1020, 1205, 1213)
"""A row has changed since the snapshot, a lock was not granted in time, or there was a deadlock."""
_CLIENT_ERRORS = range(2000, 3000)
"""The numbers of the library's own errors, such as a lost connection."""
_NO_TLS = (1043, 2026)
"""The errors of a login with TLS if the server has none. They depend on the library's version."""
_SLOW_DIGEST = "sha2(repeat(name, 200000), 512)"
_SLOW_ROWS = 150
"""Reading them takes a few tenths of a second."""
_ISOLATION = """
SHOW SESSION VARIABLES WHERE variable_name IN
    ('transaction_isolation', 'tx_isolation', 'innodb_snapshot_isolation', 'wsrep_on')
"""
_OWN_CONNECTIONS = """
SELECT count(*) FROM information_schema.processlist WHERE user = substring_index(user(), '@', 1)
"""


class MysqlSettings(StoreSettings, frozen=True, kw_only=True):
    """Without a `database`, the run creates one. `wsrep_sync_wait` is set for each session.

    `isolation` is the level of the workload of transactions.
    """

    user: str = "root"
    password: str = ""
    database: str = ""
    wsrep_sync_wait: Literal["default"] | Count = "default"
    isolation: Level = "default"

    default_port = 3306
    durability: ClassVar[Mapping[str, str]] = {
        "wsrep_sync_wait": "only for Galera; with 1, a read waits for earlier commits"
    }


class MysqlDriver(
    TransactionDriver[MysqlSettings, "pymysql.Connection[Any]"],
    BackupPlanner,
    BackupStressor,
    TableReader,
    Summarizer,
    EditCounter,
    ObjectReader,
    ValueReader,
):
    """A replica would take the writes of root, and never pass them on, so it is sent none.

    Filters of replication judge a row by its table, but a statement by the session's database.
    If a replica got the rows without the CREATE TABLE, it would stop. So a session that changes
    anything uses the table's database, and names no other.
    """

    settings_type = MysqlSettings
    item_noun = "row"
    only_leaders_write = True
    on_conflict = "ON DUPLICATE KEY UPDATE value = VALUES(value)"
    on_list_conflict = "ON DUPLICATE KEY UPDATE items = concat(items, VALUES(items))"
    _uses_database = False
    _is_before_commit = False

    def _open(self) -> pymysql.Connection[Any]:
        settings = self.settings
        try:
            connection = self._log_in(tls=settings.tls)
        except _NoRsaError:
            self._fill_login_cache()
            connection = self._log_in(tls=settings.tls)
        self._cleanup.callback(connection.close)
        if settings.wsrep_sync_wait != DEFAULT:
            connection.query(f"SET wsrep_sync_wait = {settings.wsrep_sync_wait}")
        self._uses_database = False
        return connection

    def _log_in(self, *, tls: bool) -> pymysql.Connection[Any]:
        connection = pymysql.connect(
            user=self.settings.user,
            password=self.settings.password.encode(),  # as text, it would be sent in Latin-1
            autocommit=True,
            read_timeout=self.timeout_s,
            write_timeout=self.timeout_s,
            ssl=self.node.tls_context if tls else None,
            ssl_disabled=not tls,
            defer_connect=True,
        )
        sock = self._open_socket(starts_tls_later=True)
        try:
            connection.connect(sock)
        except RuntimeError as error:  # PyMySQL names the package that it lacks
            if "cryptography" in str(error):
                raise _NoRsaError from None
            raise
        return connection

    def _fill_login_cache(self) -> None:
        """Since 8.0, MySQL needs TLS or RSA for an account's first login after each start."""
        try:
            self._log_in(tls=True).close()
        except pymysql.MySQLError as error:
            if _number_of(error) in _NO_TLS:
                raise _NoRsaError from None
            raise

    def _as_refusal(self, error: Exception) -> RefusedError | None:
        if self._is_before_commit and _number_of(error) in _CONFLICTS:
            return AbortedError(self._explain(error))
        refusal = _REFUSALS.get(_number_of(error))
        return refusal(self._explain(error)) if refusal else None

    def _is_answer(self, error: Exception) -> bool:
        number = _number_of(error)
        return bool(number) and number not in _CLIENT_ERRORS

    def _explain(self, error: Exception) -> str:
        has_message = isinstance(error, pymysql.MySQLError) and error.args
        return str(error.args[-1]) if has_message else super()._explain(error)

    def ask(self, sql: str) -> SqlResult:
        """See SqlDriver."""
        with self._request() as connection, connection.cursor() as cursor:
            changed = cursor.execute(sql)
            return SqlResult(cursor.fetchall(), changed)

    # -- the table ---------------------------------------------------------------------------------

    def _name_to_read(self, table: str) -> str:
        return f"{self._database}.{table}"

    @property
    def _database(self) -> str:
        name = (self.settings.database or self.run.name).replace("`", "``")
        return f"`{name}`"

    def _use_database(self) -> None:
        self.ask(f"USE {self._database}")
        self._uses_database = True

    def _bytes(self, value: bytes) -> str:
        return f"x'{value.hex()}'"

    def _change(self, key: str, sql: str) -> int:
        self._refuse_on_follower()
        with before_sending():
            if not self._uses_database:
                with suppress(NoTableError):  # the change then creates it
                    self._use_database()
        return super()._change(key, sql)

    def _create_table(self, table: str) -> None:
        self._create_with(table, "value mediumblob")

    def _create_lists(self, table: str) -> None:
        self._create_with(table, "items varchar(1000) CHARACTER SET latin1")

    def _create_with(self, table: str, column: str) -> None:
        if not self.settings.database:
            self.ask(f"CREATE DATABASE IF NOT EXISTS {self.run.name}")
        self._use_database()
        columns = f"name varchar(64) CHARACTER SET latin1 PRIMARY KEY, {column}"
        self.ask(f"CREATE TABLE IF NOT EXISTS {table} ({columns})")

    def remove_data(self) -> None:
        """See Driver."""
        with suppress(NoTableError):
            self._use_database()
            tables = [*self.run.tables, self.run.table_of_lists, self._slow_table]
            self.ask(f"DROP TABLE IF EXISTS {', '.join(tables)}")
        if not self.settings.database:
            self.ask(f"DROP DATABASE IF EXISTS {self.run.name}")

    # -- transactions ------------------------------------------------------------------------------

    def _isolation_settings(self) -> tuple[str, Mapping[str, str]]:
        settings = {row[0]: row[1] for row in self.ask(_ISOLATION).rows}
        if (level := self.settings.isolation) != DEFAULT:
            return level, settings
        return settings.get("transaction_isolation") or settings["tx_isolation"], settings

    def _run_steps(self, steps: Sequence[ListStep], level: str) -> Committed:
        self._is_before_commit = True
        try:
            return super()._run_steps(steps, level)
        finally:
            self._is_before_commit = False

    def _begin(self, level: str) -> None:
        if not self._uses_database:
            self._use_database()
        self.ask(f"SET TRANSACTION ISOLATION LEVEL {level}")
        self.ask("BEGIN")

    def _read_committed(self, sql: str) -> Sequence[Sequence[str]]:
        with self._in_one_session():
            self.ask("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
            try:
                return self.ask(sql).rows
            except RefusedError:
                self._disconnect()  # that level would stay for the next transaction
                raise

    # -- backups -----------------------------------------------------------------------------------

    def backup_values(self, source: LoginSource) -> Mapping[str, str]:
        """See BackupPlanner."""
        try:
            self.node.execute("command -v mariadb-dump", self.timeout_s)
        except OSError:
            return {"client": "mysql", "dump": "mysqldump --set-gtid-purged=OFF"}
        return {"client": "mariadb", "dump": "mariadb-dump"}

    def prepare_backup(self) -> None:
        """See BackupStressor."""
        if not self._is_follower():
            self._create_slow_table()
        self.churn()

    @property
    def _slow_table(self) -> str:
        return f"{self.run.name}_1"

    def _create_slow_table(self) -> None:
        """Stand in for a large table, whose name is between those of the workload's two.

        A dump reads two small tables within milliseconds, often without a write in between.
        """
        table = self._slow_table
        self._create_with(table, f"digest char(128) AS ({_SLOW_DIGEST}) VIRTUAL")
        # Each node of Galera has rows of its own, since equal ones would conflict.
        node = self.run.nodes.index(self.node)
        rows = ", ".join(f"('{node}_{number}')" for number in range(_SLOW_ROWS))
        self.ask(f"INSERT IGNORE INTO {table} (name) VALUES {rows}")

    def churn(self) -> None:
        """See BackupStressor. InnoDB now writes each changed page soon, and checkpoints after that.

        Unlike FLUSH, this takes no lock, and is not replicated.
        In MariaDB, each change of these settings wakes the page cleaner.
        """
        self.ask("SET GLOBAL innodb_max_dirty_pages_pct_lwm = 0")
        self.ask("SET GLOBAL innodb_max_dirty_pages_pct = 0")

    # -- the node ----------------------------------------------------------------------------------

    def require_leader(self) -> None:
        """See LeaderQuery."""
        with self._where_writes_go():
            read_only = self.ask("SHOW VARIABLES LIKE 'read_only'").rows[0][1]
            is_replica = bool(self._sources()) or read_only != "OFF"
        if is_replica:
            raise FollowerError("it is a replica")

    @contextmanager
    def _where_writes_go(self) -> Iterator[None]:
        """Outside a transaction, MaxScale sends even SHOW to a replica."""
        if not self.node.is_proxy:
            yield
            return
        with self._in_one_session():
            self.ask("BEGIN")
            try:
                yield
            except OSError:
                self._disconnect()  # a later write must not be part of that transaction
                raise
            self.ask("COMMIT")

    def find_limits(self) -> Iterator[Limit]:
        """See Driver."""
        ((most, most_per_user),) = self.ask("SELECT @@max_connections, @@max_user_connections").rows
        ((_, connected),) = self.ask("SHOW GLOBAL STATUS LIKE 'Threads_connected'").rows
        yield Limit("max_connections", most, int(connected), Unit.CONNECTIONS)
        if most_per_user > 0:
            ((own,),) = self.ask(_OWN_CONNECTIONS).rows
            yield Limit("max_user_connections", most_per_user, own, Unit.CONNECTIONS)

    def read_dataset(self, dataset: Dataset, sample: Sample) -> Parts:
        """See DatasetReader."""
        return read_table(self._records, dataset, sample)

    def summarize(
        self, dataset: Dataset, sample: Sample, *, count: int, timeout_s: float
    ) -> Buckets:
        """See Summarizer."""
        return summarize_table(self._records, dataset, count=count, timeout_s=timeout_s)

    @contextmanager
    def read_rows(self, dataset: Dataset) -> Iterator[TableRows]:
        """See ValueReader. The cursor keeps no rows."""
        with self._in_one_session():
            columns, query = select_cells(self._records, dataset)
            with self._request() as connection:
                cursor = connection.cursor(pymysql.cursors.SSCursor)
                cursor.execute(query)

            def fetch(count: int) -> Sequence[Row]:
                with self._request():
                    return cursor.fetchmany(count)

            try:
                yield TableRows(columns, fetch_batches(fetch))
            except BaseException:
                self._disconnect()  # the rest of the reply is still on its way
                raise

    def count_edits(self, dataset: Dataset) -> Edits:
        """See EditCounter."""
        return count_edits(self._records, dataset)

    def read_texts(self, dataset: Dataset) -> Iterator[str]:
        """See TableReader."""
        return read_texts(self._records, dataset)

    def find_texts(self, dataset: Dataset, marker: str) -> list[FoundText]:
        """See TextFinder."""
        return find_texts(self._records, dataset, marker)

    def has_hidden_writer(self, dataset: Dataset) -> bool:
        """See TableReader."""
        return has_hidden_writer(self._records, dataset)

    def list_objects(self) -> Inventory:
        """See ObjectReader."""
        return list_objects(self.ask)

    def surveyor(self) -> MysqlSurveyor:
        """See Driver."""
        return MysqlSurveyor(self._records, self._sources)

    def require_health(self) -> None:
        """See Driver."""
        count = len(self.run.nodes)
        galera = {row[0]: row[1] for row in self.ask("SHOW STATUS LIKE 'wsrep%'").rows}
        if int(galera.get("wsrep_cluster_size", 0)) or galera.get("wsrep_provider_name"):
            state = galera["wsrep_cluster_status"], galera["wsrep_local_state_comment"]
            if state != ("Primary", "Synced") or int(galera["wsrep_cluster_size"]) < count:
                size = f"{galera['wsrep_cluster_size']} of {count} nodes"
                raise OSError(f"Galera is {' and '.join(state)}, with {size}")
        elif sources := self._sources():
            for source in sources:
                threads = {name: source[name] for name in source if name.endswith("_Running")}
                if set(threads.values()) != {"Yes"}:
                    error = source["Last_SQL_Error"] or source["Last_IO_Error"]
                    raise OSError(f"it does not replicate: {error or 'its threads are stopped'}")
        elif count > 1 and not self._has_replica():
            raise OSError("it has no replica")

    def _sources(self) -> list[dict[str, Any]]:
        """The older statement is gone in MySQL 8.4, and the newer one came with 8.0.22."""
        try:
            with suppress(_SyntaxError):
                return self._records("SHOW REPLICA STATUS")
            return self._records("SHOW SLAVE STATUS")
        except LoginError:
            if len(self.run.nodes) == 1 and self.settings.database:
                return []  # the owner of one database may not ask
            raise

    def _has_replica(self) -> bool:
        processes = self._records("SHOW PROCESSLIST")
        return any(process["Command"].startswith("Binlog Dump") for process in processes)

    def _records(self, sql: str) -> list[dict[str, Any]]:
        with self._request() as connection, connection.cursor(pymysql.cursors.DictCursor) as cursor:
            cursor.execute(sql)
            return list(cursor.fetchall())


def _number_of(error: Exception) -> int:
    number = error.args[0] if isinstance(error, pymysql.MySQLError) and error.args else 0
    return number if isinstance(number, int) else 0


DRIVER = MysqlDriver
