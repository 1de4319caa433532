"""PostgreSQL, alone or with standbys."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from typing import ClassVar, Literal

import msgspec
import pg8000.native
from pg8000.exceptions import DatabaseError
from tenacity import Retrying, retry_if_exception_type, stop_after_delay, wait_fixed

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.connection import RefusedError, UnmetError
from straybit.chaos.workload.connections.limits import Limit, Unit
from straybit.chaos.workload.connections.replication import EndlessLogError
from straybit.chaos.workload.connections.transactions import AbortedError
from straybit.stores.capabilities import BackupPlanner, BackupStressor, Flusher, LogDriver
from straybit.stores.driver import FollowerError, LoginError
from straybit.stores.listeners import Listener
from straybit.stores.own_data.buckets import Buckets
from straybit.stores.own_data.contents import (
    EditCounter,
    Edits,
    FoundText,
    MissingDatasetError,
    Parts,
    Sample,
    Summarizer,
    TableReader,
)
from straybit.stores.own_data.objects import Inventory, ObjectReader
from straybit.stores.own_data.values.tables import TableRows, ValueReader
from straybit.stores.postgres import objects, patroni
from straybit.stores.postgres.contents import (
    count_edits,
    find_texts,
    has_hidden_writer,
    read_table,
    read_texts,
    summarize_table,
)
from straybit.stores.postgres.survey import DATABASES, PostgresSurveyor
from straybit.stores.postgres.values import open_rows
from straybit.stores.references import LoginSource
from straybit.stores.settings import DEFAULT, Port, StoreSettings
from straybit.stores.sql import NoTableError, SqlResult
from straybit.stores.surveyor import MAX_DATABASES
from straybit.stores.transactions import Level, TransactionDriver


class _NoDatabaseError(LoginError):
    """The database does not exist."""


_REFUSALS: dict[str, type[RefusedError]] = {
    "23505": UnmetError,  # a duplicate key
    "25006": FollowerError,  # a read-only transaction
    "28": LoginError,
    "3D000": _NoDatabaseError,
    "40001": AbortedError,  # a serialization failure
    "40P01": AbortedError,  # a deadlock
    "42501": LoginError,  # no permission
    "42P01": NoTableError,
    "42": RefusedError,  # the statement was not accepted
}
"""By SQLSTATE or its class. Any other error may have come after the commit."""

# A link counts as streaming for a minute after it was cut, so look at the time of the last reply.
# Without the role pg_monitor, a user sees only whether there is a link.
_IS_STREAMING = """
SELECT coalesce(status = 'streaming', true) FROM pg_stat_wal_receiver
UNION SELECT bool_and(state IS NULL OR state = 'streaming' AND
    now() - reply_time < current_setting('wal_receiver_status_interval')::interval + '3 s')
FROM pg_stat_replication WHERE NOT pg_is_in_recovery()
"""
_LAGGING_WITHOUT_SLOT = """
SELECT pid FROM pg_stat_replication WHERE sent_lsn < '{position}'
    AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE active_pid = pid)
"""
_LAG_POLL_S = 0.02
_ENDLESS_SLOTS = """
SELECT slot_name FROM pg_replication_slots WHERE NOT active AND restart_lsn IS NOT NULL
    AND coalesce(current_setting('max_slot_wal_keep_size', true), '-1') = '-1'
"""
# A file's name begins with its timeline, which a failover changes.
_FILES_UP_TO = """
SELECT name FROM pg_ls_waldir()
WHERE length(name) = 24 AND substr(name, 9) <= substr(pg_walfile_name('{lsn}'), 9) COLLATE "C"
"""
_PUBLICATIONS_OF_ALL = "SELECT pubname FROM pg_publication WHERE puballtables"
_PUBLICATIONS_OF_SCHEMA = """
SELECT pubname FROM pg_publication p JOIN pg_publication_namespace ON pnpubid = p.oid
JOIN pg_namespace n ON n.oid = pnnspid WHERE nspname = current_schema()
"""
# Only pgoutput is limited to publications. The other plugins decode every table by default.
_DECODING_SLOTS = """
SELECT slot_name FROM pg_replication_slots WHERE database = current_database()
    AND plugin <> 'pgoutput'
"""
# An event trigger may add each new table to a publication. The error undoes both.
_UNLESS_PUBLISHED = """
DO $$ BEGIN
    {create};
    IF EXISTS (SELECT FROM pg_publication_rel WHERE prrelid = '{table}'::regclass) THEN
        RAISE 'an event trigger adds each new table to a publication; set another `database`'
            USING ERRCODE = '42P17';
    END IF;
END $$
"""
_CONNECTIONS = """
SELECT 'max_connections', current_setting('max_connections')::int
    - current_setting('superuser_reserved_connections')::int,
    (SELECT count(*) FROM pg_stat_activity WHERE datid IS NOT NULL AND usesysid IS NOT NULL)
UNION ALL SELECT 'the CONNECTION LIMIT of the user', rolconnlimit,
    (SELECT count(*) FROM pg_stat_activity WHERE usename = rolname)
FROM pg_roles WHERE rolname = session_user AND rolconnlimit >= 0 AND NOT rolsuper
UNION ALL SELECT 'the CONNECTION LIMIT of the database', datconnlimit,
    (SELECT count(*) FROM pg_stat_activity a WHERE a.datid = d.oid)
FROM pg_database d WHERE datname = current_database() AND datconnlimit >= 0
"""
# A slot that falls too far behind is lost for good. Those of working standbys are under test.
_SLOTS_WITH_LIMIT = """
SELECT slot_name, safe_wal_size FROM pg_replication_slots
WHERE safe_wal_size IS NOT NULL AND (slot_type = 'logical' OR NOT active)
"""
_ARCHIVE_FAILURES = """
SELECT failed_count, last_failed_wal FROM pg_stat_archiver
WHERE last_failed_time > coalesce(last_archived_time, '-infinity')
"""
# The statistics count no failure if the command is empty, or if the shell cannot find it.
_OVERDUE_FILES = """
SELECT split_part(name, '.ready', 1) FROM pg_ls_archive_statusdir()
WHERE name LIKE '%.ready' AND modification < now() - interval '10 s' AND NOT pg_is_in_recovery()
ORDER BY modification LIMIT 1
"""
FILLER_ROWS = 1000
FILLER_ROW_BYTES = 1000
"""A much longer value would be compressed."""


class PostgresSettings(StoreSettings, frozen=True, kw_only=True):
    """`synchronous_commit` is set for each session. `patroni_port` is that of its REST API.

    `isolation` is the level of the workload of transactions.
    """

    user: str = "postgres"
    password: str = ""
    database: str = "postgres"
    patroni_port: Port | None = None
    synchronous_commit: (
        Literal["default", "on", "off", "local", "remote_write", "remote_apply"] | bool
    ) = "default"
    isolation: Level = "default"

    default_port = 5432
    login_names = ("user", "password", "database")
    durability: ClassVar[Mapping[str, str]] = {
        "synchronous_commit": "or off, local, on, remote_write, remote_apply"
    }


class _Connection(pg8000.native.Connection):  # type: ignore[misc]  # pg8000 has no types
    def close(self) -> None:
        """Also close the buffer, or Python 3.13 warns of its unsent bytes when it is collected."""
        buffer = self._sock
        try:
            super().close()
        finally:
            with suppress(OSError):
                buffer.close()


class PostgresDriver(
    TransactionDriver[PostgresSettings, pg8000.native.Connection],
    LogDriver,
    Flusher,
    BackupPlanner,
    BackupStressor,
    TableReader,
    Summarizer,
    EditCounter,
    ObjectReader,
    ValueReader,
):
    """A standby answers reads, and refuses writes."""

    settings_type = PostgresSettings
    item_noun = "row"
    only_leaders_write = True
    server_errors = (DatabaseError,)
    on_conflict = "ON CONFLICT (name) DO UPDATE SET value = excluded.value"
    on_list_conflict = "ON CONFLICT (name) DO UPDATE SET items = {table}.items || excluded.items"
    replica_check = "pg_is_in_recovery()"

    def _open(self) -> pg8000.native.Connection:
        settings = self.settings
        connection = _Connection(
            settings.user,
            password=settings.password,
            database=settings.database,
            sock=self._open_socket(starts_tls_later=True),
            ssl_context=settings.tls and self.node.tls_context,
            application_name="straybit",
        )
        self._cleanup.callback(connection.close)
        if settings.synchronous_commit != DEFAULT and not self.node.is_proxy:
            connection.run(f"SET synchronous_commit = '{settings.synchronous_commit}'")
        return connection

    def _as_refusal(self, error: Exception) -> RefusedError | None:
        state = _field_of(error, "C")
        refusal = _REFUSALS.get(state) or _REFUSALS.get(state[:2])
        return refusal(self._explain(error)) if refusal else None

    def _explain(self, error: Exception) -> str:
        return _field_of(error, "M") or super()._explain(error)

    def ask(self, sql: str) -> SqlResult:
        """See SqlDriver. Behind a pooler, a setting must end with its transaction."""
        if self.node.is_proxy and (level := self.settings.synchronous_commit) != DEFAULT:
            sql = f"SET LOCAL synchronous_commit = '{level}'; {sql}"
        with self._request() as connection:
            rows = connection.run(sql)
            return SqlResult(rows or (), connection.row_count)

    def _bytes(self, value: bytes) -> str:
        return f"decode('{value.hex()}', 'hex')"

    def _create_table(self, table: str) -> None:
        self._create_with(table, "value bytea")

    def _create_lists(self, table: str) -> None:
        self._create_with(table, "items text")

    def _create_with(self, table: str, column: str) -> None:
        columns = f'name text COLLATE "C" PRIMARY KEY, {column}'
        sql = f"CREATE TABLE IF NOT EXISTS {table} ({columns})"
        if self.ask("SELECT 1 FROM pg_event_trigger").rows:
            sql = _UNLESS_PUBLISHED.format(create=sql, table=table)
        with suppress(UnmetError):  # another client is creating it, too
            self.ask(sql)

    def flush(self) -> None:
        """See Flusher. Keep any later primary from changing the pages that exist now.

        Its first change of a page, even of a hint bit, would send the whole page to this node,
        and so replace the damage unread. The rollback after the test undoes the `fillfactor`.
        """
        for table in self.run.tables:
            self.ask(f"ALTER TABLE {table} SET (fillfactor = 10)")
            self.ask(f"VACUUM FREEZE {table}")

    def require_login(self) -> None:
        """See Driver."""
        if not self.ask("SELECT has_schema_privilege(current_schema(), 'CREATE')").rows[0][0]:
            raise LoginError("this user may not create a table in that database")
        if (port := self.settings.patroni_port) and not self.node.is_proxy:
            patroni.is_synchronous(self.node.address_of(port), self.timeout_s)

    def require_leader(self) -> None:
        """See LeaderQuery."""
        if self._is_standby():
            raise FollowerError

    def read_dataset(self, dataset: Dataset, sample: Sample) -> Parts:
        """See DatasetReader."""
        self._move_to(dataset)
        try:
            return read_table(self.ask, dataset, sample)
        except _NoDatabaseError:
            raise MissingDatasetError from None

    def summarize(
        self, dataset: Dataset, sample: Sample, *, count: int, timeout_s: float
    ) -> Buckets:
        """See Summarizer."""
        self._move_to(dataset)
        return summarize_table(self.ask, dataset, sample, count=count, timeout_s=timeout_s)

    @contextmanager
    def read_rows(self, dataset: Dataset) -> Iterator[TableRows]:
        """See ValueReader."""
        self._move_to(dataset)
        with self._in_one_session():
            try:
                yield open_rows(self.ask, dataset)
                self.ask("COMMIT")
            except BaseException:
                self._disconnect()  # its transaction has not ended
                raise

    def count_edits(self, dataset: Dataset) -> Edits:
        """See EditCounter."""
        self._move_to(dataset)
        return count_edits(self.ask, dataset)

    def read_texts(self, dataset: Dataset) -> list[str]:
        """See TableReader."""
        self._move_to(dataset)
        return read_texts(self.ask, dataset)

    def find_texts(self, dataset: Dataset, marker: str) -> list[FoundText]:
        """See TextFinder."""
        self._move_to(dataset)
        return find_texts(self.ask, dataset, marker)

    def has_hidden_writer(self, dataset: Dataset) -> bool:
        """See TableReader."""
        self._move_to(dataset)
        return has_hidden_writer(self.ask, dataset)

    def backup_values(self, source: LoginSource) -> Mapping[str, str]:
        """See BackupPlanner."""
        if self.ask("SHOW is_superuser").rows[0][0] != "on":
            raise OSError("pg_dumpall needs a superuser, and straybit has found no such login")
        return {}

    def list_objects(self) -> Inventory:
        """See ObjectReader. The survey names the databases that cannot be opened."""
        inventory = objects.list_roles(self.ask)
        for (database,) in self.ask(DATABASES).rows[:MAX_DATABASES]:
            self._use(database)
            with suppress(LoginError):
                self.ask("SET jit = off")
                objects.add_database(inventory, self.ask, database)
        return inventory

    def _move_to(self, dataset: Dataset) -> None:
        """Let the session use a table's database."""
        self._use(dataset.path[0])

    def _use(self, database: str) -> None:
        if database != self.settings.database:
            self._disconnect()
            self.settings = msgspec.structs.replace(self.settings, database=database)

    def surveyor(self) -> PostgresSurveyor:
        """See Driver."""
        return PostgresSurveyor(self, self._in_database)

    def _in_database(self, database: str) -> closing[PostgresDriver]:
        changes = {"database": database, "synchronous_commit": DEFAULT}
        node = replace(self.node, settings=msgspec.structs.replace(self.settings, **changes))
        return closing(PostgresDriver(node, self.timeout_s))

    def require_health(self) -> None:
        """See Driver."""
        rows, _ = self.ask(_IS_STREAMING if len(self.run.nodes) > 1 else "SELECT true")
        if not any(is_streaming for (is_streaming,) in rows):
            raise OSError("its replication is not streaming")
        if (port := self.settings.patroni_port) and len(self.run.nodes) > 1:
            with suppress(FollowerError):
                self.require_leader()
                patroni.require_successor(self.node.address_of(port), self.timeout_s)

    def remove_data(self) -> None:
        """See Driver."""
        tables = [*self.run.tables, self.run.table_of_lists, f"{self.run.name}_filler"]
        self.ask(f"DROP TABLE IF EXISTS {', '.join(tables)}")

    # -- transactions ------------------------------------------------------------------------------

    def _isolation_settings(self) -> tuple[str, Mapping[str, str]]:
        if (level := self.settings.isolation) != DEFAULT:
            return level, {}
        return self.ask("SHOW default_transaction_isolation").rows[0][0], {}

    def _begin(self, level: str) -> None:
        """If a fault cuts the client off, its locks must not stay."""
        timeout = "SET LOCAL idle_in_transaction_session_timeout = '5s'"
        self.ask(f"BEGIN ISOLATION LEVEL {level}; {timeout}")

    # -- before writing ----------------------------------------------------------------------------

    def find_listeners(self) -> Iterator[Listener]:
        """See Driver. Publications and logical slots belong to one database."""
        publications = [*self.ask(_PUBLICATIONS_OF_ALL).rows]
        if self._version() >= 15:
            publications += self.ask(_PUBLICATIONS_OF_SCHEMA).rows
        remedy = f"Set `database` to one other than {self.settings.database}"
        for (name,) in publications:
            effect = (
                f"the publication {name} covers every new table, "
                "and a subscriber that lacks straybit's table would stop for good"
            )
            yield Listener(name, effect, remedy)
        for (name,) in self.ask(_DECODING_SLOTS).rows:
            effect = f"the logical slot {name} would pass straybit's rows to its consumer"
            yield Listener(name, effect, remedy)

    def find_limits(self) -> Iterator[Limit]:
        """See Driver."""
        for name, size, used in self.ask(_CONNECTIONS).rows:
            yield Limit(name, size, used, Unit.CONNECTIONS)
        for slot, free in self.ask(_SLOTS_WITH_LIMIT).rows if self._version() >= 13 else ():
            yield Limit.with_free(f"max_slot_wal_keep_size for the slot {slot}", free)

    def _version(self) -> int:
        return int(self.ask("SHOW server_version_num").rows[0][0]) // 10_000

    # -- the log -----------------------------------------------------------------------------------

    def log_end(self) -> int:
        """See LogDriver."""
        return int(self.ask("SELECT pg_current_wal_insert_lsn() - '0/0'").rows[0][0])

    def has_dropped(self, position: int) -> bool:
        """See LogDriver. Only the primary's files count."""
        high, low = divmod(position, 2**32)
        files = _FILES_UP_TO.format(lsn=f"{high:X}/{low:X}")
        return self._is_standby() or not self.ask(files).rows

    def write_filler(self) -> int:
        """See LogDriver."""
        table = f"{self.run.name}_filler"
        rows = f"SELECT repeat('x', {FILLER_ROW_BYTES}) FROM generate_series(1, {FILLER_ROWS})"
        self.ask(f"CREATE TABLE IF NOT EXISTS {table} (value text); INSERT INTO {table} {rows}")
        return FILLER_ROWS * FILLER_ROW_BYTES

    def remove_filler(self) -> None:
        """See LogDriver."""
        self.ask(f"DROP TABLE IF EXISTS {self.run.name}_filler")

    def drop_replicas(self, hosts: Collection[str]) -> None:
        """See LogDriver. A primary does that after `wal_sender_timeout`."""
        for pid, host in self.ask("SELECT pid, host(client_addr) FROM pg_stat_replication").rows:
            if host in hosts:
                self.ask(f"SELECT pg_terminate_backend({pid})")

    def trim_log(self) -> None:
        """See LogDriver. A primary does that after `checkpoint_timeout`."""
        if self._is_standby():
            return
        if slots := self.ask(_ENDLESS_SLOTS).rows:
            raise EndlessLogError(
                f"{self.node.name} keeps all of it for the replication slot {slots[0][0]}\n"
                "So no standby needs a full copy, but a long outage can fill the disk. "
                "`max_slot_wal_keep_size` limits that."
            )
        self.ask("CHECKPOINT")

    # -- backups -----------------------------------------------------------------------------------

    def churn(self) -> None:
        """See BackupStressor. A checkpoint in a new file of the WAL recycles the older ones."""
        if not self._is_standby():
            self.ask("SELECT pg_switch_wal()")
            self._await_standbys()
            self.ask("CHECKPOINT")

    def _await_standbys(self) -> None:
        """A standby without a slot never recovers if a checkpoint removes a file that it lacks."""
        position = self.ask("SELECT pg_current_wal_lsn()").rows[0][0]
        for attempt in Retrying(
            retry=retry_if_exception_type(RefusedError),
            stop=stop_after_delay(self.timeout_s),
            wait=wait_fixed(_LAG_POLL_S),
            reraise=True,
        ):
            with attempt:
                if self.ask(_LAGGING_WITHOUT_SLOT.format(position=position)).rows:
                    raise RefusedError("a standby without a replication slot still needs the WAL")

    def describe_archive(self) -> str:
        """See BackupStressor."""
        if self.ask("SHOW archive_mode").rows[0][0] == "off":
            return "its `archive_mode` is off"
        for count, file in self.ask(_ARCHIVE_FAILURES).rows:
            times = "once" if count == 1 else f"{count} times"
            return f"its `archive_command` has failed {times}, last for {file}"
        with suppress(RefusedError):  # this needs the role pg_monitor
            for (file,) in self.ask(_OVERDUE_FILES).rows:
                return f"its `archive_command` has still not archived {file}"
        return ""

    def _is_standby(self) -> bool:
        return bool(self.ask("SELECT pg_is_in_recovery()").rows[0][0])


def _field_of(error: Exception, name: str) -> str:
    fields = error.args[0] if isinstance(error, DatabaseError) and error.args else None
    return str(fields.get(name, "")) if isinstance(fields, dict) else ""


DRIVER = PostgresDriver
