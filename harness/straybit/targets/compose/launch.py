"""Start an application for a run: with its data in new volumes, and without update checks."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from typing import Any

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.guardian import Guardian
from straybit.targets.compose.containers import ownership
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.engine_volumes import Copies
from straybit.targets.compose.containers.programs import guess_store
from straybit.targets.compose.description.hints import Hints
from straybit.targets.compose.disks.copy_plan import CopyPlan, Points
from straybit.targets.compose.disks.folder_copies import FolderCopies
from straybit.targets.compose.disks.volumes import unmounted


def launch(
    application: Application,
    guardian: Guardian,
    *,
    image: str,
    hints: Hints,
    is_draft: bool,
    say: Callable[[str], None],
) -> ownership.CreatedVolumes:
    """Start it until `guardian` is closed. Raises BackendError.

    For a draft, it is not known yet where the data is. Each folder of a known store is copied then.
    """
    copies = FolderCopies(application, guardian, image=image, say=say)

    def adjust(earlier_volumes: Collection[str]) -> Copies:
        containers = dict(_created_containers(application))
        guesses = {name: store for name, one in containers.items() if (store := guess_store(one))}
        plan = CopyPlan(
            model=application.model,
            hints=hints,
            images={name: container.image for name, container in containers.items()},
            guesses=guesses,
            earlier_volumes=earlier_volumes,
        )
        _make_copies(copies, plan, is_draft=is_draft, say=say)
        record = copies.record()

        services: dict[str, dict[str, Any]] = defaultdict(dict)
        for service, mounts in copies.mounts().items():
            services[service]["volumes"] = mounts
        for service, container in containers.items():
            copies.grant_access(service, container)
            for point in unmounted(hints.add_volumes.get(service, ()), container):
                say(f"Giving {service} a temporary volume at {point}, for the tests of disks.")
                mount = {"type": "volume", "target": point.replace("$", "$$")}
                services[service].setdefault("volumes", []).append(mount)
        for service, store in guesses.items():
            if unset := store.offline.keys() - containers[service].config.environment.keys():
                services[service]["environment"] = {name: store.offline[name] for name in unset}
        if services:
            volumes = {name: {"external": True} for name in sorted(record.volumes)}
            application.adjustments = json.dumps({"services": services, "volumes": volumes})
        return record

    return ownership.start(application, guardian, adjust)


def _created_containers(application: Application) -> Iterator[tuple[str, ContainerDetails]]:
    for summary in application.summaries():
        if details := application.inspect(summary.id):
            yield application.service_in(summary), details


def _make_copies(
    copies: FolderCopies, plan: CopyPlan, *, is_draft: bool, say: Callable[[str], None]
) -> None:
    listed = _permitted(plan.hints.copy_mounts, plan, say)
    required = plan.with_companions(listed)
    sources = plan.sources(plan.writable_points(required))
    copies.require(required, sources, with_data=plan.sources(listed))

    if is_draft and not plan.hints.copy_mounts:
        further = plan.with_companions(_permitted(plan.for_draft(), plan, say))
    else:
        further = plan.with_companions(plan.on_temporary_volumes())
    copies.attempt(further, plan.sources(plan.writable_points(further)))


def _permitted(wanted: Points, plan: CopyPlan, say: Callable[[str], None]) -> Points:
    permitted = {}
    for service, points in wanted.items():
        if reason := plan.why_not(service):
            say(
                f"{service} runs on your own folders: {reason}, and their data may belong together."
            )
        else:
            permitted[service] = points
    return permitted
