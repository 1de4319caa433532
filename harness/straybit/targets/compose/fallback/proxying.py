"""Create the services of a compose application again, with proxies between them.

A helper process, the `Guardian`, makes each change and undoes it even if this process is killed.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from straybit.backends.containers.bindings import outer_ports
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import DockerCall, Guardian, Removal
from straybit.backends.containers.mirror import PortMirror
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.containers.route import HOST, PortRoute
from straybit.backends.readiness import await_proxy
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.group import READY_S
from straybit.targets.compose.containers.ownership import STOP_TIMEOUT
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.links import UNKNOWN_PORT, ComposeLink
from straybit.targets.compose.fallback.override import API, Override, build_override
from straybit.targets.compose.fallback.refusals import (
    check_connections,
    check_recreation,
    check_settings,
)
from straybit.targets.compose.fallback.servers import ProxyServers
from straybit_faults.client import ProxyServer


@dataclass(frozen=True)
class FallbackProxies:
    """Proxies that run as extra compose services, for engines on which straybit cannot attach.

    This implements `ApplicationProxies`.
    No connection can bypass them, even after a restart of another service.
    """

    server: ProxyServer
    application: Application
    allowlist: HostAllowlist
    recreated: Sequence[str]
    aims_at_paths = False  # the image may be that of 0.3

    def callers(self) -> Sequence[str]:
        """Return the services that were recreated so that their connections pass a proxy."""
        return self.recreated

    def unproxied_links(self) -> list[ComposeLink]:
        """Return the links whose connections do not go to a proxy."""
        return sorted(self.application.connections())

    def check_outside(self) -> None:
        """Raise EngineError if a service is connected to an outside server that is not allowed."""
        check_connections(self.application, self.allowlist)

    def close_gaps(self) -> Sequence[str]:
        """Return an empty list, as no connection can bypass proxies that run as compose services.

        That holds even after another service has restarted.
        """
        return ()

    bypassing_callers = gaps = close_gaps


def recreate_behind_proxies(
    application: Application,
    description: Description,
    image: str,
    guardian: Guardian,
    *,
    route: PortRoute,
    say: Callable[[str], None],
    was_running: bool,
) -> FallbackProxies:
    """Recreate an application's services so that their connections pass through proxies.

    This lasts until the `guardian`, which undoes it, is closed.
    Raises EngineError and TargetError, before any change if that could lose something.
    """
    allowlist = HostAllowlist(description.may_damage)
    check_settings(application, allowlist)
    override = _plan_override(application, image)
    check_recreation(application, override.changed, description.may_restart)
    server = _insert_proxies(
        application, override, guardian, route=route, say=say, was_running=was_running
    )
    return FallbackProxies(server, application, allowlist, override.changed)


def _plan_override(application: Application, image: str) -> Override:
    """Return the compose override that adds proxies for the running services."""
    running = {application.service_in(summary) for summary in application.summaries("running")}
    all_services = application.model["services"]
    services = {name: service for name, service in all_services.items() if name in running}
    guesses = [link for link in application.guess_links() if link.port != UNKNOWN_PORT]
    all_links = {*application.connections(), *guesses}
    links = [link for link in all_links if link.caller in running and link.callee in running]
    override = build_override(
        {"services": services},
        links,
        image,
        exposed=application.exposed_ports(),
        keepers={service for service, volumes in application.volumes().items() if volumes},
        labels={RUN: application.run_label, OWNER: this_owner()},
    )
    if not override.proxies:
        raise EngineError(
            "No running service calls another one or publishes a port. See `straybit links`."
        )
    return override


def _insert_proxies(
    application: Application,
    override: Override,
    guardian: Guardian,
    *,
    route: PortRoute,
    say: Callable[[str], None],
    was_running: bool,
) -> ProxyServers:
    """Start the proxies of a compose override, and recreate the services that use them."""
    running = application.summaries("running")
    services = {summary.name: application.service_in(summary) for summary in running}
    replicas = Counter(services.values())
    scales = [f"--scale={name}={replicas[name]}" for name in override.changed]
    up = ("up", "--no-deps", "--no-build", *STOP_TIMEOUT, *scales)
    stop = application.compose("stop", *STOP_TIMEOUT, *override.changed)

    restore: list[DockerCall] = []
    unchanged = [name for name, service in services.items() if service not in override.changed]
    if unchanged and was_running:  # a fault may have stopped them
        restore.append(DockerCall(("start", *unchanged)))
    mode = "--wait" if was_running else "--no-start"
    restore.append(application.compose(*up, mode, *override.changed))
    guardian.do(stop, undo=restore)  # this frees the ports that the proxies take over

    unpause = DockerCall(("unpause", *services), may_fail=True)
    guardian.do(
        application.compose("up", "--detach", "--no-deps", *override.proxies, added=override.text),
        undo=[unpause, stop, Removal(application.run_label)],
    )
    containers = application.containers()
    containers.use_route(route)
    for name in override.proxies:  # they have taken over the ports that the test calls
        PortMirror(name, route, say).update(outer_ports(containers.inspect(name)))
    addresses = [(HOST, containers.port(name, API)) for name in override.proxies]
    for name, address in zip(override.proxies, addresses, strict=True):
        await_proxy(ProxyServer(*address), name, containers, budget_s=READY_S)

    guardian.do(application.compose(*up, "--detach", *override.changed, added=override.text))
    application.await_health()
    return ProxyServers(addresses)
