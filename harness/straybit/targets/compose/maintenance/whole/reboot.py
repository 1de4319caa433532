"""A power failure or a shutdown of a whole copy, and the starts that the engine then makes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial

from typing_extensions import override

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.causes import starts
from straybit.causes.records import Cause, Defect
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.gaps import PRIVATE_DISKS, Gap
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.maintenance import Machine
from straybit.targets.announce import announce
from straybit.targets.compose.containers.compose_commands import ComposeCommands
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.stops import halt, stop_gracefully
from straybit.targets.compose.disks.volumes import mounts_of, volumes_in
from straybit.targets.compose.maintenance.forced_stops import Stop
from straybit.targets.compose.maintenance.order import StartOrder
from straybit.targets.compose.maintenance.whole.guests import EarlyGuest, find_early_guests
from straybit.targets.compose.maintenance.whole.inquiry import Inquiry
from straybit.targets.compose.system.node_disks import ContainerDisks, explaining
from straybit.targets.compose.system.system import ComposeSystem
from straybit.waiting import waiting_for
from straybit_faults.disk.private.protocol import CutResult
from straybit_faults.disk.protocol import NodeMounts

_DEAD_MACHINE = "After a reboot, nothing came back by itself."


class _AllDisks(ContainerDisks):
    """The private disks of all of a copy's containers, which lose power in a simulated reboot.

    There may be none. `halt` kills all containers of the copy.
    """

    why_none = ""
    """Why the engine allows no private disks, although the copy has volumes."""

    def _find_mounts(self, containers: Sequence[str]) -> Mapping[str, NodeMounts]:
        mounts = {name: mounts_of(self._services.details[name]) for name in containers}
        if not volumes_in(*mounts.values()):
            return {}
        try:
            covered = self._disks.private.covers.volumes
        except VolumeRefusedError as error:
            self.why_none = str(error)
            return {}
        for own in mounts.values():
            own.update({point: None for point, volume in own.items() if volume not in covered})
        return {name: own for name, own in mounts.items() if volumes_in(own)}

    def prepare(self) -> None:
        if self.nodes:
            super().prepare()

    def halt(self) -> None:
        with self._explaining():
            halt(self._services, self._services.names)

    def cut_power(self, *, is_torn: bool, is_control: bool) -> dict[str, CutResult]:
        return super().cut_power(is_torn=is_torn, is_control=is_control) if self.nodes else {}


class CopyMachine(Machine):
    """Simulates a power failure and a reboot of the machine on which a whole copy runs.

    This implements `Machine`.
    """

    def __init__(self, system: ComposeSystem, fault: str, *, stores_late_s: float) -> None:
        self._copy = system.require_copy(fault)
        self._system = system
        self._host = host = system.backend
        self._services = host.services
        self._explaining = partial(explaining, fault)
        self._stores_late_s = stores_late_s
        self.nodes = host.tested_nodes()
        everybody = list(map(host.node_of, self._services.names))
        self.disks: _AllDisks = _AllDisks(system, everybody, fault, halts=False)
        caches = {name for one in host.driven if one.settings.cache for name in one.containers}
        self._with_data = [name for name in host.holders() if name not in caches]
        nodes = map(host.node_of, self._with_data)
        self.holders = [node for node in nodes if node in self.disks.nodes]
        self._needed = [name for name in self._services.names if name not in host.callers.optional]
        self._has_policies = any(map(self._has_policy, self._needed))
        self._has_unit = self._services.description.up_at_boot
        self.comes_back = self._has_policies or self._has_unit
        self._left_down: list[str] = []
        self._early_guests: list[EarlyGuest] = []
        self._error = ""
        self._failed_jobs: list[str] = []

    @override
    def prepare(self) -> None:
        self.disks.prepare()
        self._system.disks.note_damage()
        if reason := self.disks.why_none:
            sentence = f"The reboot loses no unsynced data, as a power failure would: {reason}."
            if sentence not in self._host.other_gaps:
                announce(sentence)
            self._add_gap(sentence)
            self._host.gaps.append(Gap(PRIVATE_DISKS, sentence))
            return
        for name in self._with_data:
            if self._host.node_of(name) not in self.holders:
                self._add_gap(f"A power failure of {name}'s data: that is in no volume.")

    def _add_gap(self, sentence: str) -> None:
        self._host.other_gaps[sentence] = None

    @override
    def stop(self) -> None:
        self.disks.halt()

    @override
    def start(self) -> str:
        with self._explaining():
            if self._has_policies:
                self._start_as_engine()
            if not self.comes_back:
                self._note_dead_machine()
            if self._has_unit or not self._has_policies:
                self._start_with_compose()
            else:
                self._leave_down()
        return self._error

    @override
    def list_failed_jobs(self) -> Sequence[str]:
        return self._failed_jobs

    def _has_policy(self, name: str) -> bool:
        return self._services.details[name].host_config.restart_policy.is_set

    def _is_started(self, name: str) -> bool:
        """Return whether Docker would start a container again after a power failure.

        Docker records all that were running as failed, so even `on-failure` starts them.
        """
        return self._has_policy(name)

    def _note_dead_machine(self) -> None:
        """Record, as a defect of the application, that no service restarts after a reboot.

        The test fails for that, but still compares the data after running `docker compose up`.
        """
        host = self._host
        if not any(defect.sentence == _DEAD_MACHINE for defect in host.defects):
            cause = starts.no_restart_policy(sorted(set(map(service_of, self._needed))))
            advice = host.edits.with_steps([cause], ())
            defect = Defect(sentence=_DEAD_MACHINE, risk=Risk.NO_RECOVERY, advice=advice)
            host.defects.append(defect)

    def _start_with_compose(self) -> None:
        compose = ComposeCommands(
            self._system.backend.services,
            self._copy,
            guardian=self._system.disks.guardian,
            with_jobs=True,
        )
        compose.create()
        self._error = compose.up()
        self._failed_jobs = [job.name for job in compose.find_failed_jobs()]

    def _start_as_engine(self) -> None:
        """Start a copy's containers as Docker would after a boot, in the worst order.

        The engine starts all at once, so any order can happen.
        """
        services = self._services
        self._early_guests = self._find_early_guests()
        guests = {one for name in services.names for one in services.with_guests([name])[1:]}
        hosts = [name for name in services.names if name not in guests and self._is_started(name)]
        callers = services.description.callers
        stores = [name for name in self._host.holders() if service_of(name) not in callers]
        late = self._system.disks.in_start_order([name for name in hosts if name in stores])
        others = [name for name in hosts if name not in late]
        early = list(StartOrder(others, self._copy.model["services"]).starts())[::-1]

        self._start(early)
        if early and late:
            with waiting_for("the stores, which start late", self._stores_late_s):
                LIVE.pause(self._stores_late_s)
        self._start(late)

    def _find_early_guests(self) -> list[EarlyGuest]:
        services = self._services
        containers = {name: services.details[name] for name in services.names}
        guests = find_early_guests(containers, self._copy.engine.version()["Version"])
        return [one for one in guests if self._is_started(one.name) and self._is_started(one.owner)]

    def _leave_down(self) -> None:
        services = self._services
        for name in filter(services.is_down_on_purpose, services.names):
            services.expect_no_exit(name)
            if name in self._host.callers.optional:
                announce(f"The engine does not start {name} after this reboot, so it stays down.")
                continue
            services.left_down.add(name)
            if not self._is_started(name):
                self._left_down.append(name)

    def _start(self, hosts: Sequence[str]) -> None:
        services = self._services
        failing = [name for name in services.names if not self._is_started(name)]
        failing += [guest.name for guest in self._early_guests]
        down = services.with_guests(failing)
        for name in services.with_guests(hosts):
            if name not in down:
                services.start(name)

    @override
    def find_obstacle(self) -> Cause | None:
        if not (down := sorted(set(map(service_of, self._left_down)))):
            return self._explain_early_guest()
        called = {link.callee for link in self._host.callers.links}
        uncalled = self._services.description.callers.keys() - called
        return starts.no_restart_policy(down, may_be_optional=sorted(uncalled & set(down)))

    def _explain_early_guest(self) -> Cause | None:
        services = self._services
        for guest in self._early_guests:
            if services.left_down.intersection(services.with_guests([guest.name])):
                return guest.diagnose()
        return None

    @override
    def experiment(self, history: TrialHistory) -> Cause | None:
        inquiry = Inquiry(self._system, self._copy, follows_depends_on=not self._has_policies)
        return inquiry.run(history)

    def quote_log(self) -> str:
        """Return the failure and the log of the container that made compose's `up` fail, or ""."""
        return "\n".join(self._copy.explain_failures()[:1]) if self._error else ""


class OrderlyMachine(CopyMachine):
    """Simulates an orderly reboot of a copy's machine, with a graceful stop of all containers.

    The engine stops them all at once, and the disks lose nothing.
    """

    def __init__(self, system: ComposeSystem, fault: str, *, stores_late_s: float) -> None:
        super().__init__(system, fault, stores_late_s=stores_late_s)
        self._stops: dict[str, Stop] = {}

    def prepare(self) -> None:
        """Prepare the copy for a simulated clean shutdown of its machine, without private disks."""
        self._system.disks.prepare_new_containers()

    @override
    def stop(self) -> None:
        services = self._services
        with self._explaining():
            stop_gracefully(services, services.names)
        self._stops = {
            name: Stop.of(services, name, self._host.node_of(name)) for name in services.names
        }

    def _is_started(self, name: str) -> bool:
        policy = self._services.details[name].host_config.restart_policy
        return self._stops[name].status != 0 if policy.name == "on-failure" else policy.is_set

    def describe_effect(self) -> str:
        """Describe the containers that did not stop gracefully at shutdown, and were killed."""
        return "; ".join(filter(None, map(Stop.describe, self._stops.values())))

    def diagnose(self) -> Cause | None:
        """Return why a node with data did not stop gracefully at a shutdown; None if all did."""
        stops = (stop for name, stop in self._stops.items() if name in self._with_data)
        return next(filter(None, map(Stop.diagnose, stops)), None)

    def find_obstacle(self) -> Cause | None:
        """Return why a service stayed down after an orderly reboot.

        A service that exited cleanly under the restart policy `on-failure` is reported first. A
        missing restart policy comes second, since the test of a power failure shows that, too.
        """
        if clean := sorted(set(map(service_of, filter(self._has_policy, self._left_down)))):
            return starts.clean_exit_is_final(clean)
        return super().find_obstacle()
