"""The compose files of one copy: for the application as it is, and after its next `up`."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace

from straybit.backends.containers.engine import is_older
from straybit.chaos.gaps import Gap, name_service_gap
from straybit.targets.compose.containers.application_copy import CopyVersion
from straybit.targets.compose.containers.next_up import NextUp
from straybit.targets.compose.copying.health_checks import START_INTERVAL_API
from straybit.targets.compose.copying.model import CopyModel, Seal, ServiceFacts
from straybit.targets.compose.copying.mounts import Source
from straybit.targets.compose.copying.seed import Seed


@dataclass(frozen=True, kw_only=True)
class ComposeFiles:
    """Builds a copy's compose files, for the application before and after its next update.

    That update is what `docker compose up` would change in the original. The copy starts the
    services in `wanted`, and lacks those in `left_out`. See `CopyModel` and `ServiceFacts` for the
    other members.
    """

    seed: Seed
    project: str
    wanted: Collection[str]
    left_out: Mapping[str, str]
    volumes: Mapping[str, str]
    files: Mapping[Source, str]
    seal: Seal
    added_volumes: Mapping[str, Collection[str]]
    view_sockets: Mapping[str, str]

    @property
    def _services(self) -> list[str]:
        return [name for name in self.seed.original.model["services"] if name not in self.left_out]

    def find_next_up(self) -> NextUp:
        """Return what the next `docker compose up` would change in the application.

        The result has a gap for each new service that a copy must leave out.
        """
        next_up = self.seed.original.next_up
        gaps = list(next_up.gaps)
        for name in (change.service for change in next_up.changes if not change.old_image):
            if reason := self.left_out.get(name):
                sentence = f"The next `up` is not tested. A copy cannot have {name}: {reason}."
                gaps.append(Gap(name_service_gap(name), sentence))
        return replace(next_up, gaps=gaps)

    def build_present(self) -> CopyVersion:
        """Return the copy's compose configuration for the application as it is, before updates."""
        return self._build(self._plan(), self.wanted)

    def build_next(self) -> CopyVersion:
        """Return a copy's compose configuration with the changes of the next `docker compose up`.

        Call this only if a copy can make all of those changes.
        """
        original, plan = self.seed.original, self._plan()
        facts = {
            name: replace(
                one,
                image=original.next_images[name],
                image_config=original.next_image_configs[name],
            )
            for name, one in plan.facts.items()
        }
        plan = replace(plan, original=original.next_model, facts=facts)
        changed = (change.service for change in original.next_up.changes)
        return self._build(plan, [*self.wanted, *changed])

    def _build(self, plan: CopyModel, started: Collection[str]) -> CopyVersion:
        with_jobs = self.seed.original.with_jobs(started, plan.original, among=self._services)
        return CopyVersion(
            model=plan.build(),
            whole_model=replace(plan, wanted=with_jobs).build(),
            with_jobs=with_jobs,
        )

    def _plan(self) -> CopyModel:
        original = self.seed.original
        api_version = original.application.engine.api.api_version
        return CopyModel(
            original=original.model,
            project=self.project,
            facts={name: self._facts_of(name) for name in self._services},
            wanted=self.wanted,
            plan=self.seed.plan,
            volumes=self.volumes,
            files=self.files,
            seal=self.seal,
            content_variables=original.content_variables.names,
            has_start_interval=not is_older(api_version, START_INTERVAL_API),
        )

    def _facts_of(self, service: str) -> ServiceFacts:
        original = self.seed.original
        replicas = [original.containers[name] for name in original.replicas_of(service)]
        store = original.stores.get(service)
        return ServiceFacts(
            image=original.images[service],
            image_config=original.image_configs[service],
            container_names=[container.name for container in replicas],
            environment=replicas[0].config.environment if replicas else {},
            defaults=store.offline if store else {},
            added_volumes=self.added_volumes.get(service, ()),
            moved_points=self.seed.moved_points(service),
            view_socket=self.view_sockets.get(service, ""),
        )
