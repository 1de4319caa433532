"""Refuse to add proxies if that could not be undone, or if faults could damage outside servers."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping

from straybit.backends.containers.engine import EngineError, explain_no_proxies
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.inputs.advice import permission
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.description import refuse_hosts
from straybit.targets.compose.description.env_files import read_env_file
from straybit.targets.compose.description.links import outside_hosts

CONFIG_HASH = "com.docker.compose.config-hash"
"""The label with a digest of the settings from which compose created a container."""


def check_settings(application: Application, allowlist: HostAllowlist) -> None:
    """Raise EngineError if proxies cannot safely be added to an application as compose services.

    That is so if the engine is unsuitable, or settings name outside servers that are not allowed.
    """
    if reason := explain_no_proxies(application.engine):
        raise EngineError(reason)
    _require_allowed(outside_hosts(application.model), allowlist)


def check_connections(application: Application, allowlist: HostAllowlist) -> None:
    """Raise EngineError if a service is connected to an external server not in `allowlist`."""
    links = sorted(application.connections())
    outside = {
        link.callee: f"{link.caller} connects to"
        for link in links
        if link.callee not in application.model["services"]
    }
    _require_allowed(outside, allowlist)


def check_recreation(
    application: Application, services: Collection[str], may_restart: Collection[str]
) -> None:
    """Raise EngineError if recreating a service's container could change settings or lose data."""
    output = application.ask_compose("config", f"--hash={','.join(services)}")
    hashes = dict(line.split() for line in output.splitlines() if line)
    for summary in application.summaries("running"):
        name = application.service_in(summary)
        details = application.inspect(summary.id)
        if name not in services or details is None:
            continue
        if hashes.get(name) != summary.labels.get(CONFIG_HASH):
            raise EngineError(
                f"{name} is running with other settings than the compose file has now. "
                "Set the variables that it was started with, or run `docker compose up` again."
            )
        if application.has_tmpfs(details) and name not in may_restart:
            raise EngineError(
                f"Creating {name} again would empty its tmpfs. "
                f"Allow that {permission('may_restart', [name])}."
            )
    _require_secrets(application, services)


def _require_secrets(application: Application, services: Collection[str]) -> None:
    """Raise EngineError if a compose secret comes from an environment variable that is not set.

    Compose's hash of a service's settings omits secrets, and so cannot show that.
    """
    model = application.model
    in_env_file = dict(read_env_file(application.files[0].parent / ".env"))
    for name in services:
        for kind in ("secrets", "configs"):
            for reference in model["services"][name].get(kind, ()):
                variable = model[kind][reference["source"]].get("environment")
                if variable and variable not in os.environ and variable not in in_env_file:
                    raise EngineError(f"{name} cannot be created again without {variable}. Set it.")


def _require_allowed(sources: Mapping[str, str], allowlist: HostAllowlist) -> None:
    """Raise EngineError if the application uses an outside host that the user has not allowed.

    `sources` has each host that it uses, with the setting or connection that shows this.
    """
    refuse_hosts({host: source for host, source in sources.items() if not allowlist.allows(host)})
