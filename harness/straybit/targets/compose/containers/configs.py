"""The configuration files of a known store in its containers."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.stores.facts import KnownStore
from straybit.stores.logins import configs_in
from straybit.targets.compose.containers.services import ComposeServices


def find_configs(
    services: ComposeServices, store: KnownStore, containers: Sequence[str]
) -> list[str]:
    """Return the paths of a store's configuration files, from its containers' command lines."""
    lines = [" ".join(services.details[name].config.command) for name in containers]
    lines += [line for name in containers for line in services.processes.get(name, ())]
    return configs_in("\n".join(lines), store)
