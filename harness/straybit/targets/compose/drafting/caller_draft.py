"""Draft the description's `callers`, and say how tests probe them. This module does no I/O."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping
from urllib.parse import urlsplit

from straybit.targets.compose.drafting.seen import SeenApplication, TriedCaller
from straybit.targets.compose.drafting.yaml_text import comment, scalar, sequence

_PURPOSE = (
    "After each fault, these services must run, pass any `healthcheck`, listen on their `ports`, "
    "and answer each `get` as before. A store must answer their `requests` again."
)
_VISITOR_PURPOSE = (
    "The visitor has a shell, curl, Python and the files of this folder. Its `localhost` leads to "
    "your published ports in the copy. To log in, or to add data, give it commands such as these:"
)
_WRITES_PURPOSE = (
    "To test that the application keeps what it has acknowledged, run `straybit record`. Or let "
    "the visitor store $$ID, and print it again. `read` may ask for one $$ID, or use $$WRITTEN, "
    "which `write` has printed."
)
_NO_REQUEST = "it sends no routine requests there, and no page that init has found does"
_EXAMPLE_PORT = 8000


class CallerDraft:
    """Drafts the `callers` section of a description, and example commands for the visitor.

    `stores` has the name of each store, by its first node.
    """

    def __init__(self, seen: SeenApplication, stores: Mapping[str, str]) -> None:
        self._seen = seen
        self._stores = stores

    def lines(self) -> Iterator[str]:
        """Yield the YAML lines of a drafted `callers` section, and comments on what is untested."""
        if callers := self._seen.drafted_callers:
            yield from comment(_PURPOSE)
            yield "callers:"
        for service, caller in callers.items():
            settings = list(self._settings_of(caller))
            yield f"  {scalar(service)}:" + ("" if settings else " {}")
            yield from (f"    {line}" for line in settings)
        yield from (f"# {line}" for line in self.describe_unchecked())

    def _settings_of(self, caller: TriedCaller) -> Iterator[str]:
        if caller.is_optional:
            yield "optional: true  # it only gets warnings. Remove this if you need the service"
            return
        if caller.requests:
            pairs = (
                f"{scalar(self._stores[node])}: {sequence(kinds)}"
                for node, kinds in caller.requests.items()
            )
            yield f"requests: {{{', '.join(pairs)}}}"
        if pages := caller.pages:
            yield f"get: {scalar(pages[0]) if len(pages) == 1 else sequence(pages)}"
        if caller.ports:
            yield f"ports: {sequence(caller.ports)}"

    def visitor_lines(self) -> Iterator[str]:
        """Yield a YAML comment with example `prepare` and `healthy` commands for the visitor.

        There is none unless the visitor can reach the application over HTTP.
        """
        if address := self._address:
            curl = self._curl
            yield from comment(_VISITOR_PURPOSE)
            yield f"# prepare: {curl} -d name=ada {address}/signup"
            yield f"# healthy: {{visitor: '{curl} -f -b \"session=$$PREPARED\" {address}/account'}}"

    def write_lines(self) -> Iterator[str]:
        """Yield a YAML comment with example `write` and `read` commands for the visitor."""
        if address := self._address:
            curl = self._curl
            yield from comment(_WRITES_PURPOSE)
            yield f"# write: {curl} -d title=$$ID {address}/notes"
            yield f"# read: {curl} {address}/notes"

    @property
    def _address(self) -> str:
        """The address at which the visitor reaches the application over HTTP, or "".

        A published port is preferred.
        """
        if not self._seen.description.copy:
            return ""
        needed = {name: one for name, one in self._seen.callers.items() if not one.is_optional}
        published = (one.address for one in needed.values() if one.address)
        inner = (
            f"{name}:{one.ports[0]}" for name, one in needed.items() if one.pages and one.ports
        )
        return next(itertools.chain(published, inner), "")

    @property
    def _curl(self) -> str:
        """The `curl` command with which the visitor reaches the application.

        The host name of a reverse proxy's route does not resolve in the copy, so curl is told to
        connect to localhost.
        """
        url = urlsplit(self._address)
        words = ["curl", "-k"] if url.scheme == "https" else ["curl"]
        if url.hostname not in (None, "localhost"):
            words.append("--connect-to ::localhost:")
        return " ".join(words)

    def describe_checks(self) -> Iterator[str]:
        """Yield a sentence for each caller on how the drafted tests tell that it works."""
        for service, caller in self._seen.callers.items():
            if caller.is_optional:
                yield f"{service} only gets warnings, since nothing seems to need it."
            elif checks := list(self._name_checks(caller)):
                yield f"{service} is checked by {', '.join(checks)}."
            else:
                yield f"{service} only has to run. To check more, give it a `healthcheck`."

    def _name_checks(self, caller: TriedCaller) -> Iterator[str]:
        if caller.has_healthcheck:
            yield "its healthcheck"
        yield from (f"port {port}" for port in caller.ports)
        yield from (f"GET {page}" for page in caller.pages)
        yield from (f"its requests to {self._stores[node]}" for node in caller.requests)

    def describe_unchecked(self) -> Iterator[str]:
        """Yield advice for each service whose use of a store the drafted tests do not exercise."""
        callers = self._seen.callers.items()
        for site in (site for _, caller in callers for site in caller.unreached_sites):
            yield (
                f"{site.service} is not tested through {site.proxy}: init has found no page of "
                f"{site} that only {site.service} can answer. "
                f"Name one in the `get` of {site.proxy}."
            )
        unchecked = {name: one for name, one in callers if one.unchecked and not one.is_optional}
        for service, caller in unchecked.items():
            stores = " and ".join(self._stores[node] for node in caller.unchecked)
            yield f"{service} is not tested with {stores}: {caller.why_unchecked or _NO_REQUEST}."
        if not unchecked:
            return
        name = max(unchecked, key=lambda name: bool(unchecked[name].ports))
        service, store = scalar(name), scalar(self._stores[unchecked[name].unchecked[0]])
        port = next(iter(unchecked[name].ports), _EXAMPLE_PORT)
        yield "To test that, name a request that reaches the store, in the description:"
        yield f"  callers: {{{service}: {{get: {port}/orders, requests: {{{store}: [read]}}}}}}"
        if self._seen.description.copy:
            return
        yield "To check the data that passes through it, too, add your own commands:"
        yield f"  write: {{{service}: 'curl -fsS -d id=$$ID localhost:{port}/orders'}}"
        yield f"  read: {{{service}: 'curl -fsS localhost:{port}/orders'}}"
