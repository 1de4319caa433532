"""An update whose migration is killed, and then started again by `up`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial

from typing_extensions import override

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.causes.records import Cause
from straybit.chaos.gaps import Gap
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.maintenance import ApplicationChange
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.maintenance.whole.interruption import kills
from straybit.targets.compose.maintenance.whole.interruption.control import (
    POLL_S,
    Control,
    start_update_agent,
)
from straybit.targets.compose.maintenance.whole.interruption.kills import (
    Kill,
    KillPoint,
    SqliteKill,
)
from straybit.targets.compose.maintenance.whole.interruption.migrators import (
    Migrators,
    find_servers,
)
from straybit.targets.compose.maintenance.whole.interruption.sql_trigger import SqlTrigger
from straybit.targets.compose.maintenance.whole.interruption.sqlite_trigger import SqliteTrigger
from straybit.targets.compose.network.traffic import link_ends
from straybit.targets.compose.system.node_disks import explaining
from straybit.targets.compose.system.system import ComposeSystem
from straybit.waiting import waiting_for
from straybit_faults.client import ProxyError

QUIET_S = 1.0
"""How long a service must have changed nothing before its migration counts as finished.

A service that answers may still be migrating.
"""


class InterruptedUpdate(ApplicationChange):
    """An update of the application during which its database migration is killed several times.

    A `docker compose up` follows each kill. `update` is the same operation without a kill, and its
    `start` is one `up`.
    """

    def __init__(self, system: ComposeSystem, update: ApplicationChange, fault: str) -> None:
        self._copy = system.require_copy(fault)
        self._system = system
        self._update = update
        self._explaining = partial(explaining, fault)
        self.nodes = update.nodes
        self.migrates = update.migrates
        self._servers: set[str] = set()
        self._course: _Course | None = None

    @override
    def prepare(self) -> None:
        self._update.prepare()

    @override
    def stop(self) -> None:
        with self._explaining():
            self._servers = find_servers(self._system.backend)
        self._update.stop()

    def start(self) -> str:
        """Run `docker compose up` repeatedly, and kill its database migration at later points.

        The last `up` runs to its end. Return its error, or "".
        """
        with self._explaining():
            self._course = _Course(self._system, self._copy, self._update, self._servers)
            return self._course.run()

    @override
    def list_failed_jobs(self) -> Sequence[str]:
        return self._update.list_failed_jobs()

    @property
    def _kills(self) -> list[Kill]:
        return self._course.kills if self._course else []

    @override
    def describe_effect(self) -> str:
        course = self._course
        with self._explaining():
            own = course.conclude() if course else ""
        return "; ".join(filter(None, [own, self._update.describe_effect()]))

    @override
    def explain_doubt(self) -> str:
        return self._update.explain_doubt()

    @override
    def diagnose(self) -> Cause | None:
        of_kills = kills.explain_loss(self._kills) if self._kills else None
        return self._update.diagnose() or of_kills

    def find_obstacle(self) -> Cause | None:
        """Return why an updated application does not work: by default, its migration's last kill.

        A later run of the update without a kill may show another cause.
        """
        if not self._kills:
            return self._update.find_obstacle()
        return kills.explain_failure(self._kills[-1], works_without=None)

    def experiment(self, history: TrialHistory) -> Cause | None:
        """Repeat an application's failed update without killing its migration; return the cause."""
        if self._course is None or not self._kills:
            return self._update.experiment(history)
        return self._course.run_control()

    @override
    def quote_log(self) -> str:
        return self._update.quote_log()


class _Course:
    """Updates an application by repeated `docker compose up`, killing its migration each time.

    Methods raise BackendError and ProxyError.
    """

    def __init__(
        self,
        system: ComposeSystem,
        copy: ApplicationCopy,
        update: ApplicationChange,
        servers: set[str],
    ) -> None:
        self._host = host = system.backend
        self._update = update
        self._migrators = migrators = Migrators(host, copy, servers)
        agent = start_update_agent(system, copy)
        self._control = Control(system, copy, agent=agent, migrators=migrators)
        self._sql = SqlTrigger(host, migrators)
        self._sqlite = SqliteTrigger(agent, copy, migrators)
        self.kills: list[Kill] = []

    def run(self) -> str:
        while point := kills.next_point(self.kills):
            earlier = len(self.kills)
            error = self._start(point)
            if len(self.kills) == earlier:
                return error
        self._migrators.note_up()
        return self._update.start()

    def _start(self, point: KillPoint) -> str:
        migrators, earlier = self._migrators, len(self.kills)

        def is_over() -> bool:
            if len(self.kills) > earlier:
                return True
            return migrators.have_settled() and LIVE.now() > self._sql.changed_at + QUIET_S

        migrators.note_up()
        with (
            self._sql.armed(point, self.kills.append),
            self._sqlite.armed(point, self.kills.append),
        ):
            if not (error := self._update.start()):
                timeout_s = self._host.services.start_timeout_s
                with waiting_for("the migration to reach its next step", timeout_s):
                    LIVE.wait_until(is_over, timeout_s, every_s=POLL_S)
        return error

    def run_control(self) -> Cause:
        """Repeat an application's failed update without killing its migration; return the cause."""
        works_without = self._control.works(self._update.start)
        if works_without is False:
            with suppress(BackendError, ProxyError):
                if obstacle := self._update.find_obstacle():
                    return obstacle
        return kills.explain_failure(self.kills[-1], works_without=works_without)

    def conclude(self) -> str:
        """Return a phrase for the report on whether and where a database migration was killed.

        Also record a gap for each migration that could not be interrupted.
        """
        self._sql.read()
        gaps = list(self._find_gaps())
        self._host.gaps += gaps
        if self.kills:
            return kills.describe_kills(self.kills)
        if gaps:
            return "straybit could not interrupt a migration"
        if self._sql.has_changed_schema:
            return "the migration was a single request, which no kill can split"
        return "there was no migration to interrupt"

    def _find_gaps(self) -> Iterator[Gap]:
        calls = self._sql.calls
        for (service, store), reason in calls.unread.items():
            yield _gap(service, f"cannot read its requests to {store} ({reason})")
        if self.kills:
            yield from self._find_missed()
            return
        if request := calls.find_unheld_change():
            service = link_ends(request.link)[0]
            yield _gap(service, f"had stopped waiting for it before `{request.name}`")
        for commits in self._sqlite.count():
            if commits.since_schema_change:
                service, path = self._sqlite.locate(commits.path)
                yield _gap(service, f"could not stop it when it changed the schema of {path}")
        for store, reason in self._sql.find_other_ways():
            yield _gap(store, f"may have missed it, since {reason}")
        if not (calls.has_sql or calls.unread or self._sqlite.paths):
            yield from self._find_other_stores()

    def _find_missed(self) -> Iterator[Gap]:
        """Yield a gap if an SQLite migration was killed too late, after its last commit.

        That is so if it got past the planned point of the kill, and committed nothing when it ran
        again.
        """
        kill, *others = self.kills
        if others or not (isinstance(kill, SqliteKill) and kill.is_late):
            return
        if not any(commits.count for commits in self._sqlite.count()):
            yield _gap(kill.service, f"could only stop it after its last commit to {kill.path}")

    def _find_other_stores(self) -> Iterator[Gap]:
        limit = "only finds those of PostgreSQL, MySQL and SQLite"
        for service, store in sorted(self._sql.calls.other_writes):
            yield _gap(service, f"{limit}, and it has written to {store}")
        for volume in self._sqlite.find_changed():
            service, point = self._sqlite.locate(volume)
            yield _gap(service, f"{limit}, and it has changed the files in {point}")


def _gap(service: str, reason: str) -> Gap:
    name = service.partition(" ")[0]
    return Gap(
        f"migration:{name}", f"No migration of {service} was interrupted: straybit {reason}."
    )
