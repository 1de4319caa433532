"""Find the best way to tell that each service of the application works."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from straybit.backends.clock import LIVE
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.targets.compose.attach.trial_links import ComposeLinks
from straybit.targets.compose.callers.pages import PageClient
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.description.callers import Page
from straybit.targets.compose.drafting.neighbours import Neighbours
from straybit.targets.compose.drafting.page_choice import PageChoice
from straybit.targets.compose.drafting.seen import TriedCaller, TriedStore
from straybit.targets.compose.drafting.store_use import StoreUse
from straybit.targets.compose.session import Say

RECONNECT_S = 20.0
"""How long a restarted service may take to reconnect to its store."""


class CallerTryout:
    """Tries probes on each caller in `names`, to find those by which tests can tell that it works.

    It needs the traffic that the proxies have recorded on all links since attaching. Methods raise
    BackendError and ProxyError.
    """

    def __init__(
        self,
        neighbours: Neighbours,
        names: Sequence[str],
        stores: Sequence[TriedStore],
        *,
        links: ComposeLinks,
        say: Say,
    ) -> None:
        self._neighbours = neighbours
        self._services = neighbours.services
        self._names = names
        self._say = say
        self._use = StoreUse(neighbours, names, stores, links)
        self._choice = PageChoice(neighbours, self._use)

    def run(self, *, silent: Collection[str]) -> dict[str, TriedCaller]:
        """Try probes on each caller, and return those by which drafted tests can tell it works.

        If attaching has cut a service off from its store, that service is restarted, and all are
        tried again. The `silent` ones are known to send no requests by themselves.
        """
        self._use.record()
        tried = self._try_all(silent)
        names = (name for name in self._names if name not in self._choice.writers)
        if broken := list(filter(self._use.has_lost_store, names)):
            for name in broken:
                self._services.restart_fragile(name)
            LIVE.wait_until(lambda: all(map(self._use.is_connected, broken)), RECONNECT_S)
            tried = self._try_all(silent)
        self._services.forget_finished()
        running = {name: one for name, one in tried.items() if name in self._services.names}
        return {name: self._with_role(name, running) for name in running}

    def _try_all(self, silent: Collection[str]) -> dict[str, TriedCaller]:
        """Try probes on each running caller, and return those by which tests can tell it works.

        Services with a published port come first, so that tests exercise the stores through the web
        pages of those services.
        """
        self._use.watch(self._say, silent=silent)
        names = [name for name in self._names if self._services.running(name)]
        health = ContainerHealth(self._services)
        for name in filter(health.has_command, names):
            self._use.try_health(name, health)
        in_order = sorted(names, key=lambda name: not self._client.published_ports(name))
        pages = {name: self._choice.find_pages(name) for name in in_order}
        return {
            name: TriedCaller(
                requests=self._use.requests_of(name),
                pages=tuple(map(str, pages[name])),
                ports=self._neighbours.lasting_ports(name),
                has_healthcheck=health.has_command(name),
                address=self._address_of(name, pages[name]),
                unchecked=self._use.unchecked_stores(name),
                why_unchecked=self._choice.why_unchecked(name),
                unreached_sites=self._choice.unreached_sites(name, pages[name]),
            )
            for name in names
        }

    @property
    def _client(self) -> PageClient:
        return self._neighbours.pages

    def _address_of(self, name: str, pages: Sequence[Page]) -> str:
        published = self._client.published_ports(name)
        for page in (page for page in pages if page.port in published):
            scheme = "https" if self._client.speaks_tls(name, page) else "http"
            host = page.host if self._client.site_of(name, page) else "localhost"
            return f"{scheme}://{host}:{published[page.port]}"
        return ""

    # -- who is needed -----------------------------------------------------------------------------

    def _with_role(self, name: str, tried: dict[str, TriedCaller]) -> TriedCaller:
        ways_in = [other for other in tried if self._client.published_ports(other)]
        is_console = self._is_like_console(name, tried[name])
        has_other_way = any(not self._is_like_console(other, tried[other]) for other in ways_in)
        return replace(tried[name], is_optional=is_console and has_other_way)

    def _is_like_console(self, name: str, tried: TriedCaller) -> bool:
        """Return whether a service looks like an admin console, which nothing else needs.

        That is a third-party program without a restart policy or data, which waits for a person to
        log in.
        """
        neighbours = self._neighbours
        service = self._services.application.model["services"][name]
        details = self._services.details[name]
        lasting = (mount for mount in details.mounts if not ANONYMOUS_NAME.fullmatch(mount.name))
        has_data = any(mount.is_writable for mount in lasting)
        has_policy = details.host_config.restart_policy.is_set
        if has_policy or has_data or service.get("build") or not self._client.published_ports(name):
            return False
        everybody = self._services.application.model["services"]
        is_called = any(neighbours.may_call(other, [name]) for other in everybody)
        is_idle = not (tried.requests or neighbours.has_called(name, everybody))
        return is_idle and not is_called and not neighbours.may_call(name, self._names)
