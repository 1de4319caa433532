"""Run a fix's patch and the commands of its script on a copy, instead of the user's project."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass

from msgspec.structs import replace
from typing_extensions import override

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError, run_docker_script
from straybit.causes.fix import Fix
from straybit.chaos.errors import InvalidTrial
from straybit.chaos.faults.application import ApplicationOutage
from straybit.chaos.faults.fault import Fault
from straybit.chaos.site import Site
from straybit.journal.unsaved import UnsavedData, UserContainer
from straybit.quoting import gate
from straybit.report.suite.saving_commands import (
    STORE_TIMEOUT_S,
    Stage,
    find_replaced,
    list_commands,
)
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.maintenance.whole.compose_up import WholeUp
from straybit.targets.compose.system.system import ComposeSystem
from straybit.waiting import waiting_for

STEP_TIMEOUT_S = STORE_TIMEOUT_S + 60.0
_NAME = "The fix"


@dataclass(frozen=True, repr=False)
class ApplyFix:
    """A fault that applies straybit's suggested fix to a copy, to see whether it keeps the data.

    The copy is that of a `PatchedCompose`. `unsaved` describes the user's own containers.
    """

    system: ComposeSystem
    fix: Fix
    unsaved: UnsavedData

    @override
    def __repr__(self) -> str:
        return "ApplyFix()"

    def bind(self, _: Site) -> list[Fault]:
        """Return the fault that runs the script of a suggested fix on a copy.

        Raises InvalidTrial if that cannot be tried on this copy.
        """
        steps = _FixSteps(self.system, self.fix, self.unsaved)
        return [ApplicationOutage(self, steps, "the patch and its steps", is_race=True)]


class _FixSteps(WholeUp):
    """Runs the script that applies a suggested fix, on a copy instead of the user's project.

    As for the user, only the services of the fix get new containers.
    """

    def __init__(self, system: ComposeSystem, fix: Fix, unsaved: UnsavedData) -> None:
        copy = system.require_copy(_NAME)
        services = system.backend.services
        names = dict(zip(services.names, services.engine_names(services.names), strict=True))
        self._override = copy.file.with_name("new-labels.json")
        options = [*copy.compose().options, f"--file={self._override}"]
        on_copy = unsaved.elsewhere(compose_options=options, names=_pair_containers(copy, names))
        for service in find_replaced(unsaved, fix):
            _require_container(service, unsaved, on_copy)

        # An application that is down has no server to ask. Its next `up` creates the containers.
        steps = (step for step in fix.steps if on_copy.containers_of(step.service))
        fix = Fix(fix.changes, tuple(steps))
        others = (
            UserContainer(service=service_of(name), name=engine_name)
            for name, engine_name in names.items()
            if not on_copy.containers_of(service_of(name))
        )
        running = (replace(one, is_running=True) for one in on_copy.containers)
        on_copy = replace(on_copy, containers=(*running, *others))

        self._commands = list_commands(on_copy, fix)
        self._changed = {*fix.services, *find_replaced(on_copy, fix)}
        replaced = [name for name in names if service_of(name) in self._changed]
        super().__init__(system, _NAME, copy.next_version, replaced)

    @override
    def _replace_containers(self) -> None:
        """Run the steps of a suggested fix that replace containers and carry their files over.

        A fix may give an existing volume a name, which that volume already has in a copy. Compose
        would then see no change, so a changed label forces the replacement.
        """
        self._copy.begin_with_next(self._changed)
        self._compose.relabel(self._replaced)
        self._override.write_text(self._copy.adjustments)
        self._run(Stage.PREPARE)
        with self._compose.stopping(self._replaced):
            self._run(Stage.SAVE)
            self._run(Stage.REPLACE)
            self._compose.follow_creation()
        self._note_stops()
        self._run(Stage.RESTORE)

    @override
    def start(self) -> str:
        began = LIVE.now()
        try:
            self._run(Stage.START)
        except EngineError as error:
            self._error = gate.mask(str(error))
        with self._explaining():
            self._compose.follow_starts(self._replaced)
        self._up_s = LIVE.now() - began
        return self._error

    def _run(self, stage: Stage) -> None:
        """Run one stage of the script that applies a suggested fix, such as saving files.

        The saved files go into the copy's own folder, and are removed with it.
        """
        folder = shlex.quote(str(self._copy.file.parent))
        for number, command in enumerate(self._commands, 1):
            if command.stage is stage:
                with waiting_for(f"step {number} of the fix", STEP_TIMEOUT_S):
                    run_docker_script(
                        f"cd {folder} && {command.text}",
                        env=self._copy.compose().env,
                        budget_s=STEP_TIMEOUT_S,
                        what=f"step {number} of its script failed",
                    )


def _pair_containers(copy: ApplicationCopy, names: Mapping[str, str]) -> dict[str, str]:
    """Map the Docker name of each of the original's containers to that of its copy."""
    originals = copy.original.by_name()
    return {one.name: names[name] for name, one in originals.items() if name in names}


def _require_container(service: str, original: UnsavedData, copy: UnsavedData) -> None:
    """Raise InvalidTrial if the copy lacks a container whose data a suggested fix could lose."""
    at_risk = {one.name for one in original.containers_of(service) if one.is_running}
    at_risk.update(one.container for one in original.paths if one.service == service)
    if len(copy.containers_of(service)) < len(at_risk):
        raise InvalidTrial(f"the copy does not run {service}, which the fix would replace")
