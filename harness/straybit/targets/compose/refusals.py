"""Refuse applications that could not be restored, or whose damage could reach other servers."""

from __future__ import annotations

from collections.abc import Mapping

from straybit.backends.containers.engine import EngineError, explain_no_proxies
from straybit.capture.allowlist import HostAllowlist
from straybit.targets.compose.application import Application
from straybit.targets.compose.links import ComposeLink, outside_hosts, settings_of


def check_settings(application: Application, allowlist: HostAllowlist) -> None:
    """Raise EngineError unless the application can safely be put behind proxies and restored."""
    if reason := explain_no_proxies(application.engine):
        raise EngineError(reason)
    _require_allowed(outside_hosts(application.model), allowlist)
    for name, service in application.model["services"].items():
        if service.get("network_mode") == "host":
            raise EngineError(
                f"{name} has `network_mode: host`, which bypasses the proxies. Give it a network."
            )
    _require_same_environment(application)


def check_connections(application: Application, allowlist: HostAllowlist) -> list[ComposeLink]:
    """Return the links that bypass the proxies.

    Raises EngineError if such a link leads to an external server that is not in `allowlist`.
    """
    links = sorted(application.connections())
    outside = {
        link.callee: f"{link.caller} connects to"
        for link in links
        if link.callee not in application.model["services"]
    }
    _require_allowed(outside, allowlist)
    return links


def _require_same_environment(application: Application) -> None:
    """Raise EngineError if recreating a running service would change its variables."""
    services = application.model["services"]
    containers = application.containers()
    for name in services.keys() & set(containers):
        details = containers.inspect(name)
        if not details["State"]["Running"]:
            continue
        for variable, value in settings_of(services[name]).items():
            # The setting with the empty name is the command.
            if variable and f"{variable}={value}" not in details["Config"]["Env"]:
                raise EngineError(
                    f"{name} is running with a different {variable} than the compose file sets. "
                    "Set the variables that it was started with, or run `docker compose up` again."
                )


def _require_allowed(sources: Mapping[str, str], allowlist: HostAllowlist) -> None:
    """Raise EngineError for hosts not in `allowlist`. `sources` says where each host was found."""
    refused = [host for host in sources if not allowlist.allows(host)]
    if not refused:
        return
    first = refused[0]
    options = " ".join(f"--may-damage {host}" for host in refused)
    raise EngineError(
        f"{sources[first]} {first}, where wrong values could damage data. "
        f"Allow that with {options}, or with `may_damage` in x-straybit."
    )
