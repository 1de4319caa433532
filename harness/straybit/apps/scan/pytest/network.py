"""Send all TCP connections of a test run through links, and refuse those that are not allowed."""

from __future__ import annotations

import errno
import os
from collections.abc import Generator, Iterable
from ctypes import c_bool
from multiprocessing.sharedctypes import RawValue

import pytest

from straybit.apps.scan.tracing import digests
from straybit.engine.capture.addresses import addresses_of, with_address
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.engine.capture.link_names import is_down
from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.engine.capture.redirect import Redirect, canonical_host
from straybit.target import Address

NETWORK: pytest.StashKey[RedirectedNetwork] = pytest.StashKey()
"""The key under which a pytest configuration stores its network."""


class RedirectedNetwork:
    """Redirects the connections of this process, and of its forked children, through a proxy.

    `through` names environment variables that contain a server's address, which is replaced by the
    address of a link. This is for clients that are not written in Python, and for other processes.
    For `tls_pem`, see `ProxyProcess`.

    Raises ValueError if a variable contains no address, and ProxyError if the proxy does not start.
    """

    def __init__(
        self, allowlist: HostAllowlist, through: Iterable[str] = (), *, tls_pem: bytes | None = None
    ) -> None:
        self.allowlist = allowlist
        self.forbidden: dict[str, Address] = {}
        """Servers on which tests may not be repeated, and the addresses of their links."""
        self.replaced: set[str] = set()
        """Tests that replaced `socket.connect`."""
        self._sealed = RawValue(c_bool, False)  # shared with children
        self._in_child = False
        self._original_environment: dict[str, str] = {}
        self._proxy = ProxyProcess(tls_pem=tls_pem)
        self.links = ProxyLinks(self._proxy.address, token=self._proxy.token)
        self.redirect = Redirect(self.route)
        try:
            for variable, (host, port) in addresses_of(through, os.environ).items():
                original = os.environ[variable]
                self._original_environment[variable] = original
                os.environ[variable] = with_address(
                    original, self._link(canonical_host(host), port)
                )
        except ValueError:
            self.close()
            raise
        digests.install()
        self.redirect.install()

    # -- hooks of pytest ---------------------------------------------------------------------------

    def pytest_collectstart(self) -> None:
        """Redirect connections made at import time, even if a conftest.py has loaded gevent."""
        self.redirect.install()

    @pytest.hookimpl(tryfirst=True)
    def pytest_fixture_setup(self) -> None:
        """Redirect connections made by fixtures, even if a plugin has restored the originals."""
        self.redirect.install()

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, object, object]:
        """Redirect connections made by a test, and record whether it replaced the redirection."""
        self.redirect.install()
        result = yield
        if not self.redirect.is_installed:
            self.replaced.add(item.nodeid)
        return result

    # -- connections -------------------------------------------------------------------------------

    def route(self, host: str, port: int) -> Address | None:
        """Return where a connection to `host`:`port` must go, or None to not redirect it.

        Raises ConnectionRefusedError.
        """
        if self.links.leads_here(host, port) or is_down(host, port):
            return None  # refused by the system, as without a proxy
        if self._in_child and not self._may_connect(host, port):
            reason = f"straybit does not let a repeated test connect to {host}:{port}"
            raise ConnectionRefusedError(errno.ECONNREFUSED, reason)
        return self._link(host, port)

    def _may_connect(self, host: str, port: int) -> bool:
        """Return whether a server is allowed and, after `seal`, was used by a baseline run."""
        if not self.allowlist.allows(host):
            return False
        return not self._sealed.value or self.links.has(host, port)

    def _link(self, host: str, port: int) -> Address:
        link_address = self.links.through(host, port)
        if not self.allowlist.allows(host):
            self.forbidden[f"{host}:{port}"] = link_address
        return link_address

    # -- stages ------------------------------------------------------------------------------------

    def forbid(self) -> None:
        """Close the links to forbidden servers, whose connections children would inherit."""
        self.links.close(self.forbidden.values())

    def seal(self) -> None:
        """From now on, refuse connections to servers that have no link yet."""
        self._sealed.value = True

    def enter_child(self) -> None:
        """In a forked child, reconnect to the proxy, which remains owned by the parent."""
        self._in_child = True
        self.links = ProxyLinks(self.links.api, token=self._proxy.token)
        self._proxy.disown()

    def close(self) -> None:
        """Restore the original settings, and stop the proxy."""
        self.redirect.remove()
        os.environ.update(self._original_environment)
        self._proxy.close()
