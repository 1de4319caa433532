"""The copy of a compose application, as its containers and trials see it."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import msgspec
from typing_extensions import override

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import ComposeCall
from straybit.chaos.gaps import Gap
from straybit.targets.compose.containers.application import PROJECT, Application
from straybit.targets.compose.containers.creation import inspect_with_network_names
from straybit.targets.compose.containers.next_up import NextUp
from straybit.targets.compose.description.description import FILES_KEY, KEY
from straybit.targets.compose.description.links import Model

FindBreaches = Callable[[Mapping[str, Any], Callable[[str], bool]], Iterable[str]]
"""A function that lists what a container shares with the original.

It gets what the engine says about the container, and a test for the ids of the copy.
"""


@dataclass(frozen=True, kw_only=True)
class CopyVersion:
    """The content of a copy's compose file, before or after an update of the application.

    `whole_model` is like `model`, but its services also wait for the one-off jobs, such as
    migrations, that have finished in the original. `with_jobs` names the services, and the jobs
    that `docker compose up` would run again.
    """

    model: Model
    whole_model: Model
    with_jobs: Sequence[str]

    def with_services_of(self, other: CopyVersion, names: Collection[str]) -> CopyVersion:
        """Return a copy's compose configuration, with some services from another version of it."""
        return CopyVersion(
            model=_mix(self.model, other.model, names),
            whole_model=_mix(self.whole_model, other.whole_model, names),
            with_jobs=self.with_jobs,
        )


def _mix(old: Model, new: Model, names: Collection[str]) -> Model:
    services = {name: one for name, one in new["services"].items() if name in names}
    sections = {key: {**old[key], **new[key]} for key in ("volumes", "configs", "secrets")}
    return {**old, **sections, "services": {**old["services"], **services}}


class ApplicationCopy(Application):
    """A copy of the user's application, which runs as a compose project of its own from `file`.

    It starts with the compose configuration `first_version`. `next_version` also has the changes
    that the next `docker compose up` would make to the original (`next_up`), unless a copy cannot
    make them.

    Its parsed configuration, `model`, also has the description, and the `ports` that the original
    publishes. Each compose command gets the environment `variables`.
    """

    def __init__(
        self,
        original: Application,
        file: Path,
        *,
        first_version: CopyVersion,
        next_version: CopyVersion,
        next_up: NextUp,
        ports: Mapping[str, Sequence[Model]],
        variables: Mapping[str, str],
        gate: str,
        find_breaches: FindBreaches,
        blocked_hosts: Callable[[], Mapping[str, Sequence[str]]],
        find_view_gaps: Callable[[], Sequence[Gap]],
    ) -> None:
        vars(self).update(vars(original))  # its folder, its description and its engine
        self.original = original
        self.file = file
        self.whole_file = file.with_name("with-jobs.json")
        """The path of the compose file that also has the jobs, as in `whole_model`."""
        self.project = first_version.model["name"]
        self.label = f"{PROJECT}={self.project}"
        self._files_read = [file]
        self._options = [
            f"--project-name={self.project}",
            f"--project-directory={original.folder}",
            f"--file={file}",
            *(option for option in original._options if option.startswith("--env-file=")),
        ]
        self.first_version = first_version
        self.next_version = next_version
        self.next_up = next_up
        self.lacks_patch = original.update.patch is not None
        """Whether straybit's own fix has yet to be applied to this copy."""
        self._ports = ports
        self.use(first_version)
        self._variables = variables
        self._find_breaches = find_breaches
        self._separate_ids: set[str] = set()

        self.gate = gate
        """The id of the gate, a container that is in all of the copy's networks."""
        self.blocked_hosts = blocked_hosts
        """Returns the outside hosts that each service has tried to call so far."""
        self.find_view_gaps = find_view_gaps
        """Returns a gap for each service that needed more than the copy's imitated Docker API."""
        self.start_s = 0.0
        """How long the copy's containers took to run, and to pass their `healthcheck`."""
        self.has_data = False
        """Whether the copy has any data of the original."""
        self.originals: Mapping[str, ContainerDetails] = {}
        """The running containers of the original whose data was copied."""
        self.describe_limits: Callable[[], Sequence[str]] = list
        """Returns a sentence for each thing that the copy lacks, or cannot reach."""
        self.gaps: Sequence[Gap] = ()
        """The gaps for the data and the services that the copy lacks."""
        self.data_failures: Mapping[str, str] = {}
        """The containers that only start without their data, each with how it has exited."""
        self.left_out: Mapping[str, str] = {}
        """The services that the copy lacks, each with the reason."""
        self.risks: Sequence[str] = ()
        """A sentence for each thing that kept the copy from starting like the original."""
        self.is_kept = False
        """Whether the copy must outlast the run."""
        self.note_volumes: Callable[[], None] = lambda: None
        """Makes sure that the anonymous volumes of the copy's containers are removed in the end."""

    def use(self, version: CopyVersion) -> None:
        """Overwrite a copy's compose files with the given configuration, such as that of an update.

        The containers only change at the next `docker compose up`.
        """
        self.version = version
        self.file.write_text(json.dumps(version.model, indent=2))
        self.whole_file.write_text(json.dumps(version.whole_model, indent=2))

        written = self.original.model
        services = {
            name: {**one, "ports": self._ports[name]}
            for name, one in version.model["services"].items()
        }
        description = {key: written[key] for key in (KEY, FILES_KEY) if key in written}
        self._all_profiles = {**version.model, **description, "services": services}
        active = {
            name: one
            for name, one in services.items()
            if name in written["services"] or "profiles" not in one
        }
        self.model = {**self._all_profiles, "services": active}

    def begin_with_next(self, services: Collection[str]) -> None:
        """Apply a pending update to some services in a copy's compose files, before any test of it.

        The update is what the next `docker compose up` would change. The result becomes the copy's
        starting configuration, `first_version`.
        """
        self.first_version = self.first_version.with_services_of(self.next_version, services)
        self.next_up = self.next_up.without(services)
        if self.next_up.gaps or not self.next_up.changes:
            self.next_version = self.first_version
        self.lacks_patch = False
        self.use(self.first_version)

    @property
    def with_jobs(self) -> Sequence[str]:
        """The copy's services, plus the one-off jobs that `docker compose up` runs after `down`."""
        return self.version.with_jobs

    @property
    def has_update(self) -> bool:
        """Whether the next `docker compose up` would change the copy."""
        return self.version is not self.next_version

    @override
    def compose(self, *arguments: str, added: str = "") -> ComposeCall:
        call = super().compose(*arguments, added=added)
        return msgspec.structs.replace(call, env=self._variables)

    def compose_whole(self, *arguments: str) -> ComposeCall:
        """Build a `docker compose` command for the copy that also covers its one-off jobs."""
        call = self.compose(*arguments)
        own, whole = f"--file={self.file}", f"--file={self.whole_file}"
        options = tuple(whole if option == own else option for option in call.options)
        return msgspec.structs.replace(call, options=options)

    @override
    def model_with_profiles(self) -> Model:
        return self._all_profiles

    @override
    def require_separation(self, id: str) -> None:
        if id in self._separate_ids:
            return
        container = self.engine.ask(partial(inspect_with_network_names, id), "it is gone")
        for breach in self._find_breaches(container, self._has_member):
            raise EngineError(
                f"straybit does not start {container['Name'].lstrip('/')}, because {breach}, "
                "which is not part of the copy"
            )
        self._separate_ids.add(id)

    def _has_member(self, id: str) -> bool:
        return any(summary.id == id for summary in self.members())

    @override
    def gate_addresses(self) -> set[str]:
        return self.engine.inspect(self.gate, "the copy has no gate").addresses
