"""The `pre_start` hooks of compose services, which run in containers of their own. No I/O."""

from __future__ import annotations

from straybit.targets.compose.description.links import Model


def with_hooks(service: Model) -> list[Model]:
    """Return a service's compose definition, followed by that of each of its `pre_start` hooks."""
    return [service, *(service.get("pre_start") or ())]
