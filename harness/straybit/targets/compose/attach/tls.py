"""Decide on which links of an application the proxies end TLS.

Theory of operation.
Services that the user names have their TLS ended from the start.
On other links it first passes unread, which shows where it is used, and that the test passes.
Then it is ended on one link at a time, so that a failure of the test has only one suspect.

A link passes unread again if a handshake fails, if the test fails, or if the link has lost its
traffic. The last case is needed because some clients refuse only at the login,
and a test may pass without a cache or a worker.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto

from straybit.chaos.errors import TargetError
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.link_use import LinkUse
from straybit.targets.compose.attach.reconnection import Reconnection
from straybit.targets.compose.attach.tls_keys import read_pem
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.description import KEY
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.network.traffic import link_ends
from straybit_faults.proxy.tls.status import CLIENT_CERTIFICATE

_TEST_FAILED = "the test failed while the proxy ended it"
_NO_REQUESTS = "its connections were closed before any request"


class TlsMode(Enum):
    """A setting for the links on which straybit's proxies decrypt TLS.

    They decrypt it on none, on those to the services under `tls` in the description, or wherever
    that works.
    """

    NONE = auto()
    NAMED = auto()
    ALL = auto()

    @property
    def ends_tls(self) -> bool:
        """Whether this TLS mode lets the proxies decrypt the traffic of any link."""
        return self is not TlsMode.NONE


class TlsEnding:
    """Makes the attached proxies terminate TLS, so that they can read an application's traffic.

    Methods raise BackendError, ProxyError and TargetError.
    """

    def __init__(
        self,
        services: ComposeServices,
        attachment: Attachment,
        reconnection: Reconnection,
        *,
        mode: TlsMode,
        say: Callable[[str], None],
    ) -> None:
        self._services = services
        self._hub = attachment.sidecars.hub
        self._reconnection = reconnection
        self._mode = mode
        self._say = say
        self._named = services.description.tls if mode.ends_tls else {}
        self._use = LinkUse(self._hub)
        self._tried: set[str] = set()
        self._refused: set[str] = set()

    def begin(self) -> None:
        """Make the proxies terminate TLS, and wait until the user's test command passes with that.

        This also closes the connections that bypass the proxies, by calling `Reconnection.begin`.
        """
        for service, settings in self._named.items():
            pem = read_pem(self._services, service, settings)
            certificate = "its own certificate" if pem else "a throwaway certificate"
            self._say(f"The proxies end TLS on the links to {service}, with {certificate}.")
            if problem := self._hub.ask("", "end_tls", [], [service], pem):
                raise TargetError(f"TLS cannot be ended for {service}: {problem}.")
        try:
            self._reconnection.begin()
        except FailingTestError as error:
            if self._named and (links := self.links()):
                advice = f"Ending TLS may be the cause. {self._advice(min(links), '')}"
                raise FailingTestError(error.failure, advice) from None
            raise
        self.adjust()

    def links(self) -> frozenset[str]:
        """Return the links on which the proxy decrypts TLS and reads the traffic."""
        statuses = self._hub.tls_statuses().items()
        return frozenset(link for link, status in statuses if status.ended and not status.refusal)

    def adjust(self) -> bool:
        """Decide for each link whether the proxy should decrypt its TLS, from the traffic so far.

        Return whether that has changed for any link, so that the baseline runs must be repeated. It
        changes at most twice for each link.
        """
        if self._mode is not TlsMode.ALL and not self._named:
            return False
        before = (len(self._tried), len(self._refused))
        for link, status in sorted(self._hub.tls_statuses().items()):
            if link in self._tried or status.refusal:
                continue
            if link_ends(link)[1] in self._named:
                if status.passing:  # opened just after attaching
                    self._tried.add(link)
                    self._reconnection.reconnect([link])
            elif status.passed and self._mode is TlsMode.ALL:
                self._try_throwaway(link)
        if refused := self._find_refusals():
            self._reconnection.reconnect(refused)
        return before != (len(self._tried), len(self._refused))

    def excuses_failure(self) -> bool:
        """Return whether decrypting TLS in the proxy may explain a failed baseline run.

        If so, stop decrypting the suspected links.
        """
        if not (self._tried or self._named):
            return False
        suspects = self._find_refusals()
        if not suspects:
            suspects = sorted(self._tried - self._refused)
            for link in suspects:
                self._give_up(link, _TEST_FAILED)
        if suspects:
            self._reconnection.reconnect(suspects)
        return bool(suspects)

    def _try_throwaway(self, link: str) -> None:
        caller, callee = link_ends(link)
        self._say(
            f"The proxy ends TLS between {caller} and {callee} with a throwaway certificate, "
            "to read their traffic. --keep-tls turns this off."
        )
        self._tried.add(link)
        if problem := self._hub.ask("", "end_tls", [link], [], b""):
            self._give_up(link, problem)
            return
        try:
            self._reconnection.reconnect([link], remove_cause=lambda: bool(self._find_refusals()))
        except FailingTestError:
            if link in self._refused:
                raise
            self._give_up(link, _TEST_FAILED)
            self._reconnection.reconnect([link])

    def _find_refusals(self) -> list[str]:
        """Stop decrypting TLS in the proxy on links where it has failed, and return those links."""
        statuses = self._hub.tls_statuses()
        reasons = {link: status.refusal for link, status in statuses.items() if status.refusal}
        if self._mode is TlsMode.ALL:  # in a cluster, a link may be idle until a trial
            ended = {link for link, status in statuses.items() if status.ended}
            for link in self._use.find_unused((ended | self._tried) - reasons.keys()):
                reasons[link] = _NO_REQUESTS
        links = sorted(reasons.keys() - self._refused)
        for link in links:
            self._give_up(link, reasons[link])
        return links

    def _give_up(self, link: str, reason: str) -> None:
        self._refused.add(link)
        self._hub.ask("", "pass_tls", link, reason)
        caller, callee = link_ends(link)
        advice = self._advice(link, reason)
        self._say(f"TLS between {caller} and {callee} passes unread: {reason}. {advice}")

    def _advice(self, link: str, reason: str) -> str:
        caller, callee = link_ends(link)
        if CLIENT_CERTIFICATE in reason:
            return f"To read it, let {caller} connect without a client certificate."
        if callee in self._named and self._named[callee].key:
            return f"Check that `tls` names the certificate that {callee} uses, with its chain."
        setting = f"`tls: {{{callee}: {{certificate: PATH, key: PATH}}}}` in {KEY}"
        if self._mode is TlsMode.ALL:
            setting += f", or --tls {callee}=CERTIFICATE,KEY"
        return f"Name the certificate and key in the container of {callee} with {setting}."
