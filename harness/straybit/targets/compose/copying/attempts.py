"""Start copies until one works, leaving out more each time, and say what is not tested."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import replace
from functools import partial

from straybit.backends import clean_up_on_error
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.guardian import Guardian
from straybit.chaos.errors import TargetError
from straybit.chaos.gaps import ALL_DATA, Gap, name_service_gap
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.copying.blocked import (
    MAX_NAMED,
    describe_outside_addresses,
    list_hosts,
)
from straybit.targets.compose.copying.data_failures import find_data_failures, has_exited
from straybit.targets.compose.copying.filling import list_pid_files
from straybit.targets.compose.copying.guard.ports import refuse_calls_to_original
from straybit.targets.compose.copying.project import Concessions, CopyProject
from straybit.targets.compose.copying.seed import Seed
from straybit.targets.compose.copying.settling import Settling
from straybit.targets.compose.copying.view.refused import choose_left_out
from straybit.targets.compose.copying.ways_out import with_borrowers
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.disks.private_disks import PrivateDisks
from straybit.targets.compose.errors import StartError
from straybit.targets.compose.evidence.start_advice import describe_failed_start
from straybit.waiting import waiting_for

IN_PLACE = (
    "To let faults hit your own containers and their data instead, write `copy: false` in "
    "x-straybit, as `straybit init --in-place` does."
)
PRIVILEGES = "A copy runs on private disks. One container gets SYS_ADMIN and loop devices for that."


class CopyStarter:
    """Starts copies of an application, each filled from the same snapshot of its files.

    If a copy only starts without some services or data, later copies leave those out, too. Methods
    raise TargetError and BackendError.
    """

    def __init__(self, seed: Seed, say: Callable[[str], None]) -> None:
        self.seed = seed
        self._original = seed.original
        self._services = seed.original.model["services"]
        self.say = say
        self._said: set[str] = set()
        self._pid_files = set(list_pid_files(seed))
        self._begin(may_call=())

    def _begin(self, *, may_call: Collection[str]) -> None:
        self._may_call = may_call
        self._has_tried_empty = False
        self.may_concede = True
        """Whether a copy that failed to start may be retried with fewer services or less data.

        It is false once copies start side by side, since the load may then be why one fails.
        """
        self._concessions = Concessions(left_out=self.seed.left_out, why_empty=self.seed.why_empty)

    def _say_once(self, line: str) -> None:
        if line not in self._said:
            self._said.add(line)
            self.say(line)

    def start(
        self,
        description: Description,
        guardian: Guardian,
        *,
        on_private_disks: bool,
        before_start: Callable[[ApplicationCopy], None],
    ) -> CopyProject:
        """Start a copy of the application, retrying with fewer services or less data if needed.

        Return the copy that works, which the caller must close. `before_start` is called for each
        attempt. It can begin work while the copy gets healthy.
        """
        refuse_calls_to_original(self._original.application, description.may_call)
        if description.may_call != self._may_call:  # a service may fail only without those hosts
            self._begin(may_call=description.may_call)
        while True:
            self._require_described(description)
            project = CopyProject(self.seed, description, guardian, concessions=self._concessions)
            with clean_up_on_error(project.close), waiting_for("the copy to start"):
                project.create(on_private_disks=on_private_disks)
                if isinstance(project.private_disks, PrivateDisks):
                    self._say_once(PRIVILEGES)
                before_start(project.application)
                if self._try(project, description):
                    project.application.describe_limits = partial(self._describe_limits, project)
                    project.application.gaps = list(self._find_gaps())
                    project.application.risks = self._describe_risks()
                    for line in self._describe_limits(project):
                        self._say_once(line)
                    return project
            project.remove()

    def _require_described(self, description: Description) -> None:
        left_out = self._concessions.left_out
        wanted = self._original.wanted
        needed = (
            wanted if all(name in left_out for name in wanted) else description.described_services
        )
        for name in sorted(left_out.keys() & set(needed)):
            raise TargetError(f"A copy cannot have {name}: {left_out[name]}. {IN_PLACE}")

    # -- one attempt -------------------------------------------------------------------------------

    def _try(self, project: CopyProject, description: Description) -> bool:
        """Make one attempt to start a copy, and return whether it works.

        If not, choose the services or data that the next attempt leaves out.
        """
        with_pid_files = {one.service for one in self._pid_files} - self._original.stores.keys()
        settling = Settling(
            project, must_run=self._must_run(project), with_pid_files=with_pid_files
        )
        began = LIVE.now()
        failed = settling.start()
        refused = choose_left_out(
            project.view.explain_refusals(),
            self._original.model,
            needed={*description.described_services, *self._original.stores},
            failed=set(map(service_of, failed)),
        )
        if refused and self.may_concede:
            self._concessions = self._without(refused, self._concessions)
            return False
        if not (failed or settling.error):
            project.application.start_s = LIVE.now() - began
            return True
        explanations = project.application.explain_failures(*(one.id for one in failed.values()))
        blocked = project.blocked_hosts()
        concessions = self._concede(failed, blocked, project, needed=description.described_services)
        if concessions is None:
            lines = [f"docker compose up failed: {settling.error}"] if settling.error else []
            lines += [*explanations, *self._advise(blocked)]
            raise StartError("\n".join(lines), settling.error)
        for line in "\n".join(explanations).splitlines():
            self.say(line)
        self._concessions = concessions
        return False

    def _must_run(self, project: CopyProject) -> set[str]:
        """Return the services whose exit means that the copy has failed to start.

        If the original is not running, any service without data may be a one-off job that should
        exit.
        """
        if self._original.running:
            return set(map(service_of, self._original.running))
        with_data = (one.part for one in self.seed.parts if one.is_data and one.size)
        holders = {service for part in with_data for service in part.services}
        return holders & self._original.stores.keys() if project.has_data else set()

    def _concede(
        self,
        failed: Mapping[str, ContainerDetails],
        blocked: Mapping[str, list[str]],
        project: CopyProject,
        *,
        needed: Collection[str],
    ) -> Concessions | None:
        """Choose what the next attempt at a copy leaves out, so that failed containers may start.

        That is as little as possible: pid files, services, or all data. Return None if nothing can
        help.
        """
        now = self._concessions
        services = set(map(service_of, failed))
        if not (services and self.may_concede):
            return None
        exited = {service_of(name) for name, one in failed.items() if has_exited(one)}
        stale = {one for one in self._pid_files if one.service in exited}
        if project.has_data and not stale.issubset(now.pid_files):
            return replace(now, pid_files=stale.union(now.pid_files))

        now = replace(now, pid_files=[one for one in now.pid_files if one not in stale])
        is_needed = not services.isdisjoint({*needed, *self._original.stores})
        if not is_needed and (callers := services.intersection(blocked)):
            reason = "it failed after a blocked call to {}".format
            return self._without({one: reason(list_hosts(blocked[one])) for one in callers}, now)
        if project.has_data and not self._has_tried_empty:
            self._has_tried_empty = True
            failures = {}
            if not self.seed.omitted_files:  # or else it may only have missed those
                failures = dict(
                    find_data_failures(project, self._original, failed, blocked=blocked)
                )
            why_empty = f"{', '.join(sorted(services))} did not start with it"
            return replace(now, why_empty=why_empty, data_failures=failures)

        # The data was not the cause.
        now = replace(now, why_empty=self.seed.why_empty, data_failures={})
        if is_needed or not self._original.running or self._list_left_out():
            return None
        return self._without(dict.fromkeys(services, "it does not start in a copy"), now)

    def _without(self, reasons: Mapping[str, str], now: Concessions) -> Concessions:
        return replace(now, left_out=with_borrowers({**now.left_out, **reasons}, self._services))

    def _advise(self, blocked: Mapping[str, list[str]]) -> Iterator[str]:
        yield from (gap.sentence for gap in self._list_left_out())
        yield from _describe_blocked(blocked)
        if blocked or self._list_left_out() or self._original.running:
            yield IN_PLACE

    # -- what the copy lacks -----------------------------------------------------------------------

    def _list_left_out(self) -> list[Gap]:
        left_out = self._concessions.left_out
        return [
            Gap(name_service_gap(name), f"{name} is left out of the copy: {left_out[name]}.")
            for name in self._original.wanted
            if name in left_out
        ]

    def _find_gaps(self) -> Iterator[Gap]:
        yield from self._list_left_out()
        if why := self._concessions.why_empty:
            yield Gap(ALL_DATA, f"Your data is not tested, and the copy has started empty: {why}.")
        yield from self.seed.omitted_files

    def _describe_pid_files(self) -> Iterator[str]:
        files = () if self._concessions.why_empty else self._concessions.pid_files
        for service in sorted({one.service for one in files}):
            paths = " and ".join(sorted(one.path for one in files if one.service == service))
            yield (
                f"After a crash, {service} stays down: it did not start in the copy until "
                f"straybit removed the stale pid file {paths}."
            )

    def _describe_risks(self) -> list[str]:
        return [
            *map(describe_failed_start, self._concessions.data_failures),
            *self.seed.hidden_files,
            *self._describe_pid_files(),
        ]

    def _describe_limits(self, project: CopyProject) -> list[str]:
        gaps = (gap.sentence for gap in [*self._find_gaps(), *project.view.find_gaps()])
        lines = list(dict.fromkeys([*self._describe_risks(), *gaps]))
        lines += _describe_blocked(project.blocked_hosts())
        subnets = self._original.subnets.values()
        lines += describe_outside_addresses(self._original.application.model, subnets)
        return lines


def _describe_blocked(blocked: Mapping[str, list[str]]) -> Iterator[str]:
    for service, hosts in blocked.items():
        for host in hosts[:MAX_NAMED]:  # a line for each, so that a run prints none twice
            yield f"{service} called {host}, which the copy cannot reach without `may_call`."
