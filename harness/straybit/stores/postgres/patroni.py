"""Ask Patroni's REST API whether it is ready for a failover. Functions raise OSError."""

from __future__ import annotations

import json
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from typing import Any

_SYNCHRONOUS_ROLES = ("sync_standby", "quorum_standby")
_SYNCHRONOUS_MODES = ("true", "on", "yes", "1", "quorum")


def is_synchronous(address: tuple[str, int], timeout_s: float) -> bool:
    """Return whether `synchronous_mode` is on."""
    mode = _get(address, "/config", timeout_s).get("synchronous_mode")
    return str(mode).lower() in _SYNCHRONOUS_MODES


def require_successor(address: tuple[str, int], timeout_s: float) -> None:
    """In that mode, Patroni promotes only a standby that it has chosen, which takes it a while."""
    if is_synchronous(address, timeout_s):
        members = _get(address, "/cluster", timeout_s).get("members", ())
        if not any(member.get("role") in _SYNCHRONOUS_ROLES for member in members):
            raise OSError("Patroni has not chosen a synchronous standby")


def _get(address: tuple[str, int], path: str, timeout_s: float) -> dict[str, Any]:
    try:
        with closing(HTTPConnection(*address, timeout_s)) as connection:
            connection.request("GET", path)
            return dict(json.load(connection.getresponse()))
    except (OSError, HTTPException, ValueError, TypeError) as error:
        raise OSError(f"Patroni gives no {path} on `patroni_port`: {error}") from None
