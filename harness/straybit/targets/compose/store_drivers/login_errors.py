"""Explain why the nodes of a known store answer no read. No I/O."""

from __future__ import annotations

from collections.abc import Mapping

from straybit.backends.containers.containers import service_of
from straybit.chaos.workload.recorder import describe_error
from straybit.stores.driver import FollowerError, LoginError, UnsupportedServerError, has_answered
from straybit.stores.settings import StoreSettings


def explain_login(store: str, settings: StoreSettings, errors: Mapping[str, OSError]) -> str:
    """Explain failed logins to a store: the most telling error, and which settings to check."""
    node, error = min(errors.items(), key=lambda pair: _vagueness(pair[1]))
    reason = describe_error(error).rstrip(".")
    if isinstance(error, LoginError):
        names = " and ".join(f"`{name}`" for name in settings.login_names)
        return f"{node} rejects the login: {reason}. Check {names} of stores.{store}"
    if isinstance(error, UnsupportedServerError):
        return f"{node} cannot be tested: {reason}"
    if isinstance(error, FollowerError):
        return f"{node} answers, but {reason}"
    if has_answered(error):
        return f"{node} answers with an error: {reason}"
    port = settings.port_of(service_of(node))
    return (
        f"{node} does not answer on port {port}: {reason}. Check `port` and `tls` of "
        f"stores.{store}. If the server only listens on its loopback, add `host: localhost`"
    )


def _vagueness(error: OSError) -> tuple[bool, bool]:
    return not isinstance(error, LoginError), not has_answered(error)
