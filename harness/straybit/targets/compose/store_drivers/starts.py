"""Which services of the application have started during a trial."""

from __future__ import annotations

from straybit.backends.containers.containers import service_of
from straybit.targets.compose.containers.services import ComposeServices


def is_store(services: ComposeServices, name: str) -> bool:
    """Return whether a container runs a store, going by the description or by what it runs."""
    return service_of(name) in services.description.driven or bool(services.known_store(name))


def find_started(services: ComposeServices, since_unix: float) -> tuple[str, ...]:
    """Return the services, other than stores, that have started since a given Unix time.

    Jobs that run once and exit count, too. Raises EngineError.
    """
    application = services.application
    started = set()
    for name, summary in application.by_name().items():
        if is_store(services, name) or summary.state == "created":
            continue
        details = application.inspect(summary.id)
        if details and details.state.started_unix > since_unix:
            started.add(service_of(name))
    return tuple(sorted(started))
