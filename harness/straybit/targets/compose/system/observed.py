"""What a trial can find out about a compose application without running its traffic."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress

from typing_extensions import override

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.causes.records import Advice, Defect
from straybit.chaos.checkers.attribution import receiver_of
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.gaps import ALL_DATA, Gap
from straybit.chaos.history.hindrances import Hindrance
from straybit.chaos.history.records import TrialHistory, WriteTrace
from straybit.chaos.history.rot import RotReceipt
from straybit.chaos.instruments import InstrumentedSystem, PendingUpdate
from straybit.chaos.workload.connections.store import DataWatch, UpdateWatch
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.dead import find_dead
from straybit.targets.compose.evidence.changed_mounts import blame_changed_mounts
from straybit.targets.compose.evidence.check_advice import DISK_CHECK
from straybit.targets.compose.evidence.damage_memory import remember_damage
from straybit.targets.compose.evidence.remedies import explain_history
from straybit.targets.compose.evidence.start_advice import explain_failed_start
from straybit.targets.compose.network.traffic import link_ends, without_port
from straybit.targets.compose.system.host import ComposeHost
from straybit.targets.compose.system.unnamed_checks import suggest_checks
from straybit_faults.receipt import Receipt


class ObservedApplication(InstrumentedSystem):
    """Reads a compose application's logs and data for a trial, and diagnoses the causes of harm.

    It also lists the gaps. Its subclass `ComposeSystem` adds running the user's `traffic` command.
    """

    backend: ComposeHost

    def __init__(self, host: ComposeHost) -> None:
        self.backend = host
        self._services = host.services
        self.accepted_gaps = host.services.description.accept_gaps

    def require_copy(self, fault: str) -> ApplicationCopy:
        """Return the copy that the tests run on. Raises UnsupportedError if there is none."""
        if self._services.copy is None:
            raise UnsupportedError(
                f"{fault} needs a copy of the application, because it could destroy your data. "
                "Remove `copy: false` from x-straybit"
            )
        return self._services.copy

    @override
    def describe_reaction(self, check: str, receipt: Receipt) -> str:
        if check not in self._services.description.checks or receipt.sent is None:
            return ""
        node = without_port(receiver_of(receipt))
        return self.backend.logs.describe(check, node, since=receipt.sent, event="got the message")

    @override
    def describe_reaction_to_rot(self, check: str | None, receipt: RotReceipt) -> str:
        return self.backend.logs.describe(
            check or DISK_CHECK, receipt.node, since=receipt.at, event="got the damaged file"
        )

    @override
    def suggest_checks(self, history: TrialHistory) -> Sequence[str]:
        with suppress(BackendError):  # advice must not change a verdict
            return list(suggest_checks(self.backend, history))
        return ()

    @override
    def trace_writes(self, history: TrialHistory) -> WriteTrace:
        return self.backend.writes.trace(history)

    @override
    def explain_risks(self, history: TrialHistory, risks: Sequence[Risk]) -> Iterable[Advice]:
        services = self._services
        advice: Iterable[Advice] = explain_history(
            history,
            risks,
            processes=services.processes,
            groups=services.description.groups,
            upstreams=self.backend.s3_endpoints.upstreams,
            suggest_volumes=self.backend.edits.suggest_volumes,
        )
        if (copy := services.copy) and copy.version is not copy.first_version:
            advice = blame_changed_mounts(advice, history, copy.next_up)
        return self.backend.edits.with_steps(advice, history.surveys)

    @override
    def find_update(self) -> PendingUpdate:
        copy = self.require_copy("The rehearsal of an update")
        return PendingUpdate(copy.has_update, copy.next_up.describe(), copy.next_up.gaps)

    @override
    def describe_pending_update(self) -> str:
        copy = self._services.copy
        return copy.next_up.describe() if copy and copy.next_up.changes else ""

    @override
    def find_defects(self) -> Sequence[Defect]:
        """Return the defects found outside any trial's result, such as a copy's failure to start.

        A service that cannot start on the copied data is not reported if the user has accepted
        testing without that data.
        """
        copy = self._services.copy
        failures = copy.data_failures if copy and ALL_DATA not in self.accepted_gaps else {}
        of_start = (explain_failed_start(name, failure) for name, failure in failures.items())
        return [*of_start, *self.backend.defects]

    @override
    def find_gaps(self) -> Sequence[Gap]:
        copy = self._services.copy
        view_gaps = copy.find_view_gaps() if copy else ()
        return [*self.backend.gaps, *self.backend.callers.list_new_titles(), *view_gaps]

    @override
    def missing_logs(self, nodes: Collection[str], check: str | None = None) -> Sequence[str]:
        """Return the containers that might have logged the detection of a fault, but keep no log.

        Any service that talks to another service counts, since it may verify a checksum.
        """
        missing = self._services.without_log()
        if not missing:
            return ()
        if check is not None and check not in self._services.description.checks:
            involved = {check}  # a service, or a check of a client
        else:
            involved = {service_of(without_port(node)) for node in nodes}
            involved.update(*map(link_ends, self.backend.used_links()))
        return [name for name in missing if service_of(name) in involved]

    @override
    def limits_reached(self, since: float) -> Sequence[str]:
        return self._services.limits.reached(since)

    @override
    def remember_damage(self) -> None:
        remember_damage(self._services)

    @override
    def watch_own_data(self) -> Sequence[DataWatch]:
        self._begin_trial()
        return self.backend.own_data.watch()

    @override
    def watch_update(self) -> UpdateWatch:
        self._begin_trial()
        return self.backend.own_data.watch_update()

    def _begin_trial(self) -> None:
        self.backend.writes.begin_trial()
        self.backend.hindrances.begin_trial()

    @override
    def find_dead(self, since: float) -> Sequence[str]:
        return [self.backend.node_of(name) for name in find_dead(self._services, since)]

    @override
    def find_hindrances(self, node: str, since: float) -> Sequence[Hindrance]:
        with suppress(BackendError):  # without evidence, there is no excuse
            return list(self.backend.hindrances.find(node, since))
        return ()

    @override
    def quote_log(self, node: str) -> str:
        return self.backend.logs.quote(node)

    @override
    def quote_logs_since(self, dependent: str, since: float) -> str:
        return self.backend.logs.quote_since(dependent, since)
