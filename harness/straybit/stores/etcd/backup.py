"""The parts of etcd's usual backup that depend on the member. This module does no I/O."""

from __future__ import annotations

import shlex

from straybit.stores.references import LoginSource

_DEFAULT_PEER_URL = "http://localhost:2380"


def backup_values(source: LoginSource, *, needs_login: bool) -> dict[str, str]:
    """Its image has no shell, so nothing here can be a variable. Raises OSError."""

    def option(name: str) -> str:
        variable = "ETCD_" + name.upper().replace("-", "_")
        return source.look_up(f"argument:--{name}") or source.first_variable(variable)

    if option("config-file"):
        raise OSError("its settings are in a file")
    if needs_login and not source.first_variable("ETCDCTL_USER"):
        raise OSError("etcdctl would need the login in ETCDCTL_USER")
    name = option("name") or "default"
    peer_urls = option("initial-advertise-peer-urls") or _DEFAULT_PEER_URL
    values = {
        "name": name,
        "data_dir": option("data-dir") or f"{name}.etcd",
        "peer_urls": peer_urls,
        "cluster": option("initial-cluster") or f"{name}={peer_urls}",
    }
    return {key: shlex.quote(value) for key, value in values.items()}
