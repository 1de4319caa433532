"""The containers of a compose application: their exits, and how to stop and start them safely."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Literal

import msgspec
from typing_extensions import override

from straybit.backends.containers.containers import GRACE_S, Containers, service_of
from straybit.backends.containers.details import ContainerDetails, ContainerSummary
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.ports import PortKeeper
from straybit.backends.containers.route import PortRoute
from straybit.quoting import gate
from straybit.stores.own_data.volatile import Outage
from straybit.targets.compose.containers.first_process import FirstProcess, find_first_process
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.containers.limits import LimitWatch
from straybit.targets.compose.containers.replacement_watch import ReplacementWatch
from straybit.targets.compose.containers.stopping import (
    StopEffects,
    StopRefusal,
    StopRules,
    find_stop_effects,
)
from straybit.targets.compose.containers.succession import Succession, is_stop_signal
from straybit.targets.compose.containers.unread_logs import UnreadLogs
from straybit.targets.compose.errors import LostContainerError
from straybit_faults.clock import RemoteClock
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives

DEFAULT_GRACE_S = 10
"""The time that `docker stop` gives a service without a `stop_grace_period`."""
_KILLED = "137"
"""The exit code after SIGKILL."""


class ComposeContainers(Containers):
    """Stops, starts and watches the containers of a user's application, by name.

    `names` lists the containers under test, without one-off jobs that have finished. `say` tells
    the user of actions that they have not asked for. `may_restart` lists the services that the
    description allows straybit to restart. Without `is_attached`, a container that replaces another
    bypasses straybit's proxies. Methods raise BackendError.
    """

    event_kinds = (*Containers.event_kinds, "create", "destroy")

    def __init__(
        self,
        application: ContainerGroup,
        route: PortRoute,
        *,
        clock: RemoteClock,
        say: Callable[[str], None],
        may_restart: Collection[str],
        is_attached: bool,
    ) -> None:
        super().__init__(application.engine, application.label)
        self.application = application
        self.clock = clock
        self.details: dict[str, ContainerDetails] = {}
        """The details of each name's current container, as first seen.

        Only its settings stay true.
        """
        self.incarnations: Counter[str] = Counter()
        """How often each container has exited or started."""
        self.last_outages: dict[str, Outage] = {}
        """The latest exit of each container, and its start after that."""
        self.failed_early: dict[str, int] = {}
        """The status of each container that has exited with an error before the first fault."""
        self.leaving: set[str] = set()
        """The containers that may exit, because a test retires them."""
        self.left_down: set[str] = set()
        """The containers that a reboot has not started, for lack of a `restart` policy."""
        self.first_processes: dict[str, FirstProcess | None] = {}
        """The first process of each container, just before its last stop."""
        self.limits = LimitWatch(application.engine, self, self.details)
        self.unread_logs = UnreadLogs(self)
        self._say = say
        self._is_attached = is_attached
        self._signalled: set[str] = set()
        self._told_to_stop: set[str] = set()
        self._paused_ids: dict[str, str] = {}
        self.use_route(route)
        self.find()
        self.names = list(self._containers)
        self.replacements = ReplacementWatch(
            application, self, self._succession, lambda: self.names
        )
        for name in self:
            self._read_details(name)
        self._keepers = {name: self._new_keeper(name) for name in self}
        self._stop_rules = self._find_stop_rules(may_restart)
        self.watch()
        self.forget_finished()
        self.forget_past()

    def _list(self) -> Mapping[str, ContainerSummary]:
        summaries = self.application.by_name()
        self._engine_names = {name: summary.name for name, summary in summaries.items()}
        self._succession = Succession({name: summaries[name].labels for name in summaries})
        return summaries

    def _new_keeper(self, name: str) -> PortKeeper:
        return PortKeeper(name, partial(self.inspect, name), self._say, self.route)

    def forget_past(self) -> None:
        """Forget all container exits and log lines so far, so that no later trial reports them."""
        self.forget_exits()
        self.unread_logs.skip_to_end(self.names)

    def forget_finished(self) -> None:
        """Stop tracking the containers that exited before the first fault, such as migrations.

        Tell the user about those that have failed.
        """
        exits = {name: exit for name in self.names if (exit := self.ended(name))}
        self.names = [name for name in self.names if name not in exits]
        for name, exit in exits.items():
            if exit.status:
                self.failed_early[name] = exit.status
                for line in self.application.explain_failure(name, self.id_of(name)).splitlines():
                    self._say(line)

    def _read_details(self, name: str) -> None:
        """Inspect a container, cache the result, and register its secrets for masking."""
        self.details[name] = self.inspect(name)
        for assignment in self.details[name].config.env:
            variable, _, value = assignment.partition("=")
            gate.learn(variable, value)

    def status(self, name: str) -> str:
        """Return Docker's word for the state of a container, such as `running`, or else `gone`."""
        try:
            return self.inspect(name).state.status
        except EngineError as error:
            if error.reason == "not found":
                return "gone"
            raise

    def describe_status(self, name: str, status: str) -> str:
        """Return a phrase such as `is exited` for a container that is not running."""
        if name in self.left_down and status == "exited":
            return "has no `restart` policy, and stays down"
        return f"is {status}"

    def started_at(self, name: str) -> float:
        """Return the time of a container's last start, on this machine's monotonic clock."""
        return self.clock.from_unix(self.inspect(name).state.started_unix)

    def engine_names(self, names: Iterable[str]) -> tuple[str, ...]:
        """Translate straybit's names of containers, such as `web#2`, into Docker's own."""
        return tuple(self._engine_names[name] for name in names)

    def replicas_of(self, service: str) -> list[str]:
        """Return the containers of a service."""
        return [name for name in self.names if service_of(name) == service]

    def close(self) -> None:
        """Stop following Docker's events, and release the host ports reserved for containers."""
        self.limits.close()
        for keeper in self._keepers.values():
            keeper.close()
        super().close()

    # -- straybit's own containers -----------------------------------------------------------------

    def switch(self, name: str, id: str) -> None:
        """Make a node's name refer to another container. Both containers must be stopped."""
        addresses = self.details[name].network_settings  # it will get these when it starts
        self.unread_logs.save(name)
        self._use_container(name, id)
        self.details[name] = msgspec.structs.replace(self.details[name], network_settings=addresses)

    def admit(self, name: str, id: str) -> None:
        """Add the container of a node that joins the cluster to the containers under test.

        It has none of the user's data, so faults may stop it.
        """
        self.starting(name)
        self.expect_exit(name)
        self._use_container(name, id)
        self._check_exit(name)
        self._engine_names[name] = self.details[name].name
        self._keepers[name] = self._new_keeper(name)
        effects = {**self._stop_rules.effects, name: StopEffects()}
        self._stop_rules = replace(self._stop_rules, effects=effects)
        self.names = [*self.names, name]

    def forget(self, name: str) -> None:
        """Stop tracking a container that a test has added, after it has exited."""
        self.names = [other for other in self.names if other != name]
        self._containers = {one: id for one, id in self._containers.items() if one != name}
        self._keepers[name].close()

    def _use_container(self, name: str, id: str) -> None:
        self._containers = self._containers | {name: id}  # another thread may be reading
        self.replacements.note_switch(name, id)
        self._read_details(name)

    # -- the engine's events -----------------------------------------------------------------------

    def _dispatch(self, kind: str, id: str, attributes: Mapping[str, str], t: float) -> None:
        succession = self._succession
        if name := self._name_of(id):
            self._handle_event(kind, name, attributes, t)
            if kind == "destroy":
                succession.removed.add(name)
        elif (name := succession.name_for(attributes)) in self.names:  # not a finished job
            self.replacements.note_candidate(kind, name, id, t)
            if kind == "create":
                self.unread_logs.save(name)
        if successor := succession.take_successor(name):
            self._replace(name, successor)

    def _handle_event(self, kind: str, name: str, attributes: Mapping[str, str], t: float) -> None:
        if kind == "kill":
            self._signalled.add(name)
            stop_signal = str(self.details[name].config.stop_signal)
            if is_stop_signal(attributes.get("signal", "KILL"), stop_signal):
                self._told_to_stop.add(name)
        elif kind == "start":
            self._signalled.discard(name)
            self._told_to_stop.discard(name)
        elif kind == "die" and name in self.leaving:
            self.expect_exit(name)
        elif kind == "die" and name in self._told_to_stop and name in self._succession.waiting:
            self.excuse_stop(name)
        elif kind == "die" and name not in self._signalled and self.is_unexpected(name, t):
            self.limits.note_crash(name, t)
        elif kind == "oom":
            self.limits.note_oom_kill(name, t)
        if kind in ("start", "die"):
            self._note_outage(kind, name, attributes, t)
            self.incarnations[name] += 1
        super()._handle_event(kind, name, attributes, t)
        if kind in ("start", "die"):
            self._follow_ports(name)
        if kind == "start" and self.replacements.is_pending(name):
            self._finish_replacement(name)
        if kind in ("kill", "die"):
            self.unread_logs.save(name)

    def _note_outage(self, kind: str, name: str, attributes: Mapping[str, str], t: float) -> None:
        if kind == "die":
            was_killed = attributes.get("exitCode") == _KILLED
            self.last_outages[name] = Outage(was_killed=was_killed, began=t)
        elif name in self.last_outages:
            self.last_outages[name] = replace(self.last_outages[name], ended=t)

    @override
    def cause(self, name: str, status: int) -> str:
        """Return what stopped a container from outside, or "" if it has failed by itself.

        A failing service may exit with status 0, so any exit counts as a failure
        unless the Docker engine reported that the container was sent a signal.
        """
        if name in self._signalled:
            return "another program stopped it"
        return super().cause(name, status or 1)

    def _replace(self, name: str, id: str) -> None:
        """Make a node's name refer to a replacement container, which has not started yet."""
        if name in self._told_to_stop:
            self.excuse_stop(name)
        self._containers[name] = id
        with suppress(EngineError):  # it may be gone already
            self._read_details(name)
        if not self._is_attached:
            self.lose(name, "its new container bypasses the proxies; see `straybit doctor`")

    def _finish_replacement(self, name: str) -> None:
        """Reread the facts about a node whose replacement container has just started.

        Those are Docker's name for the container, and whether it may be stopped.
        """
        with suppress(EngineError):  # it may be gone already
            self._engine_names[name] = self.inspect(name).name
            self._update_stop_rules()
        self.replacements.note_first_start(name)

    # -- published ports ---------------------------------------------------------------------------

    def published(self, service: str, port: int) -> tuple[str, int]:
        """Return the address on this machine of a container's TCP port.

        It stays valid across restarts, until `close`.
        """
        if service not in self._keepers:
            suggestion = suggest_alternatives(service, self.names, "there are")
            raise EngineError(f"no service {service!r} is running; {suggestion}")
        return self._keepers[service].address(port)

    def _follow_ports(self, name: str) -> None:
        """Keep a container's published host ports reserved while it is down, as after a crash."""
        try:
            self._keepers[name].update()
        except EngineError as error:
            if error.reason != "not found":
                self.lose(name, str(error).removesuffix("."))

    # -- what may be stopped -----------------------------------------------------------------------

    def _find_stop_rules(self, may_restart: Collection[str]) -> StopRules:
        members = {name: self.inspect(name) for name in self}
        effects = find_stop_effects(self.application, members, self._keepers)
        for name in members:
            if effects[name].is_removed:
                self._say(
                    f"{name} was started with --rm, so straybit never stops it. "
                    "If a fault makes it exit, the engine deletes it and its anonymous volumes."
                )
        return StopRules(effects, may_restart)

    def _update_stop_rules(self) -> None:
        details = {name: self.application.inspect(self.id_of(name)) for name in self}
        members = {name: member for name, member in details.items() if member is not None}
        effects = dict(self._stop_rules.effects)
        for name, new in find_stop_effects(self.application, members, self._keepers).items():
            guests = dict.fromkeys([*effects[name].guests, *new.guests])  # some may be down now
            effects[name] = replace(new, guests=list(guests))
        self._stop_rules = replace(self._stop_rules, effects=effects)

    def stop_refusal(self, service: str) -> StopRefusal | None:
        """Return why a service must not be killed or restarted, or None if it may."""
        return self._stop_rules.refusal(self.replicas_of(service))

    def may_restart(self, service: str) -> bool:
        """Return whether restarting a service destroys nothing, or only what the user allows."""
        return self.stop_refusal(service) is None

    def require_stoppable(self, service: str, action: str) -> None:
        """Raise FlipIdError if stopping a service would destroy something of the user's.

        `action` is a word for the message, such as `killed`.
        """
        if refusal := self.stop_refusal(service):
            raise FlipIdError(
                f"{service} cannot be {action}, because {refusal.reason}. {refusal.advice}."
            )

    def with_guests(self, names: Collection[str]) -> list[str]:
        """Return the given containers, plus the others under test that share their namespaces."""
        group = self._stop_rules.with_guests(names) if names else []
        return [name for name in group if name in names or name in self.names]

    # -- stops and starts --------------------------------------------------------------------------

    def kill(self, *names: str) -> None:
        """Kill containers at one instant, with those that share their namespaces.

        Raises FlipIdError first if killing any container of their services would destroy something.
        """
        for name in names:
            self.require_stoppable(service_of(name), "killed")
        victims = [name for name in self.with_guests(names) if self.ended(name) is None]
        super().kill(*victims)
        for victim in victims:
            if victim in self._paused_ids:
                self._paused_ids[victim] = ""
            self._keepers[victim].update()

    def terminate(self, name: str, *, grace_s: int = GRACE_S) -> None:
        """Stop a container. Raises FlipIdError if that would destroy something, such as a tmpfs."""
        if self.ended(name) is None:
            self.require_stoppable(service_of(name), "stopped")
            self.note_first_process(name)
            super().terminate(name, grace_s=grace_s)
            self._keepers[name].update()

    def note_first_process(self, name: str) -> None:
        """Record which program is PID 1 in a container that is about to be stopped."""
        self.first_processes[name] = find_first_process(self._engine, self.id_of(name))

    def start(self, name: str, *, wait: bool = False) -> None:
        """Start a container that has exited. Its published addresses work again on return."""
        if self._stop_rules.effects[name].is_removed:
            raise EngineError(
                f"{name} has exited, and the engine has deleted it. Start it again without --rm."
            )
        try:
            self.application.require_separation(self.id_of(name))
            super().start(name)
        except EngineError as error:
            if self.status(name) == "gone":
                raise LostContainerError(
                    f"the container of {name} was removed, and no new one has taken its place. "
                    f"Create it with `docker compose up -d {service_of(name)}`."
                ) from None
            if self.replacements.is_pending(name):
                raise LostContainerError(
                    f"the new container of {name} does not start: {error.reason}"
                ) from None
            raise
        self._keepers[name].update()

    @override
    def pause(self, *names: str) -> None:
        """Pause containers, and remember their ids for `unpause`."""
        super().pause(*names)
        for name in names:
            self._paused_ids[name] = self.id_of(name)

    def unpause(self, name: str) -> None:
        """Resume a container, unless the paused one has been killed or replaced."""
        if self._paused_ids.get(name) in (None, self.id_of(name)):
            super().unpause(name)
        self._paused_ids.pop(name, None)

    def grace_of(self, name: str) -> int:
        """Return the seconds after which `docker stop` would kill a container."""
        grace_s = self.details[name].config.stop_timeout
        return DEFAULT_GRACE_S if grace_s is None or grace_s < 0 else grace_s

    def stop_together(self, names: Collection[str], *, is_patient: bool = False) -> None:
        """Stop the given containers, and the containers that share their Linux namespaces.

        With `is_patient`, each gets its own stop timeout instead of straybit's.
        """
        to_stop = [name for name in self.with_guests(names) if self.ended(name) is None]
        for name in to_stop:
            self.require_stoppable(service_of(name), "restarted")
        for name in reversed(to_stop):
            self.terminate(name, grace_s=self.grace_of(name) if is_patient else GRACE_S)

    def start_together(self, names: Collection[str]) -> None:
        """Start stopped containers, and the containers that share their Linux namespaces.

        This waits neither for their health checks nor for straybit's proxies.
        """
        for name in self.with_guests(names):
            if self.ended(name) is not None:  # its restart policy may have been faster
                self.start(name)

    # -- logs --------------------------------------------------------------------------------------

    def without_log(self) -> list[str]:
        """Return the containers whose log Docker does not keep, so that it reads as empty."""
        return [name for name in self.names if not self._has_log(name)]

    def _has_log(self, name: str) -> bool:
        return self.details[name].host_config.log_config.is_readable

    def _read_log(
        self, name: str, after: float, tail: int | Literal["all"]
    ) -> list[tuple[float, str]]:
        if not self._has_log(name):
            return []
        id = self.id_of(name)
        try:
            return super()._read_log(name, after, tail)
        except EngineError:
            if self.status(name) in ("gone", "removing", "dead") or self.id_of(name) != id:
                return []
            raise
