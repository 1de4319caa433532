"""Start `pytest --straybit-check`: the proxy, the fork server, and each process's plugin."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from straybit.apps.scan.pytest import forkserver
from straybit.apps.scan.pytest.child import ChildPlugin
from straybit.apps.scan.pytest.network import NETWORK, RedirectedNetwork
from straybit.apps.scan.pytest.options import list_setting, setting
from straybit.apps.scan.pytest.plugin import CheckPlugin
from straybit.apps.scan.pytest.worker import FORK_SERVER
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.engine.capture.tls_option import read_tls_option
from straybit.inputs.advice import for_pytest
from straybit.quoting.gate import quote
from straybit_faults.client import ProxyError

_CHILD: pytest.StashKey[ChildPlugin] = pytest.StashKey()
"""The key under which a test process keeps its plugin."""


def start_check(config: pytest.Config) -> None:
    """Redirect all connections through a proxy, and start the fork server.

    Like `os.fork`, this function also returns in each test process. Raises UsageError.
    """
    is_worker = "PYTEST_XDIST_WORKER" in os.environ
    if not is_worker and getattr(config.known_args_namespace, "numprocesses", None):
        return  # xdist's controller runs no tests
    with _as_usage_error(), for_pytest():
        allowlist = HostAllowlist(list_setting(config, "may-damage"))
        tls = setting(config, "tls")
        tls_pem = read_tls_option(tls) if tls else None
        network = RedirectedNetwork(allowlist, list_setting(config, "through"), tls_pem=tls_pem)
    config.stash[NETWORK] = network
    config.pluginmanager.register(network, "straybit-network")
    server_or_connection = forkserver.start(network.enter_child)
    if isinstance(server_or_connection, forkserver.PytestForkServer):
        config.stash[FORK_SERVER] = server_or_connection
    else:
        config.stash[_CHILD] = ChildPlugin(config, server_or_connection)


def plugin_for(config: pytest.Config) -> CheckPlugin | ChildPlugin:
    """Return the plugin of this process, which checks tests or repeats them for another process."""
    if _CHILD in config.stash:
        child = config.stash[_CHILD]
        child.configure(config)
        return child
    with _as_usage_error():
        return CheckPlugin(config)


@contextmanager
def _as_usage_error() -> Iterator[None]:
    """Make pytest print an invalid option, or why the proxy did not start, in one line."""
    try:
        yield
    except (ValueError, ProxyError) as error:
        raise pytest.UsageError(quote(f"straybit: {error}")) from error
